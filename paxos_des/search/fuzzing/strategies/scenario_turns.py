"""The safety runs of Paxos and its variants: `CoverageGuided` searches each drawn scenario for one
*turn*.

A turn has a budget of events, so small scenarios get many seeds, and large ones few. The first
turns of a round have a single seed: a short search then sees many scenarios.
"""

from paxos_des.cluster.attempt import Attempt
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.coverage_guided import RANDOM, CoverageGuided
from paxos_des.search.fuzzing.strategies.many_scenarios import (
    draw_scenario,
    fitter_around,
    has_own_timed_faults,
)
from paxos_des.search.fuzzing.strategies.mix import work_of
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.runs import Runs

ROUND_SIZE = 1024
TURN_EVENTS = 4_000
"""A turn ends after so many events. Preparing its scenario takes as long as a tenth of them."""
SEEDS_PER_LONGER_TURN = 16
"""A turn has at most one seed, and one more for each so many that its round has had."""


class DrawnScenarios(Runs):
    """Takes from a scenario only the keys that a user has set."""

    learns = True
    round_size = ROUND_SIZE

    def __init__(self, scenario: Scenario, checks: tuple[str, ...]) -> None:
        self._fitter, self._checks = fitter_around(scenario), checks
        self._may_schedule = not has_own_timed_faults(scenario)
        self._drawn = scenario  # that of the current turn
        self._guided: CoverageGuided | None = None
        self.start_round()

    def start_round(self) -> None:
        self._seeds_in_round = self._seeds_left = self._events_left = 0

    def skip(self, seeds: int) -> None:
        self._seeds_in_round = seeds

    def attempt(self, seed: int) -> Attempt:
        self._seeds_in_round += 1
        if self._seeds_left <= 0 or self._events_left <= 0:
            attempt = self._begin_turn(seed)
        else:
            self._seeds_left -= 1
            self._guided = self._guided or CoverageGuided(
                self._drawn, self._checks, may_schedule=self._may_schedule
            )
            attempt = self._guided.attempt(seed)
        self._events_left -= work_of(attempt)
        return attempt.of_kind(attempt.kind or RANDOM, self._drawn)

    def _begin_turn(self, seed: int) -> Attempt:
        """Draw a scenario, and run it as it is. Later runs of the turn vary it."""
        self._drawn, self._guided = draw_scenario(self._fitter, seed), None
        self._seeds_left = self._seeds_in_round // SEEDS_PER_LONGER_TURN
        self._events_left = TURN_EVENTS
        return RandomDelays(self._drawn, self._checks).attempt(seed)
