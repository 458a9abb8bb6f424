"""Two sizes for a long test: CI runs the small one, and `make nightly` the full one."""

import os

import pytest


def sized(*, ci, full):
    """Return `full` if the variable FULL_SIZE is 1, and else `ci`."""
    return full if os.environ.get("FULL_SIZE") == "1" else ci


def seeds(full):
    """Run a test with this many values of `seed`; in CI, with at most 10."""
    return pytest.mark.parametrize("seed", range(sized(ci=min(10, full), full=full)))


def one_per_check(mutants):
    """Return the names of built-in bugs; in CI, only the last one of each check."""
    return sized(ci=[*{one.check: name for name, one in mutants.items()}.values()], full=[*mutants])
