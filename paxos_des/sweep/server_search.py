"""Finds when and where the clients of a custom protocol can start, before a run is measured.

A request to a node that is down, silent or still without a leader is lost until `request_timeout`,
which is longer than most runs of a sweep. Retrying it sooner would break a protocol that doesn't
deduplicate, and sending further requests instead would break one that relies on `max_in_flight` or
on consecutive numbers. So the measured run does neither.

Instead, the start of the run is first simulated without checks or workload. In rounds, a new
*probe* goes to every node. The earliest probe that gets a response becomes a client's entry in
`connections`. The measured run is an ordinary run of the scenario with those entries, and it alone
has a verdict. A client without an entry starts at once, and tries the nodes in turn.

The measured run has no probes, so they must not load the cluster. One client probes for all that
are in the same position, and its messages use no processor time or bandwidth.

A protocol that relies on consecutive numbers may answer no probe although enough nodes are up. Then
a second unchecked start uses early retries, until a request succeeds at its first attempt.
"""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from paxos_des.checks.check import NoErrors
from paxos_des.cluster.cluster import Cluster, once_per_scenario, prepare
from paxos_des.cluster.guard.dropped_calls import watching_calls
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run
from paxos_des.cluster.workload import ANY_CONTACT, could_retry_early, retries_early
from paxos_des.errors import InputError, raise_if_from_outside
from paxos_des.names import NodeId
from paxos_des.node.runtime.client import ScriptedRequest
from paxos_des.node.runtime.commands import Command, Operation
from paxos_des.node.runtime.connecting_client import PERIOD_MIN_US, ROUND_TRIPS
from paxos_des.node.runtime.messages import Reply, Request
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.scenario.rules import Connection
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import CompleteEvent, SendEvent
from paxos_des.sim.network import Link
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.quorum_time import QuorumTime
from paxos_des.sweep.service import RequestId, Window, is_read, request_id

FOUND_CONNECTIONS = "found_connections"
ROUND_MIN_US, ROUND_MAX_US = 20_000, 100_000
ROUND_GROWTH = 0.15
"""Within those limits, a round lasts this share of the time so far: a dead cluster is cheap."""
SCENARIOS_KEPT = 8
OPERATIONS_SEEN = 100
"""A client looks for a read and a write among so many of its requests."""


def with_connections(
    scenario: Scenario, seed: int, extend: Callable[[Cluster], object] | None
) -> Scenario:
    """Return the scenario with which a sweep measures a seed."""
    is_wanted = scenario.early_retries == "off" and could_retry_early(scenario)
    has_responses = scenario.requests and scenario.definition.client_habits.gets_answers
    if scenario.connections or not (is_wanted and has_responses):
        return scenario
    search = _simulated(_ProbeSearch, scenario, seed, extend)
    if search is not None and not search.connections() and search.has_quorum:
        search = _simulated(_RetrySearch, scenario.derive(early_retries="on"), seed, extend)
    found = () if search is None else search.connections()
    if not found:
        return scenario
    known = _connected_scenarios(scenario)
    if found not in known and len(known) < SCENARIOS_KEPT:
        known[found] = scenario.derive(connections=found)
    return known.get(found) or scenario.derive(connections=found)


@once_per_scenario
def _connected_scenarios(_: Scenario) -> dict[tuple[Connection, ...], Scenario]:
    """Return a cache. Most seeds find the same connections, and a new scenario is slow to start."""
    return {}


def _simulated(
    kind: type["_Search"], scenario: Scenario, seed: int, extend: Callable[[Cluster], object] | None
) -> "_Search | None":
    searches = []

    def observe(cluster: Cluster, _: object) -> None:
        searches.append(kind(cluster))

    # The measured run reports any error that is not due to the search.
    with suppress(InputError), watching_calls("nothing"), quiet_nodes():
        Run(scenario, seed, (), "nothing", (NoErrors.name,), extend, observe)
    return next(iter(searches), None)


def connections_cell(point: Scenario, measured: Scenario) -> str | None:
    """Return what `scenario_of_row` needs in a row."""
    if measured.connections == point.connections:
        return None
    return json.dumps([connection.to_dict() for connection in measured.connections])


def scenario_of_row(scenario: Scenario, row: Mapping[Any, Any]) -> Scenario:
    """Return the scenario that a row was measured with, given its point's scenario."""
    if isinstance(cell := row.get(FOUND_CONNECTIONS), str):
        return scenario.derive(connections=json.loads(cell))
    return scenario


def with_fixed_timeout(scenario: Scenario) -> Scenario:
    """Return a scenario whose clients wait for `request_timeout`, even if it is the default."""
    if not retries_early(scenario):
        return scenario
    return scenario.derive(request_timeout_max_us=scenario.request_timeout_us)


