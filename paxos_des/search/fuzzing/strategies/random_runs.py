"""Runs with random delays and faults, in the variants of `variation`.

If any timing is allowed, every other seed runs under `OverlappingRounds` instead, which finds bugs
that need three competing ballots. Such controlled scheduling is disabled if the scenario has a
fault script (which `pct` ignores instead), and by timed faults in the default search.
"""

from typing import Self

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.scheduled_run import limit_requests, run_scheduled
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.overlapping_rounds import OverlappingRounds
from paxos_des.search.fuzzing.strategies.pct import is_schedulable
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.runs import Runs, Setup
from paxos_des.search.fuzzing.variation import Variation
from paxos_des.sim.choices import Random

ROUND_WORK = 2**16
"""Seeds of a round, times requests, times nodes. A round then takes a few seconds."""
ROUND_MIN, ROUND_MAX = 32, 4096
SEEDS_PER_VARIANT_MIN = 4
SEEDS_PER_RANDOM_RUN = 6
"""A typical figure for the default search."""


def may_schedule(scenario: Scenario) -> bool:
    return is_schedulable(scenario) and not scenario.has_script  # a scheduler would leave it out


class RandomRuns(Runs):
    """It notes the marks that its runs reach, for `RareMarks`."""

    def __init__(self, setup: Setup) -> None:
        scenario, self._checks, self._branching = setup.scenario, setup.checks, setup.branching
        is_scheduled = setup.may_schedule and may_schedule(scenario)
        self._scheduled = limit_requests(scenario) if is_scheduled else None
        work = (scenario.total_requests or Scenario.requests) * len(scenario.node_names)
        self.round_size = min(max(ROUND_WORK // work, ROUND_MIN), ROUND_MAX)
        self._variation = Variation(scenario, max(SEEDS_PER_VARIANT_MIN, self.round_size // 128))
        self._runs = 0

    def start_round(self) -> None:
        self._runs = 0
        self._branching.start_round()

    def skip(self, seeds: int) -> None:
        self._runs = self._branching.runs = seeds // SEEDS_PER_RANDOM_RUN

    def continue_round(self, earlier: Self) -> None:
        self._runs, theirs = earlier._runs, earlier._branching
        self._branching.runs, self._branching.routes = theirs.runs, theirs.routes

    def attempt(self, seed: int) -> Attempt:
        if self._scheduled is None:
            return self._branching.attempt(self._next_variant(seed), seed)
        own_seed, is_scheduled = divmod(seed, 2)
        if not is_scheduled:
            return RandomDelays(self._next_variant(own_seed), self._checks).attempt(own_seed)
        scheduler = OverlappingRounds(Random(own_seed, "coverage-guided").getrandbits64())
        return run_scheduled(self._scheduled, scheduler, self._checks, seed=own_seed)

    def _next_variant(self, seed: int) -> Scenario:
        self._runs += 1
        return self._variation.scenario_of(seed, self._runs - 1)


class RareMarks(Runs):
    """Continues a random run from a mark that few runs have reached: see `branching`."""

    def __init__(self, setup: Setup) -> None:
        self._branching = setup.branching

    def is_ready(self) -> bool:
        return self._branching.rare_route() is not None

    def attempt(self, seed: int) -> Attempt:
        route = self._branching.rare_route()
        assert route is not None, seed
        return self._branching.continue_from(route, seed)
