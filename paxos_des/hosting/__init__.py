"""Runs unchanged libraries on simulated clocks, sockets and files."""