class _Probe(NamedTuple):
    """Probes sort by preference. Reads come last, since a node may serve them without a leader."""

    is_read: bool
    sent_us: int
    rank: int  # of the node, in the client's own order
    node: NodeId


class _Prober:
    """Stops a client's workload, and collects the probes that were answered on its behalf."""

    def __init__(self, client: StickyClient, *, has_contact: bool) -> None:
        self.client = client
        self.is_done = False
        self.nodes = client.nodes_in_order()
        self.operations = _operations_of(client)
        self.links: list[Link] = []  # to and from the nodes
        self._contact = self.nodes[0] if has_contact else None
        self._responders: dict[_Probe, NodeId | None] = {}
        self._detours: set[_Probe] = set()
        client.count = client.arrived = 0
        client.config = replace(client.config, max_in_flight=None, think_min_us=0, think_max_us=0)
        client.follow({})

    @property
    def position(self) -> object:
        """Equal for clients that can now expect the same responses."""
        links = [(link.kind, link.faults) for link in self.links]
        return self._contact, self.operations.keys(), links

    def note_answer(self, sent: "_SentProbe") -> None:
        probe = _Probe(sent.is_read, sent.sent_us, self.nodes.index(sent.node), sent.node)
        self._responders[probe] = sent.responder
        if sent.responder != sent.asked and sent.node != self._contact:
            self._detours.add(probe)

    @property
    def best(self) -> _Probe | None:
        """The earliest answered probe, preferably to the user's `first_contact`. If its node has
        forwarded it, one that saves that hop.
        """
        first = min(self._responders, default=None)
        if first is None:
            return None
        alike = sorted(probe for probe in self._responders if probe.is_read == first.is_read)
        better = [probe for probe in alike if probe.node == self._contact]
        if first in self._detours:
            responder = self._responders[first]
            better += [one for one in alike if one.node == responder == self._responders[one]]
        return next(iter(better), first)

    @property
    def has_server(self) -> bool:
        """Whether a write was answered, or a read if the workload has no writes."""
        return any(probe.is_read == min(self.operations) for probe in self._responders)

    @property
    def has_ideal_server(self) -> bool:
        """Whether no further response could give a better probe."""
        ideal = _Probe(min(self.operations), 0, 0, self.nodes[0])
        return ideal in self._responders and ideal not in self._detours


def _operations_of(client: StickyClient) -> dict[bool, Operation]:
    """Return a client's first write and first read, by whether they read."""
    found: dict[bool, Operation] = {}
    try:
        for sequence in range(min(client.count, OPERATIONS_SEEN)):
            operation = client.operation_of(sequence)
            found.setdefault(is_read(Command(client.name, sequence, operation)), operation)
            if found.keys() == {False, True}:
                break
    except Exception as error:  # noqa: BLE001 - it is a violation if the measured run gets so far
        raise_if_from_outside(error)
    return found


@dataclass
class _SentProbe:
    """A probe on its way, and the clients for which it counts."""

    probers: list[_Prober]
    is_read: bool
    sent_us: int
    node: NodeId
    asked: NodeId | None = None  # after any redirect
    responder: NodeId | None = None


class _Search(ABC):
    """Observes the start of a run, at most until clients would have retried anyway."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._env = cluster, cluster.env
        self._quorum = QuorumTime(cluster, Nodes(cluster), Window())
        self._clients: dict[NodeId, StickyClient] = {}
        for name in cluster.scenario.client_names:
            client = cluster.machines[name].node
            if isinstance(client, StickyClient) and client.count:
                self._clients[name] = client
        self._round_trip_us = prepare(cluster.scenario).client_config.round_trip_us
        self._env.call_at(2 * cluster.scenario.request_timeout_us - 1, self._stop, None)

    @property
    def has_quorum(self) -> bool:
        return self._quorum.can_answer

    def connections(self) -> tuple[Connection, ...]:
        found = []
        for name in self._clients:
            if (probe := self._best_probe(name)) is not None:
                # The probe may have only just found the node ready, and requests may be faster.
                at_us = probe.sent_us + self._round_trip_us if probe.sent_us else 0
                found.append(Connection(name, probe.node, at_us))
        return tuple(found)

    @abstractmethod
    def _best_probe(self, client: NodeId) -> _Probe | None: ...

    def _stop(self, _: None) -> None:
        self._env.stop()


class _RetrySearch(_Search):
    """Takes each request of the workload as a probe, unless the client retries it."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._probes: dict[RequestId, _Probe] = {}
        self._best: dict[NodeId, _Probe] = {}
        cluster.trace.observe(Request, self._on_request)
        cluster.trace.observe(CompleteEvent, self._on_complete)

    def _best_probe(self, client: NodeId) -> _Probe | None:
        return self._best.get(client)

    def _on_request(self, entry: SendEvent) -> None:
        if entry.node not in self._clients:
            return
        _, sequence = name = request_id(entry.message.command)
        pending = self._clients[entry.node].asking.get(sequence)
        if pending is None or pending.retries:
            self._probes.pop(name, None)
        else:
            probe = _Probe(False, entry.time_us if sequence else 0, 0, entry.to[0])  # noqa: FBT003
            self._probes.setdefault(name, probe)

    def _on_complete(self, entry: CompleteEvent) -> None:
        if probe := self._probes.get(request_id(entry.command)):
            self._best.setdefault(entry.node, probe)
        if len(self._best) == len(self._clients):
            self._env.stop()


