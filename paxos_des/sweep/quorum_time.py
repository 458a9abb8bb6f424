"""Records which nodes were up when, and whether they were enough."""

from bisect import bisect_right
from dataclasses import dataclass
from itertools import pairwise
from operator import attrgetter

from paxos_des.cluster.check_selection import make_check_context
from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.sim.events import NemesisEvent
from paxos_des.sweep.leadership import Nodes, reports_leaders


@dataclass(slots=True)
class _Period:
    """A time in which no node goes down, comes up, or begins or ceases to lead."""

    from_us: int
    down: frozenset[NodeId]
    leaders: frozenset[NodeId]
    has_quorum: bool
    has_link_fault: bool


class QuorumTime:
    """Adds up the time after the warm-up in which enough voters are up.

    The quorums of the protocol say how many that are. But they may have changed since the start,
    and a user's protocol need not declare them. So the nodes that are up are also enough if they
    answer a write, and remain so until one goes down or the leader changes.
    """

    def __init__(self, cluster: Cluster, nodes: Nodes, warm_up_us: int) -> None:
        self.nodes = nodes
        self._voters = make_check_context(cluster.scenario).voters
        self._classes = cluster.scenario.definition.classes
        self._network = cluster.network
        self._warm_up_us = warm_up_us
        self._periods = [_Period(0, frozenset(), frozenset(), True, False)]  # noqa: FBT003
        self._faulty_links: set[tuple[NodeId, NodeId]] = set()
        self._names_leaders: bool | None = None
        nodes.on_change.append(self._on_change)
        cluster.trace.observe(NemesisEvent, self._on_fault)

    def row(self, end_us: int) -> dict[str, float]:
        starts_us = (max(one.from_us, self._warm_up_us) for one in self._periods)
        times = zip(self._periods, pairwise((*starts_us, end_us)), strict=True)
        up_us = sum(until_us - from_us for one, (from_us, until_us) in times if one.has_quorum)
        length_us = end_us - self._warm_up_us
        return {"quorum_up": up_us / length_us} if length_us > 0 else {}

    def note_write(self, sent_us: int) -> None:
        """Note that a write is answered now, which its client first sent at this time."""
        self._periods[-1].has_quorum |= sent_us >= self._periods[-1].from_us

    def is_ready(self, times: range) -> bool:
        """Return whether the cluster is ready at any of these times: enough voters are up, no link
        has a fault, and a node leads, if the protocol names its leaders.
        """
        if self._names_leaders is None:
            self._names_leaders = reports_leaders(self._classes)
        needs_leader = bool(self.nodes.elections) or self._names_leaders
        return any(
            one.has_quorum and not one.has_link_fault and (one.leaders or not needs_leader)
            for one in self._during(times)
        )

    def up_until_us(self, node: NodeId, times: range) -> int:
        """Return the first of these times at which a node is down, or else their end."""
        found = (max(one.from_us, times.start) for one in self._during(times) if node in one.down)
        return next(found, times.stop)

    def _during(self, times: range) -> list[_Period]:
        first, last = (
            bisect_right(self._periods, one, key=attrgetter("from_us"))
            for one in (times.start, times.stop - 1)
        )
        return self._periods[first - 1 : last] if times else []

    def _on_fault(self, entry: NemesisEvent) -> None:
        if entry.peer is not None:
            self._faulty_links.add((entry.node, entry.peer))
        if self._faulty_links:
            link = self._network.link
            self._faulty_links = {one for one in self._faulty_links if link(*one).faults}
            self._on_change(entry.time_us)

    def _on_change(self, now_us: int) -> None:
        last, down, leaders = self._periods[-1], self.nodes.down, self.nodes.leaders
        has_link_fault = bool(self._faulty_links)
        if (down, leaders, has_link_fault) == (last.down, last.leaders, last.has_link_fault):
            return
        has_quorum = any(are_enough() for are_enough in self.nodes.are_enough)
        has_quorum |= last.has_quorum and down <= last.down and leaders == last.leaders
        has_quorum |= all(
            one.can_progress([name for name in one.members if name not in down])
            for one in self._voters
        )
        if last.from_us == now_us:
            self._periods.pop()
        self._periods.append(_Period(now_us, down, leaders, has_quorum, has_link_fault))
