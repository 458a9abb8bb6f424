"""The steps of a run, and their form in a failure file."""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.overrides import check_choice
from paxos_des.errors import describe_input
from paxos_des.names import NodeId
from paxos_des.node.runtime.timers import Timer
from paxos_des.node.values.encoding import message_fields, to_json
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ANSWER_MAX
from paxos_des.sim.describe import describe_fault, format_duration
from paxos_des.sim.events import LearnEvent, SendEvent
from paxos_des.sim.trace import Trace
from paxos_des.support.file_formats import BYTES_MAX
from paxos_des.support.files import reject_file

STEPS_MAX = 2_000
"""A longer run gets no order: following it would take seconds, and it is hardly shrunk."""

_Time = Annotated[int, Meta(ge=0, le=ANSWER_MAX)]


class Output(msgspec.Struct, array_like=True, frozen=True):
    """A message that a step sends, or a value that it learns."""

    verb: Literal["sends", "learns"]
    name: str  # the type of the message, or the slot
    content: int | None  # a hash; None if it depends on the time


class SavedStep(msgspec.Struct, array_like=True, eq=False):
    """A node gets a message, its timer fires, or a fault begins or ends.

    Losses and delays are not steps: a message that no step lists is not delivered.
    """

    kind: Literal["message", "timer", "fault", "end"]
    at_us: _Time  # in the saved run
    node: NodeId  # empty for a fault that affects links or several nodes
    name: str  # the type of the message, the name of the timer, or the fault as JSON
    peer: str = ""  # the sender of a message, or the number that links a fault to its end
    sent_us: _Time = 0
    fields: dict[str, int] = {}  # a hash of each field of the message
    is_writing: bool = False  # an fsync of the node is under way
    is_repeated: bool = False  # a duplicate of the message arrives later
    outputs: list[Output] = []

    @property
    def is_of_fault(self) -> bool:
        return self.kind in ("fault", "end")

    @property
    def fault(self) -> Fault:
        return Fault.from_text(self.name, "order")

    def __str__(self) -> str:
        if self.kind == "message":
            what = f"{self.node} gets {self.name} from {self.peer}"
        elif self.kind == "timer":
            what = f"the timer {self.name} fires at {self.node}"
        else:
            verb = "ends" if self.kind == "end" else "begins"
            what = f'the fault "{describe_fault(self.fault.to_dict())}" {verb}'
        return f"at {format_duration(self.at_us)}, {what}"


class StepOrder(msgspec.Struct):
    """All steps of a failing run, in order."""

    steps: Annotated[list[SavedStep], Meta(min_length=1, max_length=STEPS_MAX)]
    types: list[str]  # of all messages that were sent, so any other type has been added since
    watchdogs: list[str]  # the timers that were stopped or set again before they fired


def field_hashes(message: object) -> dict[str, int]:
    return {name: _hash(to_json(part)) for name, part in message_fields(message).items()}


def _hash(content: object) -> int:
    """Sixteen bits are enough to tell the few messages on one link apart."""
    return zlib.crc32(msgspec.json.encode(content)) & 0xFFFF


def timer_label(timer: Timer) -> str:
    return timer.name if timer.slot is None else f"{timer.name} {timer.slot}"


def watch_outputs(trace: Trace, note: Callable[[NodeId, Output], object]) -> None:
    """Call a function with each output of a run, and its node."""

    def on_send(event: SendEvent) -> None:
        content = _hash(field_hashes(event.message))
        note(event.node, Output("sends", type(event.message).__name__, content))

    def on_learn(event: LearnEvent) -> None:
        note(event.node, Output("learns", f"slot {event.slot}", _hash(to_json(event.value))))

    trace.send_observers.append(on_send)
    trace.observe(LearnEvent, on_learn)


def pack_order(order: StepOrder) -> str:
    return b64encode(zlib.compress(msgspec.json.encode(order))).decode()


def unpack_order(text: str, scenario: Scenario, where: str) -> StepOrder:
    """Read the result of `pack_order`. Its nodes and faults must fit the scenario."""
    try:
        expander = zlib.decompressobj()
        content = expander.decompress(b64decode(text), BYTES_MAX)
        order = msgspec.json.decode(content if expander.eof else b"", type=StepOrder)
    except zlib.error, ValueError, RecursionError:
        reject_file(where, "expected a compressed order of steps, got damaged text")
    known = set(scenario.node_names)
    for number, step in enumerate(order.steps, 1):
        here, names = f"{where}, step {number}", [step.node]
        if step.is_of_fault:
            check_choice(injection(number, step.name), scenario, here)
            names = names if step.node else []
        elif step.kind == "message":
            names.append(step.peer)
        for name in names:
            if name not in known:
                reject_file(here, f"unknown node {describe_input(name)}")
    return order
