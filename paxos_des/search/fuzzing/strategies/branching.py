"""Continues runs from rare marks: see `Node.reached`.

Such a run repeats an earlier one up to the mark, and continues with other random numbers. So the
scenario could have produced it by chance.
"""

from dataclasses import dataclass, replace
from functools import partial

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.director import MESSAGES_FIRST_ODDS
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays, use_random
from paxos_des.search.fuzzing.variation import has_deadline
from paxos_des.sim.choices import ChoiceSource, Random, SeededRandom

RARE_ONE_IN = 2
"""A mark is rare while it has fewer visits than one for so many runs."""

Branches = tuple[tuple[int, int], ...]
"""Times in µs, each with the seed from then on."""


@dataclass(slots=True)
class Route:
    """The run that reached a mark earliest, and how many runs reached or continued it."""

    scenario: Scenario
    seed: int
    branches: Branches
    time_us: int
    visits: int


class Branching:
    """Runs seeds, and remembers how to reach each mark."""

    def __init__(self, checks: tuple[str, ...]) -> None:
        self._checks = checks
        self.start_round()

    def start_round(self) -> None:
        self.runs = 0  # including those of earlier rounds, so a round's first visit is rare
        self.routes: dict[str, Route] = {}

    def rare_route(self) -> Route | None:
        """Return the route to the rarest mark, or None if no mark is rare."""
        route = min(self.routes.values(), key=lambda one: one.visits, default=None)
        return route if route and route.visits * RARE_ONE_IN < self.runs else None

    def continue_from(self, route: Route, seed: int) -> Attempt:
        route.visits += 1
        earlier = (one for one in route.branches if one[0] < route.time_us)
        branches = (*earlier, (route.time_us, Random(seed, "branching").getrandbits64()))
        return self.attempt(route.scenario, route.seed, branches)

    def attempt(self, scenario: Scenario, seed: int, branches: Branches = ()) -> Attempt:
        marks: dict[str, int] = {}
        choices: list[ChoiceSource] = []

        def extend(cluster: Cluster) -> None:
            cluster.roster.first_reached_us = marks
            cluster.choices.messages_first_odds = MESSAGES_FIRST_ODDS
            choices.append(cluster.choices)
            for time_us, other in branches:
                cluster.env.call_at(time_us, partial(use_random, cluster), SeededRandom(other))

        attempt = RandomDelays(scenario, self._checks).attempt(seed, extend)
        self.runs += 1
        # Continuing a failure finds it again. Branches of branches add up bad luck, until a
        # correct protocol misses a deadline.
        if attempt.violation is None and not (branches and has_deadline(scenario)):
            for name, reached_us in marks.items():
                time_us = reached_us + 1  # a chance of the same moment may have led to it
                known = self.routes.get(name)
                if known is None or time_us < known.time_us:
                    visits = 0 if known is None else known.visits
                    self.routes[name] = Route(scenario, seed, branches, time_us, visits)
                self.routes[name].visits += 1
        if attempt.violation is not None and not branches:
            return replace(attempt, seeded=(seed, choices[0].drawn_orders))
        return attempt
