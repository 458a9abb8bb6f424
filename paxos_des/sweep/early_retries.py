"""Keeps a protocol from being blamed for retries that the user never asked for.

A sweep's clients retry early while they look for a server, which breaks a protocol that doesn't
deduplicate requests. Such a run is repeated without early retries, and that run fills its row.
"""

from collections.abc import Mapping
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.workload import retries_early
from paxos_des.node.runtime.connecting_client import CONNECT_TIMER
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import TimerEvent

EARLY_RETRY_VIOLATION = "early_retry_violation"


class EarlyRetries:
    """Notes whether a client of a run waited long enough to consider an early retry."""

    def __init__(self, cluster: Cluster) -> None:
        self.were_possible = False
        self._clients = frozenset(cluster.scenario.client_names)
        if retries_early(cluster.scenario):
            cluster.trace.observe(TimerEvent, self._on_timer)

    def _on_timer(self, entry: TimerEvent) -> None:
        if entry.node in self._clients and entry.timer == CONNECT_TIMER:
            self.were_possible = True


def without_early_retries(scenario: Scenario) -> Scenario:
    """Return a scenario whose clients retry only after `request_timeout`."""
    if not retries_early(scenario):
        return scenario
    patient = scenario.replace(request_timeout_max_us=scenario.request_timeout_us)
    return patient.with_given_keys(scenario.given_keys)


def scenario_of_row(scenario: Scenario, row: Mapping[Any, Any]) -> Scenario:
    """Return the scenario that a row was measured with, given its point's scenario."""
    was_repeated = isinstance(row.get(EARLY_RETRY_VIOLATION), str)
    return without_early_retries(scenario) if was_repeated else scenario
