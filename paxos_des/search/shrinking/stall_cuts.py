"""The first passes for a failure of progress.

A run that misses a deadline is long, and one that meets it ends early. So these passes try large
cuts, and try each with several values of `default_seed`: without an early fault, the rest of the
run has other times, and may miss the moment that the bug needs.
"""

from collections.abc import Sequence, Sized
from contextlib import suppress
from math import inf

from paxos_des.errors import ScenarioError
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.ddmin import latest_faults_first, remove_parts, without
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, without_faults
from paxos_des.sim.choices import Choice

TRIES = 4
"""Values of `default_seed` with which a cut is tried."""
UNLUCKY_EVENTS = 32_000
"""Other values are no longer tried once they have wasted this many events in a row."""
_DRAWN = ("delay", "duplicate-delay", "timer", "fsync", "cost", "random")
"""Kinds of choice that `default_seed` decides if they have no override."""


class StallCutter:
    """Its methods are passes."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self._unlucky_events = 0

    def remove_times(self, failing: FailingSchedule) -> FailingSchedule:
        """Leave all times to `default_seed`, and all chances that were false."""
        kept = (one for one in failing.schedule if one.key.kind not in _DRAWN)
        left = tuple(one for one in kept if one.key.kind != "chance" or one.answer)
        return self._with_any_seed(failing.scenario, left, 2 * TRIES) or failing

    def remove_late_faults(self, failing: FailingSchedule) -> FailingSchedule:
        """Keep only the first 0, 1, 2, 4 … faults."""
        faults = [one for one in failing.schedule if fault_of(one)]
        for count in (0, *(1 << power for power in range((len(faults) - 1).bit_length()))):
            left = without(failing.schedule, faults[count:])
            if found := self._with_any_seed(failing.scenario, left, 1):
                return found
        return failing

    def remove_faults(self, failing: FailingSchedule) -> FailingSchedule:
        """Remove faults and other overrides that are no times, the late ones first.

        If that is slow, short faults go first: most have met no message, so many can go at once.
        """
        is_slow = self._oracle.is_slow(failing)

        def remove(it: FailingSchedule, part: Sequence[Choice]) -> FailingSchedule | None:
            left = without(it.schedule, part)
            return self._with_any_seed(it.scenario, left, _tries(part, removable(it)))

        def removable(it: FailingSchedule) -> list[Choice]:
            found = [one for one in reversed(it.schedule) if one.key.kind not in _DRAWN]
            return sorted(found, key=_duration_us) if is_slow else found

        return remove_parts(failing, removable, remove)

    def cut_script(self, failing: FailingSchedule) -> FailingSchedule:
        """Remove the faults and requests of the scenario by halves, the late ones first."""

        def remove(it: FailingSchedule, part: Sequence[Fault]) -> FailingSchedule | None:
            smaller = next(without_faults(it.scenario, it.schedule, part), None)
            return smaller and self._with_any_seed(*smaller, _tries(part, it.scenario.faults))

        return remove_parts(failing, latest_faults_first, remove)

    def remove_requests(self, failing: FailingSchedule) -> FailingSchedule:
        """Try one request of one client, then 1, 2, 4 … of each client."""
        scenario = failing.scenario
        counts = (scenario.clients << power for power in range(scenario.requests.bit_length()))
        fewer = ({"requests": count} for count in counts if count < scenario.requests)
        for keys in ({"clients": 1, "requests": 1}, *fewer) if scenario.requests > 1 else ():
            with suppress(ScenarioError):
                if found := self._with_any_seed(scenario.derive(**keys), failing.schedule):
                    return found
        return failing

    def _with_any_seed(
        self, scenario: Scenario, schedule: Schedule, tries: int = TRIES
    ) -> FailingSchedule | None:
        oracle = self._oracle
        if found := oracle.still_fails(scenario, schedule):
            return found
        if tries == 1 or self._unlucky_events > UNLUCKY_EVENTS:
            return None
        began_at = oracle.events
        others = ((scenario.derive(default_seed=seed), schedule) for seed in range(tries - 1))
        found = oracle.first_failing(others)
        self._unlucky_events = 0 if found else self._unlucky_events + oracle.events - began_at
        return found


def _duration_us(override: Choice) -> float:
    return (fault.duration_us or inf) if (fault := fault_of(override)) else inf


def _tries(removed: Sized, whole: Sized) -> int:
    """With another seed, a run fails only by luck. That is worth it for a large gain."""
    return TRIES if 2 * TRIES * len(removed) >= len(whole) else 1
