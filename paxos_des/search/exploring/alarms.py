"""The timers and SimPy timeouts of a node, and which of them can expire in the same step."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import combinations
from operator import attrgetter
from typing import NamedTuple

from paxos_des.node.runtime.timers import Timer
from paxos_des.sim.describe import format_duration


class Alarm(NamedTuple):
    """A running timer, or a timeout of `Node.env` that the node could still notice."""

    name: str
    timer: Timer | None  # None if nothing waits for the timeout
    low_us: int
    high_us: int
    step: int  # the step of the node's life that started it
    order: int | None = None  # that of its `Delayed`; None for a plain timer
    is_last: bool = False  # a `sleep` that ends before `up_to` comes after simultaneous timeouts

    @property
    def identity(self) -> object:
        return (self.timer, self.step) if self.order is None else self.order

    def __str__(self) -> str:
        delays = dict.fromkeys(map(format_duration, (self.low_us, self.high_us)))
        return f"{self.name}, set for {' to '.join(delays)},"


Expiry = tuple[Alarm, ...]
"""The alarms that go off in one step, in order."""


def expiries(alarms: Sequence[Alarm], tick: Callable[[], object]) -> list[list[Expiry]]:
    """Return the ways for alarms to go off, in three *tiers* of decreasing plausibility.

    0. A timer fires, or timeouts with the same start and delay do.
    1. Other timeouts tie, or one expires while nothing waits for it. SimPy processes simultaneous
       timeouts before any event that they trigger, so a tie differs from every order of them.
    2. A fault fires a timeout before one that is due no later.
    """
    pairs, twins = set(map(frozenset, possible_ties(alarms))), defaultdict(list)
    for one in (timeouts := _timeouts_by_age(alarms)):
        twins[(one.step, one.low_us) if one.low_us == one.high_us else one].append(one)
    tiers: list[list[Expiry]] = [[(one,) for one in alarms if one.order is None], []]
    ties: list[Expiry] = [()]
    for group in twins.values():
        for tie in ties[:]:
            tick()
            if all({one, group[0]} in pairs for one in tie):
                ties.append(
                    due := tuple(sorted((*tie, *group), key=attrgetter("is_last", "order")))
                )
                earlier = [
                    one
                    for one in timeouts
                    if any(one.high_us < it.low_us and {one, it} not in pairs for it in due)
                ]
                if not any(one.timer for one in earlier):
                    is_usual = not tie and any(one.timer for one in group)
                    tiers[0 if is_usual else 1].append((*earlier, *due))
    return [*tiers, [(one,) for one in timeouts if one.timer and (one,) not in tiers[0]]]


def possible_ties(alarms: Iterable[Alarm]) -> Iterator[tuple[Alarm, Alarm]]:
    """Yield the pairs of timeouts that can be due at the same time, the older one first."""
    for older, newer in combinations(_timeouts_by_age(alarms), 2):
        can_be_as_late = older.step < newer.step or older.low_us <= newer.high_us
        if can_be_as_late and newer.low_us <= older.high_us:
            yield older, newer


def _timeouts_by_age(alarms: Iterable[Alarm]) -> list[Alarm]:
    return sorted((one for one in alarms if one.order is not None), key=attrgetter("order"))
