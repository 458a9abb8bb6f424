"""The version of this package. `pyproject.toml` has the same."""

__version__ = "0.3.0.dev0"
