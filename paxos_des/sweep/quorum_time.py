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
    has_served: bool = False  # a write was sent and answered in it
    stuck: frozenset[NodeId] = frozenset()  # each has got a request, and kept it for a deadline


class QuorumTime:
    """Adds up the time after the warm-up in which enough voters are up.

    The quorums of the protocol say how many that are. But they may have changed since the start,
    and a user's protocol need not declare them. So the nodes that are up are also enough if they
    answer a write, and remain so until one goes down or the leader changes. They are too few if
    each of them keeps its requests, and the protocol has no leader that they could be waiting for.
    """

    def __init__(self, cluster: Cluster, nodes: Nodes, warm_up_us: int) -> None:
        self.nodes = nodes
        self._voters = make_check_context(cluster.scenario).voters
        self._scenario = cluster.scenario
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
        up_us = sum(until_us - from_us for one, (from_us, until_us) in times if self._is_up(one))
        length_us = end_us - self._warm_up_us
        return {"quorum_up": up_us / length_us} if length_us > 0 else {}

    def note_write(self, sent_us: int) -> None:
        """Note that a write is answered now, which its client first sent at this time."""
        if sent_us >= (last := self._periods[-1]).from_us:
            last.has_quorum = last.has_served = True

    def note_stuck(self, node: NodeId, at_us: int) -> None:
        """Note that a running node has kept a request for a whole deadline, from this time on."""
        (period,) = self._during(range(at_us, at_us + 1))
        period.stuck |= {node}

    def is_stuck(self, node: NodeId | None, at_us: int) -> bool:
        return any(node in one.stuck for one in self._during(range(at_us, at_us + 1)))

    def is_ready(self, times: range) -> bool:
        """Return whether the cluster is ready at any of these times: enough voters are up, no link
        has a fault, no node is stuck, and a node leads, if the protocol names its leaders.
        """
        return any(
            one.has_quorum
            and not (one.has_link_fault or one.stuck)
            and (one.leaders or not self._needs_leader)
            for one in self._during(times)
        )

    def up_until_us(self, node: NodeId, times: range) -> int:
        """Return the first of these times at which a node is down, or else their end."""
        found = (max(one.from_us, times.start) for one in self._during(times) if node in one.down)
        return next(found, times.stop)

    @property
    def _needs_leader(self) -> bool:
        if self._names_leaders is None and not self.nodes.elections:
            self._names_leaders = reports_leaders(self._scenario.definition.classes)
        return bool(self.nodes.elections or self._names_leaders)

    def _is_up(self, period: _Period) -> bool:
        if period.down and period.stuck and not (period.has_served or period.has_link_fault):
            all_are_stuck = (period.stuck | period.down).issuperset(self._scenario.names_asked)
            return period.has_quorum and (self._needs_leader or not all_are_stuck)
        return period.has_quorum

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
