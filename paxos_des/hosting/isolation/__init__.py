"""Keeps nodes from changing the real process. Start with `known_calls`."""
