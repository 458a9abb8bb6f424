"""Warnings about a user's code. These modules may read it, but they never change what runs."""
