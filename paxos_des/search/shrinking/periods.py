"""Chooses long periods that a failure can probably do without.

After a random cut, the rest of a run usually meets another leader, or timers in another phase, and
takes another course. It is more likely to keep its course if the cluster was doing the same at both
ends of the period. So each moment is described by the messages, timers and writes just before it.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Hashable, Sequence
from functools import cache
from math import exp, fsum
from typing import NamedTuple

from paxos_des.sim.choices import Random

LEAST_SHARE = 4
"""A period contains at least one in so many of the run's moments."""
FROM_START_FIRST, FROM_START_ONE_IN = 6, 4
"""The first so many periods begin at time 0, and then one in so many. Many bugs need no earlier
state, and a small cut in the middle may spoil the removal of the whole start."""
COMPARED = 4
"""The other periods are each the best of so many random ones."""


class Activity(NamedTuple):
    """A message is sent, a timer is set, or a write begins."""

    at_us: int
    stream: Hashable  # such as the type and the link of the message


class Period(NamedTuple):
    """It includes its start, but not its end."""

    start_us: int
    end_us: int


class PeriodPicker:
    """Picks periods of one run. A moment describes the run for about `memory_us`."""

    def __init__(self, moments: Sequence[Activity], memory_us: int, random: Random) -> None:
        self._moments, self._memory_us, self._random = moments, memory_us, random
        self._times_us = defaultdict[Hashable, list[int]](list)
        for moment in moments:
            self._times_us[moment.stream].append(moment.at_us)
        self._activity = cache(self._activity_at)
        self._picked: set[Period] = set()
        self._count = 0

    def pick(self) -> Period:
        """Return a period, if possible one that has not been picked before."""
        from_start = self._count < FROM_START_FIRST or self._random.chance(FROM_START_ONE_IN)
        self._count += 1
        periods = [self._draw(from_start=from_start) for _ in range(1 if from_start else COMPARED)]
        period = min(periods, key=lambda one: (one in self._picked, self._difference(one)))
        self._picked.add(period)
        return period

    def share_outside(self, period: Period) -> float:
        """Return the share of the moments that are left without a period."""
        inside = sum(period.start_us <= one.at_us < period.end_us for one in self._moments)
        return 1 - inside / len(self._moments)

    def _draw(self, *, from_start: bool) -> Period:
        """Return a period with a random end. It starts at the most similar moment of its stream."""
        least = len(self._moments) // LEAST_SHARE
        last = least + self._random.randrange(len(self._moments) - least)
        end_us, stream = self._moments[last]
        latest_us = self._moments[last - least].at_us
        starts_us = [] if from_start else self._times_us[stream]
        periods = [Period(start_us, end_us) for start_us in starts_us if start_us <= latest_us]
        return min(periods, key=self._difference, default=Period(0, end_us))

    def _difference(self, period: Period) -> float:
        """Return how much the activity at the two ends of a period differs, from 0 to 1."""
        first, second = self._activity(period.start_us), self._activity(period.end_us)
        difference = fsum(abs(one - other) for one, other in zip(first, second, strict=True))
        return difference / (fsum(first) + fsum(second))

    def _activity_at(self, at_us: int) -> list[float]:
        """Return for each stream how recent its last moment is: 1 if it is now, 0 if long ago."""
        activity = []
        for times_us in self._times_us.values():
            count = bisect_right(times_us, at_us)
            activity.append(exp((times_us[count - 1] - at_us) / self._memory_us) if count else 0.0)
        return activity
