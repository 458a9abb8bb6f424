"""Tells the writes of `Acceptor` from those in a form of a user's own.

A write is *plain* if it stores or deletes records of `Acceptor`, each in its place.
"""

from typing import Any

import msgspec

from paxos_des.node.runtime.commands import Batch
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import NOOP, Command
from paxos_des.sim.events import DurableEvent

_RECORDS: dict[str, type[Promised | Voted]] = {"promises": Promised, "votes": Voted}
"""The maps of `Acceptor`, and what they hold."""
ITEMS = (*_RECORDS, "promised", "truncated_below")
"""All that `Acceptor` stores."""


def is_plain(entry: DurableEvent) -> bool:
    """Return whether `Acceptor` could read back what a write has changed."""
    item, value = entry.item, entry.value
    if item == "truncated_below":
        return type(value) is int
    if item == "promised":
        return entry.deleted or (type(value) is Promised and isinstance(value.ballot, tuple))
    if item not in _RECORDS:
        return False
    if entry.deleted:
        return True
    kind = _RECORDS[item]
    if entry.key is None:
        return isinstance(value, dict) and all(_is_record(one, kind) for one in value.values())
    return isinstance(value, kind) and value.slot == entry.key and _is_record(value, kind)


def votes_in(entry: DurableEvent) -> list[Voted]:
    """Return the votes that a plain write stores."""
    return stored_records(entry) if entry.item == "votes" else []


def stored_records(entry: DurableEvent) -> list[Any]:
    """Return the records that a plain write stores in one of the maps."""
    if entry.deleted:
        return []
    kind = _RECORDS[entry.item]
    records = entry.value.values() if entry.key is None else [entry.value]
    return [one if isinstance(one, kind) else msgspec.convert(one, kind) for one in records]


def _is_record(value: object, kind: type[Promised | Voted]) -> bool:
    if isinstance(value, dict):  # a whole map, in a saved trace
        try:
            return "type" in value and bool(msgspec.convert(value, kind))
        except msgspec.ValidationError:
            return False
    if not (isinstance(value, kind) and isinstance(value.ballot, tuple)):
        return False
    return isinstance(value, Promised) or is_value(value.value)


def is_value(value: object) -> bool:
    """Return whether something is a value of a slot, and does not only stand for one."""
    return isinstance(value, (Command, Batch)) or (type(value) is str and value == NOOP)
