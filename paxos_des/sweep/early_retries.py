"""Keeps a protocol from being blamed for retries that the user never asked for.

A sweep's clients retry early while they look for a server, which breaks a protocol that doesn't
deduplicate requests. Such a run is repeated without early retries, and that run fills its row.
But any rare bug may vanish in a different run, so a violation stands if it can have another cause.
"""

from collections.abc import Mapping
from math import inf
from typing import Any

from paxos_des.checks.voting import VOTING_CHECKS
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.workload import retries_early
from paxos_des.names import NodeId
from paxos_des.node.runtime.client import RETRY_TIMER, Client, PendingRequest
from paxos_des.node.runtime.messages import Request
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import (
    CONTINUES,
    STOPS,
    DropEvent,
    NemesisEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
)

EARLY_RETRY_VIOLATION = "early_retry_violation"
_NEVER_EXCUSED = ("agreement", "stable-history", *VOTING_CHECKS)
"""These checks must hold even if a request is executed twice."""


class EarlyRetries:
    """Notes whether the sweep's early retries are all that has disturbed a run."""

    def __init__(self, cluster: Cluster) -> None:
        scenario, trace = cluster.scenario, cluster.trace
        duplicates = any((scenario.duplicate, *(rule.duplicate for rule in scenario.links)))
        self._first_retry_us = inf
        self._other_cause_us = 0 if duplicates else inf
        self._clients = {name: cluster.machines[name] for name in scenario.client_names}
        if has_unasked_retries(scenario):
            trace.observe(Request, self._on_request)
            trace.observe(TimerEvent, self._on_timer)
            trace.observe(DropEvent, self._on_drop)
            for kind in (*STOPS, *CONTINUES, NemesisEvent):
                trace.observe(kind, self._on_fault)

    def may_explain(self, check: str, time_us: int) -> bool:
        """Return whether a violation at this time may be put down to early retries."""
        is_only_cause = self._first_retry_us <= time_us < self._other_cause_us
        return is_only_cause and check not in _NEVER_EXCUSED

    def _pending(self, name: NodeId) -> Mapping[int, PendingRequest]:
        node = self._clients[name].node if name in self._clients else None
        return node.asking if isinstance(node, Client) else {}

    def _on_request(self, entry: SendEvent) -> None:
        pending = self._pending(entry.node)
        if pending and (request := pending.get(entry.message.command.sequence)) and request.retries:
            self._first_retry_us = min(self._first_retry_us, entry.time_us)

    def _on_timer(self, entry: TimerEvent) -> None:
        pending = self._pending(entry.node).values()
        if pending and entry.timer == RETRY_TIMER and any(request.was_idle for request in pending):
            self._on_fault(entry)

    def _on_drop(self, entry: DropEvent) -> None:
        if entry.reason == "loss":
            self._on_fault(entry)

    def _on_fault(self, entry: TraceEvent) -> None:
        is_down_from_start = isinstance(entry, STOPS) and not entry.time_us
        if not is_down_from_start:
            self._other_cause_us = min(self._other_cause_us, entry.time_us)


def has_unasked_retries(scenario: Scenario) -> bool:
    """Return whether clients retry early because of a routing that the user did not choose."""
    return retries_early(scenario) and "client_routing" not in scenario.given_keys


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
