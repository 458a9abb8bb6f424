"""Coverage guidance in the timed network, for protocols whose timers have to fire on time.

Coverage is a set of *patterns*: three steps in a row of one node. A step is the type of a message
that it sends, a timer, or a crash. Each mark is a pattern, too. A guided run repeats an earlier run
up to a rare pattern, and continues with other random numbers. So the scenario could have produced
it by chance.
"""

from dataclasses import dataclass
from functools import partial
from typing import Any

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.cluster import Cluster
from paxos_des.node.runtime.messages import Reply
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.variation import has_deadline
from paxos_des.sim.choices import Random, SeededRandom
from paxos_des.sim.events import CrashEvent, TimerEvent, TraceEvent

CANDIDATES = 8
"""So many patterns are drawn, and the rarest is continued."""

Pattern = tuple[type | None, ...] | str
Branches = tuple[tuple[int, int], ...]
"""Times in µs, each with the seed from then on."""


@dataclass(slots=True)
class Route:
    """The run that reached a pattern earliest, and how many runs reached or continued it."""

    scenario: Scenario
    seed: int
    branches: Branches
    time_us: int
    visits: int


class Branching:
    """Runs seeds, and remembers how to reach each pattern."""

    def __init__(self, checks: tuple[str, ...]) -> None:
        self._checks = checks
        self.routes: dict[Pattern, Route] = {}

    def continue_rare(self, random: Random) -> Attempt:
        routes = tuple(self.routes.values())
        route = min((random.choice(routes) for _ in range(CANDIDATES)), key=lambda one: one.visits)
        route.visits += 1
        earlier = (one for one in route.branches if one[0] < route.time_us)
        branches = (*earlier, (route.time_us, random.getrandbits64()))
        return self.attempt(route.scenario, route.seed, branches)

    def attempt(self, scenario: Scenario, seed: int, branches: Branches = ()) -> Attempt:
        reached: dict[Pattern, int] = {}
        marks: dict[str, int] = {}

        def extend(cluster: Cluster) -> None:
            _observe_patterns(cluster, reached)
            cluster.roster.first_reached_us = marks
            for time_us, other in branches:
                cluster.env.call_at(time_us, partial(use_random, cluster), SeededRandom(other))

        attempt = RandomDelays(scenario, self._checks).attempt(seed, extend)
        for name, time_us in marks.items():
            reached[name] = time_us + 1  # a chance of the same moment may have led to it
        # Continuing a failure finds it again. Branches of branches add up bad luck, until a
        # correct protocol misses a deadline.
        if attempt.violation is None and not (branches and has_deadline(scenario)):
            for pattern, time_us in reached.items():
                known = self.routes.get(pattern)
                if known is None or time_us < known.time_us:
                    visits = 0 if known is None else known.visits
                    self.routes[pattern] = Route(scenario, seed, branches, time_us, visits)
                self.routes[pattern].visits += 1
        return attempt


def use_random(cluster: Cluster, random: SeededRandom, *, singly: bool = False) -> None:
    """Draw further choices from another source; with `singly`, never ahead of a message."""
    cluster.choices.random = random
    cluster.network.draw_anew(singly=singly)


def _observe_patterns(cluster: Cluster, reached: dict[Pattern, int]) -> None:
    latest: dict[str, Any] = dict.fromkeys(cluster.scenario.roles.servers, (None, None, None))

    def on_step(kind: type, event: TraceEvent) -> None:
        before = latest.get(event.node)
        if before is not None:
            pattern = latest[event.node] = before[1], before[2], kind
            reached.setdefault(pattern, event.time_us)

    messages = cluster.scenario.definition.message_types
    for kind in dict.fromkeys((*messages, Reply, tuple, dict, str, TimerEvent, CrashEvent)):
        cluster.trace.observe(kind, partial(on_step, kind))
