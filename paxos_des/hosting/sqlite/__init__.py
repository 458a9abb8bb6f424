"""The real SQLite, on the files of a node. Start with `databases`.

Runs that use SQLite (including `shelve`) can differ between SQLite versions.
"""