class _ProbeSearch(_Search):
    """Drives the probers of a cluster, and ends the run when they are done."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._probers: dict[NodeId, _Prober] = {}
        self._sent: dict[RequestId, _SentProbe] = {}
        cluster.trace.observe(Request, self._on_request)
        cluster.trace.observe(Reply, self._on_reply)
        cluster.trace.observe(CompleteEvent, self._on_complete)
        has_contact = cluster.scenario.first_contact not in ANY_CONTACT
        for name, client in self._clients.items():
            self._probers[name] = _Prober(client, has_contact=has_contact)
        self._env.call_at(0, self._start, None)

    def _best_probe(self, client: NodeId) -> _Probe | None:
        return self._probers[client].best

    def _start(self, _: None) -> None:
        network, clients = self._cluster.network, frozenset(self._probers)
        machines = self._cluster.machines
        for name, machine in machines.items():
            machine.backlog.free_senders = frozenset(machines) if name in clients else clients
        for source, targets in network.plan.links.items():
            for target in targets:
                if (source in clients) != (target in clients):
                    link = network.link(source, target)
                    link.wire = link.occupy_sender = None
                    self._probers[source if source in clients else target].links.append(link)
        self._send_round(None)

    def _groups(self) -> list[list[_Prober]]:
        """Return the clients that are still searching, grouped by position."""
        positions: list[object] = []
        groups: dict[int, list[_Prober]] = {}
        for name, prober in self._probers.items():
            machine = self._cluster.machines[name]
            if machine.node is not prober.client:  # it has crashed, and will not wait again
                prober.is_done = True
            elif not (prober.is_done or machine.is_idle):
                if (position := prober.position) not in positions:
                    positions.append(position)
                groups.setdefault(positions.index(position), []).append(prober)
        return list(groups.values())

    def _send_round(self, _: None) -> None:
        now_us = self._env.now
        for group in self._groups():
            client = group[0].client
            for reads, operation in sorted(group[0].operations.items()):
                for node in group[0].nodes:
                    self._sent[client.name, client.asked] = _SentProbe(group, reads, now_us, node)
                    self._cluster.stop_condition.await_request()
                    client.submit_scripted(ScriptedRequest((operation,), node))
        self._stop_if_done()
        gap_us = max(
            ROUND_MIN_US, self._round_trip_us, min(int(ROUND_GROWTH * now_us), ROUND_MAX_US)
        )
        self._env.call_at(now_us + gap_us, self._send_round, None)

    def _on_request(self, entry: SendEvent) -> None:
        if sent := self._sent.get(request_id(entry.message.command)):
            sent.asked = entry.to[0]

    def _on_reply(self, entry: SendEvent) -> None:
        if sent := self._sent.get((entry.to[0], entry.message.sequence)):
            sent.responder = sent.responder or entry.node

    def _on_complete(self, entry: CompleteEvent) -> None:
        sent = self._sent.get(request_id(entry.command))  # a script may add other requests
        if sent and self._cluster.machines[entry.node].node is sent.probers[0].client:
            for prober in sent.probers:
                self._note_answer(prober, sent)

    def _note_answer(self, prober: _Prober, sent: _SentProbe) -> None:
        had_server, now_us = prober.has_server, self._env.now
        prober.note_answer(sent)
        if prober.has_ideal_server:
            self._finish(prober)
        elif prober.has_server and not had_server:  # a better probe may just be slower
            grace_us = max(PERIOD_MIN_US, ROUND_TRIPS * self._round_trip_us, now_us // 2)
            self._env.call_at(now_us + grace_us, self._finish, prober)

    def _finish(self, prober: _Prober) -> None:
        prober.is_done = True
        self._stop_if_done()

    def _stop_if_done(self) -> None:
        if all(prober.is_done for prober in self._probers.values()):
            self._env.stop()
