"""Finds out which steps of a custom protocol concern the slot of a violation.

Field names are the user's choice, so the run has to show which field holds the slot. If x is
decided in slot 2 and y in slot 3, then `P2a(b=4, n=2, v=x)` and `P2a(b=4, n=3, v=y)` show that it
is `n`. A message type without such a field, such as a heartbeat or a whole log, concerns no
particular slot. The result affects only which steps a summary prefers.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import permutations
from typing import NamedTuple

from paxos_des.node.runtime.logs import log_and_index
from paxos_des.node.runtime.messages import Request
from paxos_des.node.values.equality import ANY_OBJECT, recorded, value_key
from paxos_des.node.values.requests import command_of
from paxos_des.report.snapshots import ObjectCopy, opened
from paxos_des.report.steps.handler_calls import HandlerCall


class Placement(NamedTuple):
    """A value in a slot. Both are given by their `value_key`."""

    slot: bytes
    value: bytes


_WRAPPERS_MAX = 2
"""Objects nested more deeply are a message's payload, which may be a long chain."""


class _Record(NamedTuple):
    """A message, or a message that it wraps, with the `value_key` of each field."""

    name: str
    fields: dict[str, bytes]


class SlotSteps:
    """Relates steps to a `slot`. `decided` has each slot and value that is learned or voted for."""

    def __init__(
        self, slot: object, calls: Sequence[HandlerCall], decided: Sequence[tuple[object, object]]
    ) -> None:
        self._slot, self._calls = _key_of_slot(slot), calls
        self._known = {Placement(_key_of_slot(where), value_key(value)) for where, value in decided}
        self._slots_of_requests = defaultdict[tuple[str, int], set[bytes]](set)
        for where, value in decided:
            if command := command_of(value):
                self._slots_of_requests[command[:2]].add(_key_of_slot(where))
        messages: list[tuple[int, _Record]] = []
        for call in calls:
            for sent in call.sent:
                messages += [(sent.index, record) for record in _records_in(sent.message)]
        fields = _slot_and_value_fields([record for _, record in messages], self._known)
        self._placements: dict[int | None, Placement] = {}  # by the trace index of the message
        for index, record in messages:
            if record.name in fields:
                slot_field, value_field = fields[record.name]
                placement = Placement(record.fields[slot_field], record.fields[value_field])
                self._placements[index] = placement

    def first_proposals(self) -> list[HandlerCall]:
        """Return, for each value that is decided in the slot, the first step that sends it."""
        first: dict[Placement, HandlerCall] = {}
        for call in self._calls:
            for sent in call.sent:
                if self.is_for_slot(sent.index) and self._placements[sent.index] in self._known:
                    first.setdefault(self._placements[sent.index], call)
        return list(first.values())

    def is_for_slot(self, message_id: int) -> bool:
        return message_id in self._placements and self._placements[message_id].slot == self._slot

    def is_about_others(self, call: HandlerCall) -> bool:
        """Return whether a step handles or sends messages for other slots, and none for this one.
        A response belongs to the slot of the message that it responds to, and a request that is
        merely queued belongs to the slots in which it ends up.
        """
        indexes = [call.message_id, *(sent.index for sent in call.sent)]
        if call.source is not None and call.source.sender == call.node:
            indexes.append(call.source.message_id)
        slots = {self._placements[index].slot for index in indexes if index in self._placements}
        if self._placements and not slots and type(call.message) is Request:
            slots = self._slots_of_requests[call.sender, call.message.command.sequence]
        learned = {_key_of_slot(event.slot) for event in call.learned}
        return bool(slots) and self._slot not in slots | learned


def _key_of_slot(slot: object) -> bytes:
    """With several logs, a message usually has separate fields for the log and the index."""
    return value_key(log_and_index(slot)[1])


def _records_in(message: object, outer: tuple[int, ...] = ()) -> Iterator[_Record]:
    record = opened(message)
    if type(record) is ObjectCopy and id(message) not in outer and len(outer) <= _WRAPPERS_MAX:
        keys = {name: value_key(recorded(one, ANY_OBJECT)) for name, one in record.fields.items()}
        yield _Record(f"{record.name}({', '.join(keys)})", keys)
        for value in record.fields.values():
            yield from _records_in(value, (*outer, id(message)))


def _slot_and_value_fields(
    records: Sequence[_Record], known: set[Placement]
) -> dict[str, tuple[str, str]]:
    """Return the two fields for each type of record that has them.

    A ballot can equal a slot by coincidence, so each known value that a field carries must appear
    with a slot of its own at least once. Of several such pairs, the most frequent one wins.
    """
    values = {placement.value for placement in known}
    carried = defaultdict[tuple[str, str, str], set[bytes]](set)
    placed = defaultdict[tuple[str, str, str], set[bytes]](set)
    matches = Counter[tuple[str, str, str]]()
    for name, fields in records:
        for (slot_field, slot), (value_field, value) in permutations(fields.items(), 2):
            candidate = name, slot_field, value_field
            if value in values:
                carried[candidate].add(value)
            if (slot, value) in known:
                placed[candidate].add(value)
                matches[candidate] += 1
    found: dict[str, tuple[str, str]] = {}
    for candidate, _ in matches.most_common():
        if placed[candidate] == carried[candidate]:
            found.setdefault(candidate[0], candidate[1:])
    return found
