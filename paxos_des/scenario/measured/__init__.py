"""Reads files with measured times: round trips, and the output of `ping` and of disk tools."""
