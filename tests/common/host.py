"""A host that records the calls of a node, so that a test can compare them."""

from collections.abc import Callable
from typing import Any, NamedTuple

from paxos_des import node
from paxos_des.node import Node


class Send(NamedTuple):
    to: str | tuple[str, ...]
    message: Any


class Write(NamedTuple):
    """A change of the node's storage. A write of several changes is a tuple of these."""

    item: str
    key: Any
    value: Any
    is_deleted: bool = False


class SetTimer(NamedTuple):
    timer: Any
    low_us: int
    high_us: int
    is_steady: bool = False


class CancelTimer(NamedTuple):
    timer: Any


class Traced(NamedTuple):
    event: str
    fields: tuple[Any, ...] = ()


class Emitted(NamedTuple):
    event: Any


class RecordingHost:
    """Records what a node calls, in order, and does nothing."""

    def __init__(self) -> None:
        self.calls: list[Any] = []

    def send(self, to: str | tuple[str, ...], message: Any) -> None:  # noqa: ANN401
        self.calls.append(Send(to, message))

    def write(self, write: node.Write) -> None:
        changes = tuple(Write(*change) for change in write)
        self.calls.append(changes[0] if len(changes) == 1 else changes)

    def set_timer(self, timer: Any, low_us: int, high_us: int, *, is_steady: bool) -> None:  # noqa: ANN401
        self.calls.append(SetTimer(timer, low_us, high_us, is_steady))

    def cancel_timer(self, timer: Any) -> None:  # noqa: ANN401
        self.calls.append(CancelTimer(timer))

    def emit(self, event: Any) -> None:  # noqa: ANN401
        self.calls.append(Emitted(event))

    def learned(self, index: int, value: Any) -> None:  # noqa: ANN401
        self.calls.append(Traced("learn", (index, value)))

    def believes(self, leader: str | None) -> None:
        self.calls.append(Traced("primary", (leader,)))

    def now_us(self) -> int:
        return 0

    def random_seed(self) -> int:
        return 0

    def trace(self, kind: Any, fields: tuple[Any, ...], *, waits: bool) -> None:  # noqa: ANN401, ARG002
        self.calls.append(Traced(kind.__struct_config__.tag, fields))


def calls_of(handler: Callable[..., object], *arguments: Any) -> list[Any]:  # noqa: ANN401
    """Call a method of a node, or of a part of a leader; return the calls that the node made."""
    part = handler.__self__  # type: ignore[attr-defined] # it is a method
    node = part if isinstance(part, Node) else part.leader
    host = node.host = RecordingHost()
    handler(*arguments)
    return [*host.calls]
