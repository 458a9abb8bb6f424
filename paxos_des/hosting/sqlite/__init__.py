"""The real SQLite, on the files of a node. Start with `databases`."""
