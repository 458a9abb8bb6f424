"""The version of this package. `pyproject.toml` has the same."""

__version__ = "0.4.0.dev0"
"""The version of the package, as `paxos-des --version` prints it."""
