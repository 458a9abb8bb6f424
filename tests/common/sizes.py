"""Two sizes for a long test: CI runs the small one, and `make nightly` the full one."""

import os
from itertools import cycle, islice, product

import pytest


def sized(*, ci, full):
    """Return `full` if the variable FULL_SIZE is 1, and else `ci`."""
    return full if os.environ.get("FULL_SIZE") == "1" else ci


FEW_SIMILAR_RUNS = f"""
from paxos_des.search.fixes import verdict
verdict.SIMILAR_EVENTS //= {sized(ci=10, full=1)}
verdict.SEARCH_SHARE = {sized(ci=0.5, full="verdict.SEARCH_SHARE")}
"""
"""Code that does in another process what the fixture `few_similar_runs` does."""
QUICK_MAIN = f"{FEW_SIMILAR_RUNS}from paxos_des.__main__ import main\nraise SystemExit(main())"
"""For `python -c`: the command line, with few similar runs."""


def seeds(full, ci=4):
    """Run a test with this many values of `seed`; in CI, with at most `ci`."""
    return pytest.mark.parametrize("seed", range(sized(ci=min(ci, full), full=full)))


def in_parts(ci, quality, full):
    """Give a test a range of `seeds`: the first `ci`, and in `make quality` the rest."""
    rest = pytest.param(range(ci, sized(ci=quality, full=full)), marks=pytest.mark.quality)
    return pytest.mark.parametrize("seeds", [range(ci), rest], ids=["few", "many"])


def combined(*choices):
    """Return all combinations; in CI, only as many as it takes to use each value once."""
    in_turn = islice(zip(*map(cycle, choices), strict=True), max(map(len, choices)))
    return sized(ci=[*in_turn], full=[*product(*choices)])


def one_per(kind_of, cases):
    """Return the cases; in CI, only the first one of each kind."""
    first = {}
    for case in cases:
        first.setdefault(kind_of(case), case)
    return sized(ci=[*first.values()], full=[*cases])


def one_per_check(mutants):
    """Return the names of built-in bugs; in CI, only the last one of each check."""
    return sized(ci=[*{one.check: name for name, one in mutants.items()}.values()], full=[*mutants])
