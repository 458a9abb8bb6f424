"""The rule `durability` for a user's acceptors, as far as `acceptor_disk` knows their state.

Votes and announced promises must survive a restart, except below a truncation point on the disk.
The rule is not checked if a promise or vote has no record, but the acceptor's other data could
contain it. A message log could contain either, and a single number, such as a counter, could be a
promised round.
"""

from typing import Any

from paxos_des.checks.check import Observers, Verdict
from paxos_des.checks.values import describe_value
from paxos_des.names import NodeId
from paxos_des.node.runtime.events import TruncateEvent
from paxos_des.paxos.checks.acceptor_disk import NO_BALLOT, Records
from paxos_des.paxos.checks.acceptor_state import state_on_disk
from paxos_des.paxos.checks.ballot_history import (
    BallotHistory,
    Report,
    is_acceptor,
)
from paxos_des.paxos.checks.durability import Durability
from paxos_des.paxos.checks.plain_writes import is_plain
from paxos_des.paxos.messages import Accepted, Forget, Promise
from paxos_des.paxos.records import Voted
from paxos_des.paxos.types import Ballot, Slot
from paxos_des.sim.events import (
    DurableEvent,
    RecoverEvent,
    SendEvent,
    TraceEvent,
)

_NO_POINT = ", and without a truncation point above that slot"


