"""Finds the events that may have lost their waiters, without looking at all that have some."""

from typing import TypeVar

from simpy.events import Condition, Event

from paxos_des.node import Receive

Entry = TypeVar("Entry")


def affected_waits(waits: dict[int, Entry], ended: list[Event]) -> list[Entry]:
    """Return the entries of a table, whose keys are the `id`s of events, that belong to the `ended`
    events: those that were processed, or whose process was interrupted.

    This misses an event whose callbacks the node has removed itself. In a table of more than
    `FEW_WAITS` entries, that is noticed only when the event's message or time comes.
    """
    events = ended.copy()
    for event in events:  # the list grows
        if isinstance(event, Condition):
            events += event._events
        elif isinstance(event, Receive) and event.expiry is not None:
            events.append(event.expiry)
    return [waits[key] for key in dict.fromkeys(map(id, events)) if key in waits]
