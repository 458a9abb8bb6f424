"""Describes the timers that had to be fired early before a stalled cluster recovered.

The wait may be a lease or a wrong unit. Only the user can tell, so the verdict is `unknown`.
"""

from collections.abc import Sequence
from itertools import pairwise
from math import ceil
from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.sim.link_words import join_names

SECOND_US = 1_000_000
SIMILAR_FACTOR = 2
"""Timers within this factor of each other count as equally slow."""
NAMES_MAX = 2
SPARE_WAITS = 4
"""The suggested deadline is this many times the skipped wait, because a repair may be lost."""
AFFORDABLE_EVENTS = 200_000
"""If waiting for the timers takes more events, a search with such a deadline would take hours."""


class EarlyTimer(NamedTuple):
    """A timer that was fired early."""

    node: NodeId
    name: str
    fired_us: int
    due_us: int

    @property
    def skipped_us(self) -> int:
        return self.due_us - self.fired_us


def shorter_limits_us(timers: Sequence[EarlyTimer]) -> list[int]:
    """Return the longest wait in each group of equally slow timers, except for the slowest."""
    waits_us = sorted(timer.skipped_us for timer in timers)
    return [
        wait_us for wait_us, next_us in pairwise(waits_us) if next_us > SIMILAR_FACTOR * wait_us
    ]


def describe_slow_timers(timers: Sequence[EarlyTimer], events_per_us: float) -> str:
    """Name the slowest timers, and the keys with which the verdict is no longer `unknown`."""
    slowest = max(timers, key=lambda timer: timer.skipped_us)
    names: dict[str, str] = {}
    for timer in timers:
        if SIMILAR_FACTOR * timer.skipped_us >= slowest.skipped_us:
            names.setdefault(timer.name, f"{timer.name} of {timer.node}")
    shown = join_names(list(names.values())[:NAMES_MAX])
    subject = f"the timer {shown} is" if len(names) == 1 else f"the timers {shown} are"

    rounds = len({timer.fired_us for timer in timers})
    wait_us = rounds * slowest.due_us  # a timer's length is at most the time at which it is due
    remedy = 'liveness_deadline="none"'
    if wait_us * events_per_us <= AFFORDABLE_EVENTS:
        wait_s = ceil(wait_us / SECOND_US)
        deadline_s, horizon_s = SPARE_WAITS * wait_s, (SPARE_WAITS + 1) * wait_s
        remedy = f"liveness_deadline={deadline_s}s and horizon={horizon_s}s"
    return (
        f"the cluster recovers only if the simulator fires timers early: {subject} not due for "
        f"another {slowest.skipped_us // SECOND_US:,} s. If that wait is intended, set {remedy}"
    )
