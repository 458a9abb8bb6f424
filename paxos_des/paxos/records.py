"""What acceptors store, and timers."""

from collections.abc import Mapping
from typing import Any, ClassVar, cast

import msgspec

from paxos_des.node import DrawingHost, Node
from paxos_des.node.runtime.timers import Timer as Timer  # noqa: PLC0414
from paxos_des.paxos.types import Ballot, Slot, Value
from paxos_des.sim.delays import Constant, Delay


class Promised(
    msgspec.Struct, frozen=True, gc=False, tag_field="type", tag=True, omit_defaults=True
):
    """An acceptor's stored promise, for one slot or (with `from_slot`) for all of them."""

    IDENTITY: ClassVar = ("ballot",)

    ballot: Ballot
    slot: Slot | None = None
    from_slot: Slot | None = None


class Voted(msgspec.Struct, frozen=True, gc=False, tag_field="type", tag=True):
    """A vote, as an acceptor stores it on disk."""

    IDENTITY: ClassVar = ("ballot",)

    slot: Slot
    ballot: Ballot
    value: Value


def records_in(by_slot: object, *fields: str) -> dict[Slot, Any]:
    """Return the items with a ballot and these fields. A subclass may keep anything else there."""
    return {
        slot: one
        for slot, one in (by_slot.items() if isinstance(by_slot, Mapping) else ())
        if type(slot) is int
        and (type(one) is Voted or (has_ballot(one) and all(hasattr(one, name) for name in fields)))
    }


def has_ballot(record: object) -> bool:
    return isinstance(getattr(record, "ballot", None), tuple)


def set_random_timer(node: Node, timer: Timer, delay: Delay) -> None:
    """Start a timer that fires after a time from a distribution, which is drawn anew each time."""
    if isinstance(delay, Constant):
        node.set_timer_us(timer, delay.delay_us)
    else:
        cast("DrawingHost", node.host).set_random_timer(timer, delay)


class Note(msgspec.Struct, frozen=True, gc=False, tag_field="type", tag=True, omit_defaults=True):
    """An event that your own protocol adds to the trace: subclass it, and observe that class."""
