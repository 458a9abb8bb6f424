"""Files, commands and programs of version 0.1.0, as tables and adapters onto today's code.

Other folders reach it only through `support.first_release`.
"""
