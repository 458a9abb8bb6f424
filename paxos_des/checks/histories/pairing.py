"""Puts the events of a history in order, and finds the completion of each invocation."""

from collections.abc import Sequence
from itertools import pairwise
from operator import attrgetter

import msgspec

from paxos_des.checks.histories.formats import ABSENT, HistoryEvent, refuse_line
from paxos_des.node.values import same_value


class EventPair(msgspec.Struct, gc=False):
    """The events of an operation, and their positions. Without an `end`, its outcome is unknown."""

    invoke: HistoryEvent
    sequence: int
    invoked: int
    end: HistoryEvent | None = None
    completed: int | None = None
    info: HistoryEvent | None = None
    """The event in which the client gave up, unless it has asked again or got an answer since."""
    given_up: int | None = None

    @property
    def answer(self) -> HistoryEvent | None:
        return self.end if self.end is not None and self.end.type == "ok" else None


def sort_events(events: list[HistoryEvent]) -> str | None:
    """Sort events whose times or indices contradict their order. Return the field that decided."""
    field = None
    indices = [event.index for event in events if event.index is not None]
    # An index that occurs twice counts the events of one client.
    if len(set(indices)) == len(events) and indices != sorted(indices):
        events.sort(key=attrgetter(field := "index"))
    times = [event.time for event in events if event.time is not None]
    if any(later < earlier for earlier, later in pairwise(times)):
        for event in events:
            if event.time is None:
                refuse_line(event.line, "a time, because other times are out of order", None)
        events.sort(key=attrgetter(field := "time"))
    return field


def pair_events(events: Sequence[HistoryEvent]) -> list[EventPair]:
    """Return the operations. Without sequence numbers, a client has one open at a time."""
    pairs = []
    waiting: dict[tuple[str, int | None], EventPair] = {}
    counts: dict[str, int] = {}
    for position, event in enumerate(events):
        name = event.client, event.sequence
        pair = waiting.get(name)
        if pair is None:
            if event.type != "invoke":
                expected = f"an invoke, as client {event.client[:60]} has no open operation"
                refuse_line(event.line, expected, event.type)
            count = counts[event.client] = counts.get(event.client, -1) + 1
            sequence = count if event.sequence is None else event.sequence
            waiting[name] = EventPair(event, sequence, position)
            pairs.append(waiting[name])
            continue
        _require_same_operation(pair.invoke, event)
        pair.info, pair.given_up = (event, position) if event.type == "info" else (None, None)
        if event.type in ("ok", "fail"):
            pair.end, pair.completed = event, position
        # With a sequence number, an operation can be sent again, and be answered after `info`.
        if pair.end is not None or event.sequence is None:
            del waiting[name]
    return pairs


def _require_same_operation(invoke: HistoryEvent, event: HistoryEvent) -> None:
    if (
        (event.type == "invoke" and event.sequence is None)
        or event.function != invoke.function
        or not same_value(event.arguments, invoke.arguments)
        or not (event.key is ABSENT or (invoke.key is not ABSENT and event.key == invoke.key))
    ):
        key = () if event.key is ABSENT else (event.key,)
        got = [event.type, event.function, *key, *(event.arguments or ())]
        refuse_line(
            event.line, f"the end of the client's open operation of line {invoke.line}", got
        )
