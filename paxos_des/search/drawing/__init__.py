"""Scenarios that are drawn around the keys that a user has set, by `fuzz` and by Hypothesis."""
