"""Runs in which chosen messages between servers are late: they get the slowest delays.

With random delays, nearly every broadcast reaches all nodes, and that hides bugs. Here, each one
reaches only a bare majority in time. In some runs, one type of message is also often late for all
its receivers: a commit, or a write that nobody waits for. In others, nodes crash briefly, while
they may be the only ones that two quorums share.

Each delay is one that the scenario could have drawn, so a failure is an ordinary schedule.
"""

from functools import lru_cache, partial
from typing import NamedTuple, Self

from msgspec.structs import replace

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.steps import SendStep, watch_steps
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays, use_random
from paxos_des.search.fuzzing.strategies.runs import Runs, Setup
from paxos_des.search.fuzzing.variation import FAULT_EVERY_US_MIN, CalmVariants
from paxos_des.sim.choices import Random, SeededRandom, stream_id
from paxos_des.sim.delays import ALL

HALVINGS = (3, 4, 5)
"""A late message has a delay from the slowest eighth, sixteenth or thirty-second."""
REQUESTS_PER_CLIENT = (4,)
BOTH_ONE_IN = 4
"""So rarely, a run with crashes has a slow type too. It may stop progress until they are over."""
ANY_TYPE_ONE_IN = 4
"""In the other runs, the slow type is one that nodes broadcast."""
SLOW_ONE_IN, SLOW_STEPS_MAX = (1, 2), 8
"""How many steps of the slow type are late. Without a limit, nodes would only retry."""
HORIZON_SHARE = 4
"""Messages are late only up to the horizon divided by this: a protocol may need all its nodes."""


class LatePlan(NamedTuple):
    """With a scenario, this determines a run."""

    seed: int
    slow_type: str | None
    slow_one_in: int


class LateDelays(SeededRandom):
    """The random bits of a seed, of which those for the delays of late messages are high. It
    applies a plan to a cluster that has not started.
    """

    def __init__(self, cluster: Cluster, plan: LatePlan) -> None:
        super().__init__(plan.seed)
        self.types: dict[str, bool] = {}  # of messages between servers: whether it is broadcast
        self._env, self._plan, self._random = cluster.env, plan, Random(plan.seed, "late-delays")
        self._until_us = cluster.scenario.horizon_us // HORIZON_SHARE
        self._servers = cluster.scenario.roles.servers
        self._slow_steps_left = SLOW_STEPS_MAX
        self._step: tuple[NodeId, str, int] | None = None
        self._cause: object = None
        self._first_target = ""
        self._halvings: dict[int, int] = {}  # by the stream of each link where that step is late
        watch_steps(map(cluster.machines.__getitem__, self._servers), self._on_step)
        cluster.env.call_at(0, partial(use_random, cluster, singly=True), self)

    def bits(self, stream: int, count: int) -> int:
        bits, halvings = super().bits(stream, count), self._halvings.get(stream)
        return bits if halvings is None else ALL - 1 - (bits >> halvings)

    def _on_step(self, step: SendStep) -> None:
        node, targets, kind = step.node, step.targets, type(step.message).__name__
        if not targets or targets[0] not in self._servers:
            return
        # Messages of one type to several nodes are one step, also if they are sent one by one.
        if self._step == (node, kind, self._env.now) and step.cause is self._cause:
            self.types[kind] |= targets[0] != self._first_target
            return
        self._step, self._first_target = (node, kind, self._env.now), targets[0]
        self._cause = step.cause
        self.types[kind] = len(targets) > 1 or self.types.get(kind, False)
        late = self._draw_late(node, kind) if self._env.now < self._until_us else {}
        self._halvings.clear()
        for target, halvings in late.items():
            self._halvings[stream_id("delay", (node, target))] = halvings

    def _draw_late(self, sender: NodeId, kind: str) -> dict[NodeId, int]:
        """Return the nodes that get the message of a step late, each with its halvings."""
        plan, random = self._plan, self._random
        if kind == plan.slow_type and self._slow_steps_left and random.chance(plan.slow_one_in):
            self._slow_steps_left -= 1
            return {one: max(HALVINGS) for one in self._servers if one != sender}
        if not self.types[kind]:
            return {}
        group = _others_in_group(self._servers, sender, self._first_target)
        return {one: random.choice(HALVINGS) for one in random.shuffled(group)[: len(group) // 2]}


@lru_cache(maxsize=1024)
def _others_in_group(
    servers: tuple[NodeId, ...], sender: NodeId, target: NodeId
) -> tuple[NodeId, ...]:
    return tuple(one for one in servers if one != sender and group_of(one) == group_of(target))


class LateMessages(Runs):
    """Runs seeds with random plans. It learns which types of messages there are."""

    def __init__(self, setup: Setup) -> None:
        scenario = setup.scenario
        self._checks, self._variants = setup.checks, CalmVariants(scenario)
        self._think_min_us = scenario.think_min_us
        self._crashes = _brief_crashes(scenario.nemesis)
        self.types: dict[str, bool] = {}  # see `LateDelays`

    def start_round(self) -> None:
        self.types = {}

    def continue_round(self, earlier: Self) -> None:
        self.types = earlier.types

    def attempt(self, seed: int) -> Attempt:
        random, variants = Random(seed, "late-messages"), self._variants
        nemesis = random.choice((None, self._crashes))
        keys = variants.keys(random, REQUESTS_PER_CLIENT, nemesis) | variants.even_times
        if "think_max_us" in keys and random.chance(2):  # requests that overlap find more
            keys["think_max_us"] = self._think_min_us
        slow_type = self._draw_type(random) if not nemesis or random.chance(BOTH_ONE_IN) else None
        plan, made = LatePlan(seed, slow_type, random.choice(SLOW_ONE_IN)), list[LateDelays]()
        attempt = RandomDelays(variants.scenario_with(keys), self._checks).attempt(
            seed, lambda cluster: made.append(LateDelays(cluster, plan))
        )
        for kind, is_broadcast in made.pop().types.items():
            self.types[kind] = is_broadcast or self.types.get(kind, False)
        return attempt

    def _draw_type(self, random: Random) -> str | None:
        types = list(self.types)
        if not random.chance(ANY_TYPE_ONE_IN):
            types = [one for one in types if self.types[one]] or types
        return random.choice(types) if types else None


def _brief_crashes(nemesis: NemesisConfig | None) -> NemesisConfig | None:
    """Return the start of a nemesis with many brief faults: only crashes, if it has any."""
    if nemesis is None:
        return None
    (low_us, high_us), span_us = nemesis.lasts_us, nemesis.until_us - nemesis.from_us
    return replace(
        nemesis,
        kinds=("crash",) if "crash" in nemesis.may_draw else nemesis.kinds,
        every_us=max(FAULT_EVERY_US_MIN, nemesis.every_us // 2),
        lasts_us=(low_us, max(low_us, high_us // 32)),
        until_us=nemesis.from_us + max(1, span_us // 8),
    )
