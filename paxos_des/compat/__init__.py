"""Files, commands and programs of earlier releases, as tables and adapters onto today's code.

Other folders reach it only through `support.first_release`.
"""
