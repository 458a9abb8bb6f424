"""What the tests of the simulator share: a network, and a machine, that record what arrives."""

from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec

from paxos_des.node import Node
from paxos_des.report.timeline import with_deliveries
from paxos_des.sim.choices import ChoiceSource, RecordChoices
from paxos_des.sim.delays import Constant
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.events import DeliverEvent, SendEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import LinkConfig, Network, NetworkPlan
from paxos_des.sim.pump import AdversarialPump
from paxos_des.sim.trace import Recording, Trace

A_TO_B = ("a", "b")
A_TO_C = ("a", "c")


class Note(msgspec.Struct, frozen=True, tag_field="type", tag=True):
    """A message of no protocol."""

    number: int


class Arrival(NamedTuple):
    """What arrived, where and when."""

    at_us: int
    target: str
    number: int


class Post:
    """A network from node a to nodes b and c, and what arrived there."""

    def __init__(
        self,
        model: LinkConfig,
        *,
        seed: int | None = 1,
        remember: RecordChoices = "nothing",
        recording: Recording = "trace",
    ) -> None:
        self.env = DeterministicEnvironment()
        self.trace = Trace(recording)
        self.choices = ChoiceSource(seed, remember=remember)
        self.network = Network(
            self.env,
            self.trace,
            self.choices,
            NetworkPlan([(*A_TO_B, model), (*A_TO_C, model)]),
        )
        self.sent_at_us: dict[tuple[str, int], int] = {}
        self.arrivals: list[Arrival] = []
        self.network.connect({name: Inbox(self, name) for name in ("b", "c")})

    def send(self, numbers: range, *, target: str = "b") -> None:
        """Send notes of these numbers, all now."""
        for number in numbers:
            self.sent_at_us[target, number] = self.env.now
            self.network.send("a", (target,), Note(number))

    def deliver(self) -> list[Arrival]:
        """Let all that is on its way arrive; return what has arrived up to now."""
        self.env.run()
        return self.arrivals

    def delays_us(self) -> list[int]:
        """Return how long each arrival took."""
        return [
            arrival.at_us - self.sent_at_us[arrival.target, arrival.number]
            for arrival in self.arrivals
        ]

    def events(self, name: str) -> list[dict[str, Any]]:
        """Return the events of this name, as whoever reads the trace sees them."""
        decode = msgspec.json.Decoder(dict[str, Any]).decode
        end = {"event": "end", "time_us": self.env.now, "node": ""}
        events = with_deliveries([*map(decode, self.trace.lines()), end])
        return [dict(event) for event in events if event["event"] == name]

    def traced_arrivals(self) -> list[Arrival]:
        """Return what arrived according to the trace."""
        return [
            Arrival(event["time_us"], event["node"], event["message"]["number"])
            for event in self.events("deliver")
        ]

    def drops(self) -> list[tuple[str, str, int]]:
        """Return which messages were lost: why, to whom and which note."""
        return [
            (event["reason"], event["node"], event["message"]["number"])
            for event in self.events("drop")
        ]


class Inbox:
    """The end of a link: records what arrives, and adds to the trace what arrives late."""

    def __init__(self, post: Post, name: str) -> None:
        self._post = post
        self._name = name

    def receive(self, envelope: SendEvent) -> None:
        post = self._post
        post.arrivals.append(Arrival(post.env.now, self._name, envelope.message.number))

    def receive_late(self, envelope: SendEvent) -> None:
        post = self._post
        post.trace.add(DeliverEvent, post.env.now, self._name, envelope.index)
        self.receive(envelope)


def faulty_links(network: Network) -> set[tuple[str, str]]:
    """Return the links that have a fault."""
    return {place for place, link in network.links.items() if link.faults is not None}


class RecordingNode(Node):
    """Adds what it handles, and when, to a list: the number of a message, or a timer."""

    def __init__(self, env: DeterministicEnvironment, handled: list[tuple[object, int]]) -> None:
        self._env = env
        self.handled = handled

    def on_message(self, _: str, message: Note) -> None:
        self.handled.append((message.number, self._env.now))

    def on_timer(self, timer: object) -> None:
        self.handled.append((timer, self._env.now))


def machine_b(
    create: Callable[[], Node],
    env: DeterministicEnvironment,
    trace: Trace,
    choices: ChoiceSource,
    pump: Callable[[Machine], AdversarialPump] | None = None,
) -> Machine:
    """Return a machine that is called b. It has links from a, and to a and c, which take 5 µs."""
    links = [(*ends, LinkConfig(Constant(5))) for ends in (A_TO_B, ("b", "a"), ("b", "c"))]
    network = Network(env, trace, choices, NetworkPlan(links))
    machine = Machine(
        "b",
        create,
        network,
        on_change=lambda _: None,
        pump=pump,
    )
    network.connect({"a": Nobody(), "b": machine, "c": Nobody()})
    return machine


class Nobody:
    """The end of a link where nothing is handled."""

    def receive(self, envelope: SendEvent) -> None: ...

    def receive_late(self, envelope: SendEvent) -> None: ...


def sent_note(number: int) -> SendEvent:
    """Return the event in which node a sent a note of this number to node b."""
    return SendEvent(number, 2_041, "a", ("b",), Note(number), [5])
