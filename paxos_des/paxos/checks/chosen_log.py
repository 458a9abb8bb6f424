"""The chosen value of each slot, as far as votes and learners show it."""

from collections import defaultdict
from typing import Any

from paxos_des.checks.agreement import LearnedValues
from paxos_des.checks.replicas import CommandId
from paxos_des.node.runtime.commands import Command, Slot, commands_in
from paxos_des.paxos.checks.ballot_history import BallotHistory
from paxos_des.paxos.checks.votes import Votes, has_command
from paxos_des.paxos.types import Ballot


class _NewSlots:
    """Finds the slots that were added to a dict, without reading the older ones."""

    def __init__(self, table: dict[Slot, Any]) -> None:
        self.table = table
        self._newest: tuple[Slot, object] | None = None

    def take(self) -> list[Slot]:
        """Return the slots since the last call; all slots if its newest has been truncated."""
        slots, newest = [], self._newest
        for slot, item in reversed(self.table.items()):
            if newest is not None and slot == newest[0] and item is newest[1]:
                break
            slots.append(slot)
        if slots:
            self._newest = slots[0], self.table[slots[0]]
        return slots


class ChosenLog:
    """A value is in the log once a quorum has voted for it, or a leader has learned it. Other
    checks judge whether that leader was right. A slot without a value is *open*.

    Only a user's roles need a `history`: `votes` has all votes of the built-in ones.
    """

    def __init__(self, votes: Votes, learned: LearnedValues, history: BallotHistory | None) -> None:
        self._votes, self._learned, self._history = votes, learned, history
        self._sources = [_NewSlots(votes.chosen), _NewSlots(learned.first)]
        if history is not None:
            self._sources.append(_NewSlots(history.slots))
        # An index, so that the work for one answer does not grow with the log. Most runs never
        # need it, so it is updated on demand.
        self._last: Slot = -1
        self._unsettled: set[Slot] = set()  # neither learned nor chosen by durable votes
        self._only_learned: defaultdict[CommandId, set[Slot]] = defaultdict(set)

    def _update_index(self) -> None:
        for source in self._sources:
            for slot in source.take():
                self._last = max(self._last, slot)
                if slot in self._learned.first or slot in self._votes.chosen:
                    self._settle(slot)
                else:
                    self._unsettled.add(slot)

    def _settle(self, slot: Slot) -> None:
        self._unsettled.discard(slot)
        for command in commands_in(self.value_in(slot)):
            if not self._votes.commands.has(command.client, command.sequence):
                self._only_learned[command.client, command.sequence].add(slot)

    def drop_below(self, first: Slot) -> None:
        """Remove truncated slots from the index."""
        self._unsettled = {slot for slot in self._unsettled if slot >= first}
        for command_id, slots in list(self._only_learned.items()):
            if max(slots) < first:
                del self._only_learned[command_id]

    def last_slot(self) -> Slot:
        """Return the highest slot that may have a value, or -1."""
        self._update_index()
        return self._last

    def value_in(self, slot: Slot) -> object:
        """Return the value of a slot; None if the slot is open or truncated."""
        if slot in self._learned.first:
            return self._learned.by[self._learned.first[slot]][slot]
        if slot in self._votes.chosen:
            return self._votes.chosen[slot].value
        if self._history is not None:
            for value in self._proposals(slot).values():
                if self._history.has_quorum(slot, self._history.ballots_with(slot, value)):
                    return value
        return None

    def has(self, command: Command, likely_slot: Slot | None) -> bool:
        """Return whether a command is chosen in any slot."""
        if self._votes.commands.has(command.client, command.sequence):
            return True
        if likely_slot is not None and has_command(self.value_in(likely_slot), command):
            return True
        self._update_index()
        slots = *self._only_learned.get((command.client, command.sequence), ()), *self._unsettled
        return any(has_command(self.value_in(slot), command) for slot in slots)

    def may_have(self, command: Command) -> bool:
        """Return whether votes that are not readable may have chosen a command."""
        unseen = self.last_slot() + 1  # it stands for all slots of which nothing is known
        open_slots = [slot for slot in (*self._unsettled, unseen) if self.value_in(slot) is None]
        return any(self.may_be_chosen(slot, command) for slot in open_slots)

    def may_be_chosen(self, slot: Slot, command: Command | None = None) -> bool:
        """Return whether such votes may have chosen this command in an open slot, or any value."""
        history = self._history
        if history is None:
            return False
        ballots = [
            ballot
            for ballot, value in self._proposals(slot).items()
            if command is None or has_command(value, command)
        ]
        return history.may_miss_votes(slot, ballots)

    def _proposals(self, slot: Slot) -> dict[Ballot, object]:
        if self._history is None or slot not in self._history.slots:
            return {}
        proposals = self._history.slots[slot].proposals
        return {ballot: proposal.value for ballot, proposal in proposals.items()}