class PlainDurability(Durability):
    """The rule `durability`. It is "not checked" once an acceptor restarts whose state may be in
    a form of its own. What that has lost violates `promises` or `reported-votes` when it answers.
    """

    def __init__(
        self,
        history: BallotHistory,
        *shared: Any,  # noqa: ANN401 - the arguments of `Durability`
    ) -> None:
        super().__init__(*shared)
        self._history, self._disks = history, history.disks
        self._has_unseen_recovery = False
        self._unreported: set[NodeId] = set()  # they have restarted without `Acceptor.on_restart`
        self._obsolete_below: Slot = 0  # a leader has told the acceptors to truncate these slots
        # By acceptor: its last truncation, and the last one before its last restart.
        self._truncations: dict[NodeId, TruncateEvent] = {}
        self._old_truncations: dict[NodeId, TruncateEvent] = {}
        # By acceptor: its last restart, until it has reported its truncation point.
        self._unconfirmed: dict[NodeId, int] = {}

    @property
    def verdict(self) -> Verdict:
        is_blind = (self._has_unseen_recovery or self._unreported) and self.violation is None
        return "not checked" if is_blind else super().verdict

    def observers(self) -> Observers:
        observers = dict(super().observers())
        if self._context.may_recover:
            observers |= {
                RecoverEvent: self._on_recover,
                Voted: self._on_record,
                Forget: self._on_forget,
                Promise: self._on_answer,
                Accepted: self._on_answer,
            }
        return observers

    def _on_forget(self, entry: SendEvent) -> None:
        self._obsolete_below = max(self._obsolete_below, entry.message.below)

    def _on_truncate(self, entry: TruncateEvent) -> None:
        super()._on_truncate(entry)
        if is_acceptor(entry.node):
            self._truncations[entry.node] = entry
            self._unconfirmed.pop(entry.node, None)

    def _on_restart(self, entry: TraceEvent) -> None:
        super()._on_restart(entry)
        if is_acceptor(entry.node):
            self._unreported.add(entry.node)
            if self._disks[entry.node].truncated_below:
                self._unconfirmed[entry.node] = entry.index
        if entry.node in self._truncations:
            self._old_truncations[entry.node] = self._truncations[entry.node]

    def _on_record(self, entry: DurableEvent) -> None:
        """`Acceptor.on_restart` reports the truncation point that it has read. That report waits
        for the disk, but it comes before the record of any later vote.
        """
        node, vote = entry.node, entry.value
        if node not in self._unconfirmed or node in self._unreported or not is_plain(entry):
            return
        disk, restart = self._disks[node], self._unconfirmed[node]
        if disk.relies_on_records and self._history.proposed_at(vote.slot, vote.ballot) > restart:
            message = f"{node} restarted without its truncation point, slot {disk.truncated_below}"
            self.violate(entry.time_us, message, restart, entry.index)

    def _on_answer(self, entry: SendEvent) -> None:
        """Judge a message about a truncated slot. Only a restart proves that it is the later."""
        answer, truncation = entry.message, self._old_truncations.get(entry.node)
        if truncation is None or not self._disks[entry.node].relies_on_records:
            return
        slot = answer.slot if answer.slot is not None else answer.from_slot or 0
        if slot < truncation.below:
            message = (
                f"slot {slot}: {entry.node} {'voted' if type(answer) is Accepted else 'promised'}, "
                f"although it had truncated all slots below {truncation.below}"
            )
            self.violate(entry.time_us, message, truncation.index, entry.index)

    def _on_recover(self, entry: RecoverEvent) -> None:
        node = entry.node
        self._unreported.discard(node)
        if node in self._unconfirmed:  # a subclass may call `Acceptor.on_restart` late
            self._unconfirmed[node] = entry.index
        if entry.refused is not None:
            return
        if self._disks[node].is_readable:
            self._compare_with_history(entry)
            self._judge_deletions(entry)
        else:
            self._has_unseen_recovery = True

    def _compare_with_history(self, entry: RecoverEvent) -> None:
        node, history = entry.node, self._history
        found, report = state_on_disk(entry), history.highest_for_all.get(node)
        if report is not None and found.promised_to_all < report.ballot:
            self._on_missing_promise(entry, None, report)
        first = self._first_needed(node)
        slots = sorted(slot for slot in history.slots if slot >= first)
        for slot in slots:
            facts = history.slots[slot]
            voted = max((one for one in facts.votes if node in facts.votes[one]), default=NO_BALLOT)
            if voted > (found.votes[slot].ballot if slot in found.votes else NO_BALLOT):
                self._on_missing_vote(entry, slot, voted)
        for slot in slots:
            for report in reversed(history.slots[slot].reports.get(node, ())):
                if found.highest(slot) < report.ballot:
                    self._on_missing_promise(entry, slot, report)

    def _first_needed(self, node: NodeId) -> Slot:
        """Return the first slot whose records an acceptor has to keep."""
        return min(self._obsolete_below, self._disks[node].truncated_below)

    def _judge_deletions(self, entry: RecoverEvent) -> None:
        """Judge the slots that the history has dropped, by the highest vote that was deleted."""
        node, disk = entry.node, self._disks[entry.node]
        if disk.highest_deleted is None:
            return
        slot, ballot, index = disk.highest_deleted
        is_found = any(vote.slot == slot for vote in entry.votes)
        if is_found or not disk.truncated_below <= slot < self._history.watermark.slot:
            return
        since = disk.first_record_at if disk.relies_on_records else -1
        if disk.may_hold_record(slot, ballot, since) or self._may_be_truncated(node, slot, ballot):
            self._has_unseen_recovery = True
        else:
            self._lost(entry, f"its vote in slot {slot}, ballot {tuple(ballot)}{_NO_POINT}", index)

    def _on_missing_promise(self, entry: RecoverEvent, slot: Slot | None, report: Report) -> None:
        node, ballot, disk = entry.node, report.ballot, self._disks[entry.node]
        may_be_kept = self._history.may_hold_promise(node, slot, ballot)
        if disk.relies_on_records and self._records_at_restart(node).bound(slot) >= ballot:
            is_moved = self._history.may_hold_promise(node, slot, ballot, disk.restarted_at)
            may_be_kept = is_moved and disk.records.bound(slot) < ballot
        if may_be_kept or (slot is not None and self._may_be_truncated(node, slot, ballot)):
            self._has_unseen_recovery = True
            return
        where = "for all slots" if slot is None else f"in slot {slot}"
        self._lost(entry, f"its promise of ballot {tuple(ballot)} {where}", report.index)

    def _on_missing_vote(self, entry: RecoverEvent, slot: Slot, ballot: Ballot) -> None:
        node, disk = entry.node, self._disks[entry.node]
        may_be_kept = self._history.may_hold_vote(node, slot, ballot)
        if disk.relies_on_records and self._records_at_restart(node).voted_in(slot) >= ballot:
            is_moved = disk.may_hold_record(slot, ballot, disk.restarted_at)
            may_be_kept = is_moved and disk.records.voted_in(slot) < ballot
        if may_be_kept or self._may_be_truncated(node, slot, ballot):
            self._has_unseen_recovery = True
            return
        facts = self._history.slots[slot]
        proposal = facts.proposals.get(ballot)
        value = "" if proposal is None else f" for {describe_value(proposal.value)}"
        vote = f"its vote{value} in slot {slot}, ballot {tuple(ballot)}"
        if self._obsolete_below > slot >= disk.truncated_below:
            vote += _NO_POINT
        self._lost(entry, vote, facts.votes[ballot][node])

    def _records_at_restart(self, node: NodeId) -> Records:
        """Return the records that `on_restart` has found. The trace has writes between a restart
        and its recovery: on an instant disk, those of `on_restart`; on another, those that have
        survived the crash.
        """
        disk = self._disks[node]
        return disk.records_before_restart if self._context.has_instant_disks else disk.records

    def _may_be_truncated(self, node: NodeId, slot: Slot, ballot: Ballot) -> bool:
        """Return whether a slot may be truncated by a message or an item of the user's own."""
        history, disk = self._history, self._disks[node]
        below = self._obsolete_below
        if history.may_miss_proposals:
            below = max(below, self._highest_snapshot())
        if slot >= below:
            return False
        since = max(history.proposed_at(slot, ballot), disk.first_record_at)
        return slot < disk.truncated_below or disk.may_hold_number(
            "truncated_below", slot, below, since
        )

    def _highest_snapshot(self) -> Slot:
        return max((snapshot.below for snapshot in self._snapshots.values()), default=0)
