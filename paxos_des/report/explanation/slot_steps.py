"""Finds out which steps of a custom protocol concern the slot of a violation.

Field names are the user's choice, so the run has to show which field holds the slot. If x is
decided in slot 2 and y in slot 3, then `P2a(b=4, n=2, v=x)` and `P2a(b=4, n=3, v=y)` show that it
is `n`. A message type without such a field, such as a heartbeat or a whole log, concerns no
particular slot. The remaining fields of a proposal contain its ballot, which leads to its phase 1.
The result affects only which steps a summary shows.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import permutations
from typing import Any, NamedTuple

from paxos_des.names import group_of
from paxos_des.node.runtime.logs import log_and_index
from paxos_des.node.values.equality import ANY_OBJECT, recorded, value_key
from paxos_des.report.snapshots import ObjectCopy, opened
from paxos_des.report.steps.handler_calls import HandlerCall


class Placement(NamedTuple):
    """A value in a slot. Both are given by their `value_key`."""

    slot: bytes
    value: bytes


_Field = tuple[str, bytes]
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
        known = {Placement(_key_of_slot(where), value_key(value)) for where, value in decided}
        messages = [
            (sent.index, call, list(_records_in(sent.message)))
            for call in calls
            for sent in call.sent
        ]
        fields = _slot_and_value_fields([it for *_, some in messages for it in some], known)
        self.slot_fields = {"slot", *(slot_field for slot_field, _ in fields.values())}
        # These are keyed by the trace index of a message.
        self._placements: dict[int | None, Placement] = {}
        self._other_fields = defaultdict[int | None, set[_Field]](set)
        self._first_senders: dict[int | None, HandlerCall] = {}
        senders: dict[object, HandlerCall] = {}
        for index, call, records in messages:
            for name, keys in records:
                placing = fields.get(name, ())
                self._other_fields[index] |= {it for it in keys.items() if it[0] not in placing}
                if placing:
                    self._placements[index] = Placement(*(keys[field] for field in placing))
                    break  # the other records are parts of this one
            content = call.node, *((name, *keys.values()) for name, keys in records[:1])
            self._first_senders[index] = senders.setdefault(content, call) if records else call

    def is_for_slot(self, message_id: int | None) -> bool:
        return message_id in self._placements and self._placements[message_id].slot == self._slot

    def is_about_others(self, call: HandlerCall) -> bool:
        """Return whether a step handles or sends messages for other slots, and ignores this one."""
        indexes = call.message_id, *(sent.index for sent in call.sent)
        slots = {self._placements[index].slot for index in indexes if index in self._placements}
        learned = {_key_of_slot(event.slot) for event in call.learned}
        return bool(slots) and self._slot not in slots | learned

    def first_sender(self, message_id: int | None) -> HandlerCall | None:
        """Return the step that sends a message, or the original if it is a retransmission."""
        return self._first_senders.get(message_id)

    def first_learning(self, value: object) -> HandlerCall | None:
        wanted = self._slot, value_key(value)
        for call in self._calls:
            if wanted in ((_key_of_slot(it.slot), value_key(it.value)) for it in call.learned):
                return call
        return None

    def proposals_of(self, value: object, end: int) -> dict[Any, HandlerCall]:
        """Return the messages that place a value in the slot before step `end`, with senders."""
        wanted = self._slot, value_key(value)
        sent = (it.index for call in self._calls if call.number < end for it in call.sent)
        return {at: self._first_senders[at] for at in sent if self._placements.get(at) == wanted}

    def votes_like(self, proposal: HandlerCall) -> list[HandlerCall]:
        """Return the steps in which acceptors change on such a proposal, or as they send one."""
        sent = [one for one in proposal.sent if self.is_for_slot(one.index)]
        kinds = {type(one.message) for one in sent}
        groups = {group_of(node) for one in sent for node in one.to}
        votes = []
        for call in self._calls:
            own = [one for one in call.sent if call.node not in one.to]
            placing = [(call.message_id, call.message), *((it.index, it.message) for it in own)]
            is_vote = any(self.is_for_slot(at) and type(it) in kinds for at, it in placing)
            if is_vote and group_of(call.node) in groups and call.state_updates:
                votes.append(call)
        return votes

    def ballots_in(self, proposal: HandlerCall) -> set[_Field]:
        """Return the fields that accompany the slot and the value in a step's proposal."""
        sent = (one.index for one in proposal.sent if self.is_for_slot(one.index))
        return set[_Field]().union(*(self._other_fields[index] for index in sent))

    def opening_of(self, proposal: HandlerCall) -> HandlerCall | None:
        """Return the step in which a proposer first sends its ballot and gets responses. Of several
        fields that could be the ballot, the one with the latest such step wins.
        """
        unseen, opening = self.ballots_in(proposal), None
        for call in reversed(list(proposal.earlier())):
            fields = set[_Field]().union(*(self._other_fields[one.index] for one in call.sent))
            if unseen & fields and self.responses_between(call, proposal):
                unseen, opening = unseen - fields, call
        return opening

    def responses_between(self, opening: HandlerCall, end: HandlerCall) -> list[HandlerCall]:
        """Return the steps up to `end` that handle a response to a message like `opening`'s."""
        asked = {one.index for one in opening.sent} - self._placements.keys()
        kinds = {call.kind for call in self._calls if call.message_id in asked}
        responses: list[HandlerCall] = []
        for call in (end, *end.earlier()):
            source = call.source
            is_response = source and source.sender == call.node and source.kind in kinds
            if is_response and call.number > opening.number and not call.kept:
                responses.insert(0, call)
        return responses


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
