"""Judges a fix: replays its failure, searches with it, and looks for a deadlock."""
