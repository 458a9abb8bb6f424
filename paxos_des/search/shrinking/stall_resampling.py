"""A random pass for a failure of progress with many overrides.

Without one of its early faults, a run has other leaders and other messages, and fails only by luck.
So removing faults one by one takes hundreds of long runs. This pass puts a few of the faults into a
short run instead, with other random times and losses. A run that does not fail ends with its last
answer, so the pass can afford many.

Losses have the rates of the scenario: with more, a correct protocol might miss the deadline too.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.cuts import DAMAGING
from paxos_des.search.shrinking.oracle import START_EVENTS, FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, with_end
from paxos_des.sim.choices import Random

RUNS_MAX = 200
"""A call may take the events of one failing run for every two overrides, up to so many runs.
Removing the overrides one by one would take more."""
_GAP_EVENTS = (25, 50, 100, 200)
"""The time between two faults is cut to what so many events of the failure take."""
_SCATTERED_ONE_IN = 3
"""So rarely, the faults of a run are from anywhere in the failure, and not in a row."""
_ENDINGS = ("heal-all", "leave", "request")
"""Kinds of fault with which a nemesis ends. Each run keeps them."""
_KEPT = ("failed", "operation", "chance")
"""Kinds of choice whose overrides mean the same in another run."""
_SEEDS = 10_000
"""A failure shows its `default_seed`, so that has few digits."""


class StallResampler:
    """Searches near a failure of progress. Each call tries other runs."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self._random = Random(0, "stalls")
        self._stop_when = (oracle.failure.original or oracle.failure).scenario.stop_when

    def resample(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the first run that fails with fewer overrides, and at most half of the faults."""
        oracle, random = self._oracle, self._random
        if failing.scenario.nemesis or failing.scenario.random_failures:
            return failing
        every = sorted(filter(None, map(fault_of, failing.schedule)), key=_start_us)
        faults = [one for one in every if one.kind not in _ENDINGS]
        endings = [one for one in every if one.kind in _ENDINGS]
        first_us = min(map(_start_us, every), default=0)
        # Each number of faults gets an equal share of the events, so short runs are tried most.
        events_by_count = dict.fromkeys(_counts_up_to(len(faults) // 2), 0)
        events_max = min(len(failing.schedule) // 2, RUNS_MAX) * failing.events
        while sum(events_by_count.values()) < events_max:
            count = min(events_by_count, key=events_by_count.__getitem__)
            events_before = oracle.events
            gap_us = random.choice(_GAP_EVENTS) * failing.at_us // max(failing.events, 1)
            chosen = sorted((*self._some(faults, count), *endings), key=_start_us)
            found = self._run(failing, closer_together(chosen, first_us, gap_us))
            if found is not None and found.size < failing.size:
                return found
            events_by_count[count] += max(oracle.events - events_before, START_EVENTS)
        return failing

    def _some(self, faults: Sequence[Fault], count: int) -> Sequence[Fault]:
        """Return so many faults. The first ones meet a cluster that has not started yet, and the
        last ones decide its state when the deadline begins. So these are returned more often.
        """
        random = self._random
        if random.chance(_SCATTERED_ONE_IN):
            return random.shuffled(faults)[:count]
        last = len(faults) - count
        start = random.choice((0, last)) if random.chance(2) else random.randrange(last + 1)
        return faults[start : start + count]

    def _run(self, failing: FailingSchedule, faults: Sequence[Fault]) -> FailingSchedule | None:
        """Try other faults in a random run. Its seed is also its `default_seed`, so that its times
        need no overrides.
        """
        oracle, seed = self._oracle, self._random.randrange(_SEEDS)
        scenario = failing.scenario.derive(default_seed=seed, stop_when=self._stop_when)
        schedule = _schedule_with(faults, failing.schedule)
        if not oracle.is_allowed(scenario, schedule):
            return None

        def await_faults(cluster: Cluster) -> None:
            cluster.stop_condition.await_nemesis(max(map(_start_us, faults), default=0))

        events_max = 2 * failing.events
        tried = oracle.sample(scenario, WatchedChoices(seed, schedule), events_max, await_faults)
        if tried is None:
            return None
        # If all requests are answered before the last fault, only the horizon keeps the run going.
        scenario = with_end(scenario, tried.at_us)
        for one in (scenario, scenario.derive(stop_when="horizon")):
            choices = WatchedChoices(seed, schedule, remember="schedule")
            if recorded := oracle.sample(one, choices, events_max):
                with_losses = oracle.still_fails(one, recorded.schedule)
                return with_losses and (oracle.still_fails(one, schedule) or with_losses)
        return None


def closer_together(faults: Sequence[Fault], first_us: int, gap_us: int) -> list[Fault]:
    """Return sorted faults so that each begins at most `gap_us` after the one before, and the first
    one after `first_us`. Gaps after a damage stay: a correct protocol may need them to recover.
    """
    moved: list[Fault] = []
    previous_us, saved_us, is_damaged = first_us, 0, False
    for fault in faults:
        if not is_damaged:
            saved_us += max(0, fault.at_us - previous_us - gap_us)
        moved.append(replace(fault, at_us=fault.at_us - saved_us))
        previous_us = fault.at_us
        is_damaged |= fault.kind in DAMAGING
    return moved


def _schedule_with(faults: Sequence[Fault], schedule: Schedule) -> Schedule:
    """Return some faults, and the overrides of a schedule that do not depend on its times."""
    kept = [one for one in schedule if one.key.kind in _KEPT and one.answer]
    injected = [injection(number, fault.to_text()) for number, fault in enumerate(faults, 1)]
    return (*kept, *injected)


def _counts_up_to(most: int) -> list[int]:
    """Return 0, 1, 2, 4 … up to a number."""
    return [0, *(1 << power for power in range(most.bit_length()))]


def _start_us(fault: Fault) -> int:
    return fault.at_us
