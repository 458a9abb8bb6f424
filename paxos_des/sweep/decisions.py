"""Measures whether and when a protocol without clients decides."""

from collections.abc import Sequence

from paxos_des.cluster.cluster import Cluster
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.profile import decides_without_faults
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


def deciding_protocols(
    scenarios: Sequence[Scenario], decided: Sequence[Sequence[float | None]]
) -> set[str]:
    """Return the protocols that decide at some point of a sweep, or else when nothing fails."""
    found, undecided = set(), dict[str, Scenario]()
    for scenario, column in zip(scenarios, decided, strict=True):
        if any(column):
            found.add(scenario.protocol)
        elif 0 in column:
            undecided.setdefault(scenario.protocol, scenario)
    for protocol, scenario in undecided.items():
        if protocol not in found and decides_without_faults(scenario):
            found.add(protocol)
    return found
