"""The steps from the text of a client history to its operations: see `checks.history_reader`."""
