"""Two sizes for a test that would take minutes: CI runs the small one, `make deep` the full one.

Mark such a test with `deep`, and with `lengthy` or `slow` for its small size.
"""

import os

import pytest


def sized(*, ci, full):
    """Return `full` if the variable FULL_SIZE is 1, and else `ci`."""
    return full if os.environ.get("FULL_SIZE") == "1" else ci


def seeds(quick, full):
    """Run a test with so many values of `seed`. Those after the quick ones are lengthy, and CI
    runs at most 10.
    """
    marks = pytest.mark.lengthy, pytest.mark.deep
    count = sized(ci=min(10, full), full=full)
    more = (pytest.param(seed, marks=marks) for seed in range(quick, count))
    return pytest.mark.parametrize("seed", [*range(quick), *more])
