"""The clients of a scenario: what each of them requests, from which leader, and when."""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from functools import partial
from itertools import accumulate

from paxos_des.names import NodeId, index_of
from paxos_des.node import Node
from paxos_des.runtime.client import Client, ClientConfig, Workload
from paxos_des.runtime.commands import Operation
from paxos_des.scenario.rules import OperationMix
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ChoiceSource, canonical_json, stream_id


def client_of(
    scenario: Scenario,
    settings: object,  # noqa: ARG001 - released callers pass those of the roles
    name: NodeId,
    chooser: ChoiceSource,
    habits: ClientConfig,
) -> Node:
    """Return the client of this name: the protocol's own, or else the usual one."""
    return scenario.definition.make_client(scenario, name, chooser) or Client(
        name, scenario.names_asked, workload_of(scenario, name, chooser), habits
    )


def workload_of(scenario: Scenario, name: NodeId, chooser: ChoiceSource) -> Workload:
    return Workload(
        count_of(scenario, name),
        operation_of(scenario, name, chooser),
        first_leader_of(scenario, name),
    )


def client_config(scenario: Scenario, settings: object = None) -> ClientConfig:  # noqa: ARG001 - as above
    """Return how the clients of a scenario send their requests.

    They keep to a window of sequence numbers only if replicas rely on it, because that changes when
    requests are sent.
    """
    return ClientConfig(
        max_in_flight=None if scenario.max_in_flight == "all" else scenario.max_in_flight,
        request_timeout_us=scenario.request_timeout_us,
        request_timeout_max_us=scenario.request_timeout_max_us,
        retry_jitter=scenario.retry_jitter,
        arrivals=scenario.arrivals,
        think_min_us=scenario.think_min_us,
        think_max_us=scenario.think_max_us,
        interarrival_min_us=scenario.interarrival_min_us,
        interarrival_max_us=scenario.interarrival_max_us,
        is_windowed=scenario.state_machine != "none",
        is_durable=scenario.has_disks,
        asks_any=scenario.definition.client_habits.asks_any,
    )


def count_of(scenario: Scenario, client: NodeId) -> int:
    """Return the number of a client's requests: the clients take turns."""
    return len(range(index_of(client), scenario.requests, scenario.clients))


def operation_of(
    scenario: Scenario, client: NodeId, chooser: ChoiceSource
) -> Callable[[int], Operation]:
    """Return a function that returns a client's operation by its sequence number."""
    if scenario.operations != OperationMix():
        return OperationGenerator(scenario, client, chooser).operation_of
    if operations := [one for kind in scenario.definition.classes for one in kind.operations]:
        return partial(_own_operation, operations, client, chooser)
    index, clients = index_of(client), scenario.clients
    write = {"register": ("write",), "list": ("append",)}.get(scenario.state_machine, ("put", "x"))
    return lambda sequence: (*write, index + sequence * clients)


def _own_operation(
    operations: Sequence[Operation], client: NodeId, chooser: ChoiceSource, sequence: int
) -> Operation:
    """Choose an operation of one's own protocol. One that it names twice is twice as likely."""
    texts = tuple(map(canonical_json, operations))
    found = _choose(chooser, client, sequence, texts, lambda bits: texts[bits * len(texts) >> 64])
    return operations[texts.index(found)]


def _choose(
    chooser: ChoiceSource,
    client: NodeId,
    sequence: int,
    possible: Sequence[str],
    pick: Callable[[int], str],
) -> str:
    """Choose an operation, by 64 random bits; the default is the first of the possible ones."""
    place, drawn = (client,), possible[0]
    if chooser.operations is not None:
        stream = stream_id("operation", place)
        drawn = pick(chooser.operations.bits(stream, chooser.count(stream)))
    name = chooser.name_next(place, {"sequence": sequence})
    return str(chooser.answer("operation", place, name, drawn, possible[0], among=possible))


class OperationGenerator:
    """Chooses the operations of one client by their weights, and their keys.

    Each written value is unique, so that stale reads are found: it consists of the client's index
    and the sequence number. A `cas` compares with the last value that the client wrote there.
    """

    def __init__(self, scenario: Scenario, client: NodeId, chooser: ChoiceSource) -> None:
        self._client = client
        self._index = index_of(client)
        self._chooser = chooser
        weights = scenario.operations.weights
        self._names = tuple(name for name, _ in weights)
        self._ends = tuple(accumulate(weight for _, weight in weights))
        has_keys = scenario.state_machine == "kv"
        keys = tuple(f" k{number}" for number in range(scenario.key_count)) if has_keys else ()
        self._endings = keys or ("",)
        self.possible = tuple(name + ending for name in self._names for ending in self._endings)
        self._written: dict[str, Operation] = {}

    def operation_of(self, sequence: int) -> Operation:
        name, *key = self._draw(sequence).split()
        place = "".join(key)
        if name in ("get", "read"):
            return (name, *key)
        if name == "delete":
            self._written.pop(place, None)
            return (name, *key)
        value = f"{self._index}:{sequence}"
        old = self._written.get(place)
        self._written[place] = value
        return (name, *key, old, value) if name == "cas" else (name, *key, value)

    def _draw(self, sequence: int) -> str:
        """Choose an operation, and a key if there are any: "get k1"."""
        if len(self.possible) == 1:
            return self.possible[0]
        return _choose(self._chooser, self._client, sequence, self.possible, self._pick)

    def _pick(self, bits: int) -> str:
        keys = len(self._endings)
        place, key = divmod(bits * self._ends[-1] * keys >> 64, keys)
        return self._names[bisect_right(self._ends, place)] + self._endings[key]


def first_leader_of(scenario: Scenario, client: NodeId) -> Callable[[int], NodeId]:
    """Return a function that returns, by sequence number, whom a client asks first."""
    leaders = scenario.names_asked
    if scenario.definition.client_habits.asks_any and scenario.first_contact in (
        "highest",
        "spread",
    ):
        index = index_of(client)
        return lambda sequence: leaders[(index + sequence) % len(leaders)]
    match scenario.first_contact:
        case "highest":
            return lambda _: leaders[-1]
        case "spread":
            return lambda sequence: leaders[sequence % len(leaders)]
        case "own":
            own = leaders[index_of(client) % len(leaders)]
            return lambda _: own
        case name:
            return lambda _: name
