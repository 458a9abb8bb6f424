"""Measures whether and when a protocol without clients decides."""

from paxos_des.cluster.cluster import Cluster
from paxos_des.sim.events import LearnEvent
from paxos_des.sweep.sweep_hooks import Row

DECIDED, FIRST_DECISION = "decided", "first_decision_us"


class DecisionMeter:
    """Records when a node first calls `learned`. The warm-up counts, because a single-decree
    protocol decides only once.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._first_us: int | None = None
        cluster.trace.observe(LearnEvent, self._on_learn)

    def row(self) -> Row:
        return {DECIDED: float(self._first_us is not None), FIRST_DECISION: self._first_us}

    def _on_learn(self, event: LearnEvent) -> None:
        if self._first_us is None:
            self._first_us = event.time_us
