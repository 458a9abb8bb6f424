"""Random passes, for failures from which no override can be removed alone.

A short run has few overrides from the start. So the violation is searched in short runs with more
losses, faults and load than the scenario has. Only rates change, and what the protocol's
`Reductions` allow. So each run is possible with the scenario's rates, and is replayed with them.
"""

from contextlib import suppress
from functools import cache
from itertools import count, islice
from typing import Any, NamedTuple

from msgspec.structs import replace

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.cuts import COSTLY, LONG, schedule_without_period, without_nemesis
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.reductions import Pass, reductions_of
from paxos_des.search.shrinking.scenario_passes import Schedule, as_schedule_faults
from paxos_des.sim.choices import Random

TRIES_MAX = 1_000
"""Runs in one call of a pass. Mostly, its allowance of events ends it sooner."""
EVENTS_PER_TRY = 25
"""A longer run takes more runs to reduce. For each so many of its events, one run of that length is
spent on the search for a shorter one."""
_LENGTHS = (150, 300, 300, 450)
"""Events after which a random run is given up."""
_OWN_FAULTS = -1


def worth_shortening(failing: FailingSchedule) -> int:
    """Return the events that the search for a shorter run may take."""
    return failing.events**2 // EVENTS_PER_TRY


class _Mix(NamedTuple):
    """How random runs differ from those of the scenario."""

    drop: float
    duplicate: float
    pace: int  # how many times as fast the nemesis is; `_OWN_FAULTS`: the failure's last faults
    requests: int  # of each client
    thinks: bool
    shortening: tuple[Pass, ...]


class Resampler:
    """Searches near the failure that was found. A pass continues where its last call ended."""

    def __init__(self, oracle: Oracle, found: FailingSchedule) -> None:
        self._oracle, self._found = oracle, found
        self._random, self._seeds = Random(0, "resample"), count()
        self._faults = tuple(filter(fault_of, as_schedule_faults(found.schedule, "step")))
        self._scenarios = cache(self._scenarios_with)
        self._shortening = reductions_of(found.scenario).shortening
        self._lucky: list[_Mix] = []

    def resample(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the first short random run that fails. It may have more overrides."""
        return next(filter(None, (self._short_run() for _ in range(TRIES_MAX))), failing)

    def shorten(self, failing: FailingSchedule) -> FailingSchedule:
        """Search for such runs with ever fewer events: all later passes take less time then."""
        oracle, began_at = self._oracle, self._oracle.events
        while failing.events > LONG and oracle.events - began_at < worth_shortening(failing):
            if shorter := self._short_run(failing.events // 2):
                failing, began_at = shorter, oracle.events
        return failing

    def with_next_seed(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the failing run of the next seed that has one. Long runs are given up."""
        scenario, events_max = self._found.scenario, max(LONG, failing.events)
        seeds = islice(self._seeds, TRIES_MAX)
        runs = (self._oracle.random_failure(scenario, seed, events_max) for seed in seeds)
        return next((one for one in runs if one and one != self._found), failing)

    def _short_run(self, events_max: int = COSTLY) -> FailingSchedule | None:
        random = self._random
        mix = _Mix(
            drop=random.choice((0.0, 0.1, 0.2)),
            duplicate=random.choice((0.0, 0.0, 0.1)),
            pace=random.choice((0, 0, _OWN_FAULTS, 1, 1, 3)),
            requests=random.choice((2, 2, 10)),
            thinks=random.chance(2),
            shortening=tuple(one for one in self._shortening if random.chance(2)),
        )
        if self._lucky and random.chance(2):
            mix = random.choice(self._lucky)
        harsh, calm = self._scenarios(mix)
        faults: Schedule = ()
        if mix.pace == _OWN_FAULTS:
            faults = schedule_without_period(
                self._faults, 0, random.randrange(self._found.at_us + 1)
            )
        seed, events = random.getrandbits64(), min(random.choice(_LENGTHS), events_max)
        found = self._oracle.sample(harsh, WatchedChoices(seed, faults), events)
        if found is None or found.events > events_max:
            return None
        self._lucky.append(mix)
        choices = WatchedChoices(seed, faults, remember="schedule")
        found = self._oracle.sample(harsh, choices, events)
        return found and self._oracle.still_fails(calm, as_schedule_faults(found.schedule, "step"))

    def _scenarios_with(self, mix: _Mix) -> tuple[Scenario, Scenario]:
        """Return the scenario in which runs are drawn, and the one in which they are replayed."""
        scenario, nemesis = self._found.scenario, self._found.scenario.nemesis
        for shorter in mix.shortening:
            scenario, _ = next(shorter(scenario, ()), (scenario, ()))
        calm = without_nemesis(scenario)
        with suppress(ScenarioError):
            calm = calm.derive(requests=min(calm.requests, mix.requests * calm.clients))
            keys: dict[str, Any] = {
                "drop": calm.drop and max(calm.drop, mix.drop),
                "duplicate": calm.duplicate and max(calm.duplicate, mix.duplicate),
                "think_max_us": calm.think_max_us if mix.thinks else calm.think_min_us,
            }
            if nemesis is not None and mix.pace > 0:
                low_us, high_us = nemesis.lasts_us
                lasts_us = low_us, max(low_us, high_us // mix.pace)
                keys["nemesis"] = replace(
                    nemesis, every_us=nemesis.every_us // mix.pace, lasts_us=lasts_us
                )
                # As with the nemesis, the run goes on after the last answer.
                calm = calm.derive(
                    stop_when="horizon", horizon_us=min(calm.horizon_us, nemesis.until_us + 1)
                )
            return calm.derive(**keys), calm
        return calm, calm
