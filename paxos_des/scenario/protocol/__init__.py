"""What the framework knows of a protocol. Start with `definition`.

What runs follows from declarations, the structure of the classes, and what the nodes do. Reading
bytecode (`support/reachable_code.py`) may add a warning, aim a search or refuse an ambiguous
command.

Only two guesses decide more than that. `client_guess.py` picks the groups that clients contact,
which a scenario needs before any run. `expected_reports.py` guesses whether a protocol is meant to
learn, lead or recover, because no run can tell a missing feature from one that is never reached.
"""
