"""The real SQLite, on the files of a node. Start with `databases`.

Runs that use SQLite (including `shelve`, from Python 3.13) can differ between SQLite versions.
"""
