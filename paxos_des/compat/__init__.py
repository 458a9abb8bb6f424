"""Files, commands and programs of earlier releases, as tables and adapters onto today's code.

Other folders reach it only through `support.first_release`.

An ordinary run imports nothing from here, although subclassing a leader, proposer or lease loads
their former private names.

A run can need several old rules at once, so `with_rule` combines their subclasses into one class.
If an old file does not record `rules`, `compat/inferred_rules.py` finds them by trial runs.
"""
