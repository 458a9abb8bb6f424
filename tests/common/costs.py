"""The CPU time of tests, including the processes that they start, and the budget for it."""

import ctypes
import sys
from collections import Counter
from contextlib import suppress
from typing import NamedTuple

import psutil
import pytest
from sizes import sized

BUDGET_S = 2
"""For all cases of a test function together, with the fixtures that they are the first to use."""
LISTED = 20
EXEMPT = "unbudgeted"
LATER_TIERS = ("quality", "nightly")
_PR_SET_CHILD_SUBREAPER = 36


def cpu_seconds():
    """Return the CPU time of this process and its descendants, whether running or waited for."""
    process, total = psutil.Process(), 0
    for member in (process, *process.children(recursive=True)):
        with suppress(psutil.Error):  # it has just ended
            total += sum(member.cpu_times()[:4])  # user and system, its own and its children's
    return total


def adopt_orphans():
    """On Linux, become the parent of processes that outlive theirs, so that their time counts."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


class Cost(NamedTuple):
    seconds: float
    function: str
    budgeted_seconds: float  # of the cases that are not exempt


class Meter:
    """A pytest plugin that adds up the time of each function's cases."""

    def __init__(self):
        self._all, self._budgeted = Counter(), Counter()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        before = cpu_seconds()
        result = yield
        seconds, function = max(cpu_seconds() - before, 0), item.nodeid.partition("[")[0]
        self._all[function] += seconds
        is_exempt = any(map(item.get_closest_marker, (EXEMPT, *LATER_TIERS)))
        if not is_exempt and sized(ci=True, full=False):
            self._budgeted[function] += seconds
        return result

    def costs(self):
        return [Cost(seconds, name, self._budgeted[name]) for name, seconds in self._all.items()]


def over(costs, limit_s):
    return [cost for cost in sorted(costs, reverse=True) if cost.budgeted_seconds > limit_s]


def report(costs):
    """Return a line for each of the most expensive functions, and each that exceeds the budget."""
    offenders = over(costs, BUDGET_S)
    return [
        f"cost: {cost.seconds:6.1f} CPU-s  {cost.function}"
        + (" (over budget)" if cost in offenders else "")
        for rank, cost in enumerate(sorted(costs, reverse=True))
        if rank < LISTED or cost in offenders
    ]
