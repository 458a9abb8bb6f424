"""Clients that send only the requests that a plot asks for, so that a write and a read of one key
fit into a lease. A failure has these requests in `faults`.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.director import BEGINS_AFTER_US
from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.search.drawing.request_operations import REQUESTS_MAX, OperationPicker
from paxos_des.search.fuzzing.strategies.plots.bare_quorum import BareQuorum
from paxos_des.sim.choices import Random
from paxos_des.sim.events import CompleteEvent


@dataclass(slots=True, eq=False)
class SentRequest:
    """A request that a plot has asked for."""

    node: NodeId  # that its client asks first
    writes: bool
    is_for_hidden: bool
    is_pending: bool = True
    is_answered: bool = False


class ScriptedClients:
    """For a scenario that has no workload but one scripted request."""

    def __init__(
        self, cluster: Cluster, random: Random, quorum: BareQuorum, on_answer: Callable[[], None]
    ) -> None:
        scenario = cluster.scenario
        assert cluster.script is not None, scenario.name
        self.requests: list[Fault] = []  # for the script of a replay
        self._env, self._submit, self._on_answer = cluster.env, cluster.script.on_time, on_answer
        self._random, self._quorum, self._asked = random, quorum, scenario.names_asked
        self._picker = OperationPicker(scenario, random)
        self._clients = scenario.client_names[: scenario.clients]
        self._numbers = Counter(self._clients[:1])
        self._pending = {self._clients[0]: SentRequest("", writes=False, is_for_hidden=False)}
        cluster.trace.observe(CompleteEvent, self._on_complete)

    @property
    def requests_left(self) -> int:
        return REQUESTS_MAX - self._numbers.total()

    @property
    def free(self) -> int:
        """How many requests could be sent now."""
        return min(len(self._clients) - len(self._pending), self.requests_left)

    def ask(self, node: NodeId, *, writes: bool, is_apart: bool = False) -> SentRequest:
        """Send a request to a node or its side, if a client is free. See `OperationPicker.pick`."""
        is_hidden = node in self._quorum.hidden
        if not self.free:
            return SentRequest(node, writes, is_hidden, is_pending=False)
        if node not in self._asked:
            same_side = [one for one in self._asked if (one in self._quorum.hidden) == is_hidden]
            node = self._random.choice(same_side or self._asked)
        free = [client for client in self._clients if client not in self._pending]
        client, at_us = min(free, key=self._numbers.__getitem__), self._env.now + BEGINS_AFTER_US
        number = self._numbers[client]
        operation = self._picker.pick(client, number, writes=writes, is_apart=is_apart)
        self.requests.append(Fault(at_us, "request", (client,), asks=node, operation=operation))
        self._env.call_at(at_us, self._submit, self.requests[-1])
        self._numbers[client] += 1
        self._pending[client] = SentRequest(node, writes, is_hidden)
        return self._pending[client]

    def strays(self, client: NodeId, receiver: NodeId) -> bool:
        """Return whether a write leaves its side. A retry there would excuse a wrong result."""
        request, hidden = self._pending.get(client), self._quorum.hidden
        if request is None or not request.writes:
            return False
        return (request.is_for_hidden and request.node in hidden) != (receiver in hidden)

    def _on_complete(self, event: CompleteEvent) -> None:
        if request := self._pending.pop(event.node, None):
            request.is_pending, request.is_answered = False, event.outcome == "ok"
            if request.is_answered and not request.is_for_hidden:
                self._picker.note(event.command.operation)
        self._on_answer()
