"""Priorities of nodes in the timed network, for protocols whose timers have to fire on time.

The lower a node's priority, the slower the part of the scenario's delays from which messages to it
draw. At a few change points, the node with the highest priority gets the lowest. Not every order of
events is possible, so the bound of PCT does not apply.
"""

from functools import partial

from paxos_des.cluster.cluster import Cluster
from paxos_des.search.fuzzing.strategies.random_delays import use_random
from paxos_des.sim.choices import Random, SeededRandom, stream_id
from paxos_des.sim.delays import ALL

HALVINGS = 4
"""Messages to the node with the lowest priority have the slowest sixteenth of the delays."""
MESSAGES = (64, 256, 1024)
"""The change points of a run are among so many messages."""


class PriorityDelays(SeededRandom):
    """The random bits of a seed, of which those of delays are shifted by priority."""

    def __init__(self, cluster: Cluster, seed: int, depth_max: int) -> None:
        super().__init__(seed)
        random = Random(seed, "pct")
        self._order = random.shuffled(cluster.scenario.roles.servers)
        messages = random.choice(MESSAGES)
        self._changes = {random.randrange(messages) for _ in range(random.randrange(depth_max))}
        self._sent = 0
        self._targets = {
            stream_id("delay", (source, target)): target
            for source in cluster.scenario.node_names
            for target in self._order
        }

    def bits(self, stream: int, count: int) -> int:
        bits, target = super().bits(stream, count), self._targets.get(stream)
        if target is None:
            return bits
        if self._sent in self._changes:
            self._order.append(self._order.pop(0))
        self._sent += 1
        rank = self._order.index(target)
        if rank == 0:
            return bits >> 1
        return ALL - 1 - (bits >> HALVINGS * rank // (len(self._order) - 1))


def prioritize(seed: int, depth_max: int, cluster: Cluster) -> None:
    use = partial(use_random, cluster, singly=True)  # when the links are connected
    cluster.env.call_at(0, use, PriorityDelays(cluster, seed, depth_max))
