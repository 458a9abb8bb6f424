"""Reads files with measured times: tables of round trips, and the output of `ping`."""
