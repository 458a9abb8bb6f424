"""Finds the settings that have had no effect in any run. Start with `watch`."""
