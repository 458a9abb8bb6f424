"""Counts the leader changes of a run that no fault explains."""

from bisect import bisect_right

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.node.runtime.messages import Redirect, Reply
from paxos_des.sim.events import CONTINUES, STOPS, NemesisEvent, SendEvent, TraceEvent
from paxos_des.sweep.leadership import Nodes

CHURN = "leader_churn"
"""In the row of a repeated run."""


class ChurnMeter:
    """Allows one leader change after the start, and one after each fault begins or ends.

    If a protocol never calls `believes`, a change shows when the node that responded last sends a
    redirect.
    """

    def __init__(self, cluster: Cluster, nodes: Nodes) -> None:
        self._nodes = nodes
        self._faults_us: list[int] = []
        self._handovers_us: list[int] = []
        self._responder: NodeId | None = None
        for kind in (*STOPS, *CONTINUES, NemesisEvent):
            cluster.trace.observe(kind, self._on_fault)
        cluster.trace.observe(Reply, self._on_reply)
        cluster.trace.observe(Redirect, self._on_redirect)

    def count(self) -> int:
        changes_us = [at_us for at_us, _ in self._nodes.elections] or self._handovers_us
        causes = {bisect_right(self._faults_us, at_us) for at_us in changes_us}
        return len(changes_us) - len(causes)

    def _on_fault(self, entry: TraceEvent) -> None:
        self._faults_us.append(entry.time_us)

    def _on_reply(self, entry: SendEvent) -> None:
        self._responder = entry.node

    def _on_redirect(self, entry: SendEvent) -> None:
        if entry.node == self._responder:
            self._handovers_us.append(entry.time_us)
            self._responder = None
