"""What is on the disk of a user's acceptor: the records of `Acceptor`, and other data.

Checks judge the records. They cannot read other data, so they ask only whether it *may hold* a
promise, a vote or a truncation point that has no record. In doubt, it may: the check then says
"not checked", and accuses nobody.
"""

import re
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec

from paxos_des.node.values import same_value, value_key
from paxos_des.node.values.encoding import encodable
from paxos_des.paxos.checks.acceptor_state import as_ballot
from paxos_des.paxos.checks.plain_writes import ITEMS, is_plain, stored_records
from paxos_des.paxos.types import Ballot, Slot
from paxos_des.sim.events import DurableEvent

NO_BALLOT = Ballot(-1, -1)
"""Lower than every ballot, also of a variant that uses round 0."""
_LABEL_BYTES_MAX = 40
"""A version or a name is at most so long, as JSON. A longer value may be encoded in any way."""


@dataclass(slots=True)
class _OtherValue:
    """An item that `Acceptor` does not have, or one key of such an item."""

    key: Any
    value: Any
    changed_at: int  # the index of the entry
    is_initial: bool  # it is older than the first record, and has never changed
    is_counting: bool  # it began at 0 or 1, and has only risen by 1

    @property
    def is_number(self) -> bool:
        return self.value is None or isinstance(self.value, int | float)

    def is_label_below(self, number: int) -> bool:
        """Return whether it is fixed and short, as a version is, and has only lower numbers."""
        if not (self.is_initial and number):
            return False
        text = msgspec.json.encode(encodable((self.key, self.value)), enc_hook=repr)
        if len(text) > _LABEL_BYTES_MAX:
            return False
        return all(int(digits) < number for digits in re.findall(rb"\d+", text))


@dataclass(slots=True)
class Records:
    """The ballots in the items of `Acceptor`."""

    promised: Ballot = NO_BALLOT
    promises: dict[Slot, Ballot] = field(default_factory=dict)
    votes: dict[Slot, Ballot] = field(default_factory=dict)

    def voted_in(self, slot: Slot) -> Ballot:
        return self.votes.get(slot, NO_BALLOT)

    def bound(self, slot: Slot | None) -> Ballot:
        """Return the highest ballot that binds a slot, or all slots."""
        if slot is None:
            return self.promised
        return max(self.promised, self.promises.get(slot, NO_BALLOT), self.voted_in(slot))


class DeletedVote(NamedTuple):
    """A record that was removed from `votes`."""

    slot: Slot
    ballot: Ballot
    deleted_at: int  # the index of the entry


class AcceptorDisk:
    """Follows the durable writes of one acceptor.

    Attributes
    ----------
    is_readable
        False once an item of `Acceptor` has had another form.
    may_keep_state_elsewhere
        Whether it has told of a promise or a vote that had no record, and may have been in other
        data. Its records may then be only a copy, which it does not read after a restart.
    """

    def __init__(self) -> None:
        self.is_readable = True
        self.may_keep_state_elsewhere = False
        self.records, self.records_before_restart = Records(), Records()
        self.restarts, self.restarted_at = 0, -1  # their number, and the index of the last
        self.truncated_below: Slot = 0
        self.replaced = NO_BALLOT  # the ballot of the record that the last plain write has replaced
        self.first_record_at = -1  # the index of the first plain write
        self.highest_deleted: DeletedVote | None = None
        self._stored_items: set[str] = set()  # those of `Acceptor` that have had a record
        self._may_have_values = False  # other data has had more than numbers and labels
        self._others: dict[tuple[str, Hashable], _OtherValue] = {}

    @property
    def relies_on_records(self) -> bool:
        return self.is_readable and not self.may_keep_state_elsewhere

    def add(self, entry: DurableEvent) -> bool:
        """Apply a write, and return whether it is plain."""
        if is_plain(entry):
            self._add_plain(entry)
            return True
        if entry.item in ITEMS:
            self.is_readable = False
        else:
            self._add_other(entry)
        return False

    def _add_plain(self, entry: DurableEvent) -> None:
        if not self._stored_items:
            self.first_record_at = entry.index
        if entry.value:
            self._stored_items.add(entry.item)
        if entry.item == "truncated_below":
            self.truncated_below = entry.value
        elif entry.item == "promised":
            self.replaced = self.records.promised
            self.records.promised = NO_BALLOT if entry.deleted else as_ballot(entry.value.ballot)
        else:
            self._change_map(entry)

    def _change_map(self, entry: DurableEvent) -> None:
        ballots = self.records.votes if entry.item == "votes" else self.records.promises
        slots = [entry.key] if type(entry.key) is int else [*ballots] if entry.key is None else []
        removed = {slot: ballots.pop(slot) for slot in slots if slot in ballots}
        self.replaced = max(removed.values(), default=NO_BALLOT)
        for record in stored_records(entry):
            ballots[record.slot] = as_ballot(record.ballot)
            removed.pop(record.slot, None)
        if removed and entry.item == "votes":
            vote = DeletedVote(*max(removed.items()), entry.index)
            self.highest_deleted = max(vote, self.highest_deleted or vote)

    def _add_other(self, entry: DurableEvent) -> None:
        place, value = (entry.item, value_key(entry.key)), entry.value
        old = self._others.get(place)
        if entry.deleted:
            if old is not None:  # a late message may tell of it; one stands for all of its item
                self._others[entry.item, "deleted"] = self._others.pop(place)
        elif old is None or not same_value(old.value, value):
            is_initial = old is None and not self._stored_items
            is_counting = type(value) is int and (
                value in (0, 1) if old is None else old.is_counting and value == old.value + 1
            )
            self._others[place] = _OtherValue(
                entry.key, value, entry.index, is_initial, is_counting
            )
            # A key, or a digit in the name of the item, may be a slot.
            is_label = is_initial and entry.key is None and not re.search(r"\d", entry.item)
            self._may_have_values |= not (is_label or self._others[place].is_number)

    def restart(self, index: int) -> None:
        records = self.records
        self.restarts, self.restarted_at = self.restarts + 1, index
        self.records_before_restart = Records(
            records.promised, {**records.promises}, {**records.votes}
        )

    def may_hold_record(self, slot: Slot | None, ballot: Ballot, since: int) -> bool:
        """Return whether other data may hold a whole vote or promise that is later than an entry.

        A number is too little for that, unless its key is the slot, or the rest may be stored
        already: a second vote for a value changes only the ballot.
        """
        for other in self._changed_after(since):
            if self._stored_items and other.is_label_below(ballot.round):
                continue
            if self._may_have_values or not other.is_number or (other.key == slot is not None):
                return True
        return False

    def may_hold_number(self, item: str, number: int, highest: float, since: int) -> bool:
        """Return whether other data may hold a round or a slot that is later than an entry, in
        place of an item of `Acceptor`.

        `highest` is the highest such number in the run. What has counted beyond the next one is a
        counter of something else. A counter or a label below the number may count blocks of rounds
        or slots, but only if the acceptor never uses that item.
        """
        lowest = number if item in self._stored_items else 0
        for other in self._changed_after(since):
            is_counter = other.is_counting and not lowest <= other.value <= highest + 1
            if not (is_counter or other.is_label_below(lowest)):
                return True
        return False

    def _changed_after(self, index: int) -> Iterator[_OtherValue]:
        return (other for other in reversed(self._others.values()) if other.changed_at > index)
