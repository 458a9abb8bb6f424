"""Delta debugging: removes from a failure the overrides and the faults that it does not need.

After Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input* (IEEE TSE 28(2),
2002). Large parts are removed first, then smaller ones, and in the end single ones, until none
can be removed (1-minimality, section 3.2). Of the paper's two kinds of tests, only complements are
run, not subsets: a subset is tested when its complement is large.

Late overrides are removed first, because they do not affect what happens before them.
"""

from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import TypeVar

from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, without_faults
from paxos_des.sim.choices import Choice

T = TypeVar("T")


def ddmin(oracle: Oracle, failing: FailingSchedule, *, singly: bool = False) -> FailingSchedule:
    """Remove overrides until no single one can be removed."""
    return remove_parts(
        failing,
        lambda failing: failing.schedule[::-1],
        lambda failing, part: oracle.still_fails(failing.scenario, without(failing.schedule, part)),
        singly=singly,
    )


def remove_faults(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove faults of the scenario until no single one can be removed.

    Often one crash of many matters.
    """
    return remove_parts(
        failing,
        lambda failing: failing.scenario.faults[::-1],
        lambda failing, part: oracle.first_failing(
            without_faults(failing.scenario, failing.schedule, part)
        ),
    )


def remove_crashes(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove all crashes of the schedule together, or all but one.

    If the effects of some crashes cancel out, none of them can be removed alone. `ddmin` misses
    most such groups, because it only removes adjacent overrides together.
    """
    scenario, schedule = failing.scenario, failing.schedule
    crashes = tuple(one for one in schedule if (fault := fault_of(one)) and fault.kind == "crash")
    if len(crashes) <= 1:
        return failing
    parts = [crashes, *(without(crashes, [kept]) for kept in crashes)]
    return oracle.first_failing((scenario, without(schedule, part)) for part in parts) or failing


def latest_faults_first(failing: FailingSchedule) -> list[Fault]:
    """Return the faults of the scenario by their times. A script may list them in any order."""
    return sorted(failing.scenario.faults, key=attrgetter("at_us"))[::-1]


def without(schedule: Schedule, removed: Iterable[Choice]) -> Schedule:
    removed = set(removed)
    return tuple(override for override in schedule if override not in removed)


def remove_parts(
    failing: FailingSchedule,
    items_of: Callable[[FailingSchedule], Sequence[T]],
    remove: Callable[[FailingSchedule, Sequence[T]], FailingSchedule | None],
    *,
    singly: bool = False,
) -> FailingSchedule:
    """Remove all items, halves, quarters and so on, down to single ones, until none can go."""
    size = 1 if singly else len(items_of(failing))
    while items := items_of(failing):
        for start in range(0, len(items), size):
            failing = remove(failing, items[start : start + size]) or failing
        left = len(items_of(failing))
        if size == 1 and left == len(items):
            break
        size = max(1, min(size, left) // 2)
    return failing
