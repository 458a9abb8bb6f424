"""The kinds of event that a simulation can list and step through, and that a scheduler can order.

The queue holds plain calls. A method that is scheduled for a message, a timer or an fsync declares
that with `event_of_kind`. All other calls, such as those of faults, happen when they are due.
"""

from collections.abc import Callable
from typing import Any, Literal, NamedTuple, TypeVar

from paxos_des.names import NodeId

EventKind = Literal["deliver", "timer", "fsync", "crash", "restart"]
Subject = tuple[NodeId, NodeId, Any]
"""The node, the peer and the content of an event."""
Method = TypeVar("Method", bound=Callable[..., object])


class EnabledEvent(NamedTuple):
    """An event that can happen. Under a scheduler, `number` rises in the order in which events
    became enabled.
    """

    number: int
    kind: EventKind
    node: NodeId
    peer: NodeId  # the sender of a message; else empty
    content: Any  # the message, the timer, or what the fsync writes; None for crashes and restarts
    parent: int  # the number of the event that caused it; -1 at the start, or without a scheduler


def event_of_kind(
    kind: EventKind, subject: Callable[[Any, Any], Subject | None]
) -> Callable[[Method], Method]:
    """Declare that a scheduled call of a method is an event. `subject` gets the method's two
    arguments, and returns None if the call is out of date.
    """

    def declare(method: Method) -> Method:
        vars(method)["declared_event"] = kind, subject
        return method

    return declare


def event_of_call(call: tuple[int, int, Any, Any], parent: int = -1) -> EnabledEvent | None:
    """Return the event that a call of the queue is, if it is one."""
    _, order, method, argument = call
    declared = getattr(method, "declared_event", None)
    if declared is None:
        return None
    kind, subject = declared
    found = subject(method.__self__, argument)
    if found is None:
        return None
    node, peer, content = found
    return tuple.__new__(EnabledEvent, (order, kind, node, peer, content, parent))  # twice as fast
