"""The effects that roles return, and what a node does for each."""
# ruff: noqa: D101 - `carry_out` says what each effect is

from typing import Any

from msgspec import Struct, to_builtins
from msgspec.structs import astuple

from paxos_des.node import Node
from paxos_des.node.runtime import events
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.sim.events import RecoverEvent


class OwnRecord(Struct, frozen=True, tag_field="type", tag=True, omit_defaults=True):
    """Something that a role persists."""


class Forgotten(OwnRecord, frozen=True):
    below: int


class Effect(Struct, frozen=True):
    """Something that a role wants to be done."""


class Send(Effect, frozen=True):
    target: str
    message: Any


class Broadcast(Effect, frozen=True):
    targets: tuple[str, ...]
    message: Any


class Persist(Effect, frozen=True):
    record: Any


class Compact(Effect, frozen=True):
    records: tuple[Any, ...]


class SetTimer(Effect, frozen=True):
    timer: Any
    delay_us_min: int
    delay_us_max: int
    clock: str = "own"


class CancelTimer(Effect, frozen=True):
    timer: Any


class Adopted(Effect, frozen=True):
    ballot: Any
    promises: tuple[str, ...]
    slot: int | None = None
    from_slot: int | None = None


class Learned(Effect, frozen=True):
    slot: int
    value: Any
    ballot: Any
    votes: tuple[str, ...]


class Told(Effect, frozen=True):
    slot: int
    value: Any
    source: str


class Applied(Effect, frozen=True):
    slot: int
    value: Any
    result: Any = None
    repeated: bool = False


class Snapshotted(Effect, frozen=True):
    slot: int
    chain: str


class Installed(Effect, frozen=True):
    slot: int
    chain: str
    source: str


class Forgot(Effect, frozen=True):
    below: int


class Recovered(Effect, frozen=True):
    promised: tuple[Any, ...]
    votes: tuple[Any, ...]


class Believe(Effect, frozen=True):
    primary: str


class Invoked(Effect, frozen=True):
    command: Any


class Completed(Effect, frozen=True):
    command: Any
    outcome: str
    slot: int | None = None
    result: Any = None


class Noted(Effect, frozen=True):
    what: Any


_EVENTS: dict[type, type] = {
    Adopted: Phase1CompleteEvent,
    Learned: events.LearnEvent,
    Applied: events.ApplyEvent,
    Snapshotted: events.SnapshotEvent,
    Installed: events.InstallEvent,
    Forgot: events.TruncateEvent,
    Believe: events.PrimaryEvent,
    Invoked: events.InvokeEvent,
    Completed: events.CompleteEvent,
}
"""Effects that have the fields of a trace event."""


def carry_out(effect: Effect, node: Node) -> None:
    match effect:
        case Send(to, message) | Broadcast(to, message):
            node.send(to, message)
        case Persist(record):
            records = node.storage.map("records")
            records[len(records)] = record
        case Compact(kept):
            node.storage["records"] = dict(enumerate(kept))
        case SetTimer(timer, low_us, high_us, clock):
            node.set_timer_us(timer, low_us, high_us, is_steady=clock == "steady")
        case CancelTimer(timer):
            node.cancel_timer(timer)
        case Noted(what):
            node.emit(what)
        case Told(slot, value, source):
            node.trace(events.LearnEvent, slot, value, None, (), source)
        case Recovered(promised, votes):
            tables = tuple(to_builtins(one) | {"ballot": one.ballot} for one in promised)
            node.trace(RecoverEvent, tables, votes)
        case _:
            waits = isinstance(effect, Snapshotted | Forgot | Invoked)
            node.trace(_EVENTS[type(effect)], *astuple(effect), waits=waits)
