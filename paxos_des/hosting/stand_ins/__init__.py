"""Puts simulated functions in the place of real ones. Start with `standard_library`."""
