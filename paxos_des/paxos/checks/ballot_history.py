"""What leaders have proposed, and what acceptors have promised and voted for, by their messages.

A node may send a message long after it has acted, twice, or never. So the order of its messages
proves nothing here, and neither does a missing one. The history is a set of facts that only grows,
until all leaders have a slot in a snapshot.

A message of a user's own type is *unread*. If an acceptor sends one, it is taken to tell of all the
votes that it has stored as `Acceptor` does.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from math import inf
from typing import Any, NamedTuple

import msgspec

from paxos_des.checks.check import CheckContext, Observers, drop_below
from paxos_des.checks.values import describe_value
from paxos_des.checks.watermark import LowWatermark
from paxos_des.names import NodeId
from paxos_des.node.values import same_value
from paxos_des.paxos.checks.acceptor_disk import NO_BALLOT, AcceptorDisk
from paxos_des.paxos.checks.acceptor_state import as_ballot
from paxos_des.paxos.checks.plain_writes import is_value, votes_in
from paxos_des.paxos.checks.quorum_rule import QuorumRule
from paxos_des.paxos.checks.votes import QuorumsBySlot
from paxos_des.paxos.messages import KINDS, Accept, Accepted, Prepare, Promise
from paxos_des.paxos.records import Voted
from paxos_des.paxos.types import Ballot, Slot, Vote
from paxos_des.sim.events import DurableEvent, LearnEvent, RestartEvent, SendEvent, TraceEvent

_KINDS = frozenset(KINDS)

AnyVote = Accept | Accepted | Vote | Voted
"""What has a slot, a ballot and a value."""


class SentProposal(msgspec.Struct, gc=False):
    """The value of a ballot in one slot, and the entry that has shown it first."""

    value: Any
    entry: TraceEvent


class Report(msgspec.Struct, gc=False):
    """A `Promise`: its ballot, and the highest vote that it reports in each slot that has one."""

    ballot: Ballot
    first_slot: Slot
    highest: dict[Slot, Ballot]
    index: int  # of its entry


class HiddenVote(NamedTuple):
    """A vote between the one that a promise reports and the ballot of that promise. The acceptor
    has either left it out, or voted after it had promised not to.
    """

    node: NodeId
    slot: Slot
    ballot: Ballot
    shown_at: int  # the index of the vote's first entry
    report: Report

    @property
    def is_later(self) -> bool:
        """Whether the vote has shown after the promise."""
        return self.shown_at > self.report.index

    @property
    def reported(self) -> str:
        """What the promise reports in this slot, in words."""
        ballot = self.report.highest.get(self.slot)
        return "no vote" if ballot is None else f"only a vote in ballot {tuple(ballot)}"


class SlotHistory(msgspec.Struct, gc=False):
    """The facts of one slot. `votes` has the index of each vote's first entry."""

    proposals: dict[Ballot, SentProposal] = {}
    votes: dict[Ballot, dict[NodeId, int]] = {}
    reports: dict[NodeId, list[Report]] = {}  # the promises for this slot alone
    bounds: dict[NodeId, Ballot] = {}  # the highest of these promises, and of the votes
    chosen_in: Ballot | None = None  # the first ballot in which a quorum has voted
    chosen_by: frozenset[NodeId] = frozenset()  # that quorum

    def has_chosen(self, value: object) -> bool:
        if self.chosen_in is None:
            return False
        chosen = self.proposals[self.chosen_in].value
        return chosen is value or same_value(chosen, value)


class BallotHistory:
    """Collects the facts of all slots, and calls the checks that wait for new ones."""

    def __init__(self, quorums: QuorumRule, context: CheckContext) -> None:
        self.configurations = QuorumsBySlot(quorums, context.reconfiguration_lag)
        self.slots: defaultdict[Slot, SlotHistory] = defaultdict(SlotHistory)
        self.watermark = LowWatermark(context.leaders)
        self.watermark.on_rise.append(self._drop)
        self.highest_for_all: dict[NodeId, Report] = {}  # of each acceptor's promises for all slots
        # The index of each acceptor's last unread message, and whether a leader has sent one to an
        # acceptor.
        self.last_unread: dict[NodeId, int] = {}
        self.may_miss_proposals = False
        self.disks = defaultdict[NodeId, AcceptorDisk](AcceptorDisk)  # only with a user's roles
        self._highest_round = 0  # of any `Prepare`
        # Called with a new proposal or vote, and with its slot and ballot.
        self.on_proposal: list[Callable[[TraceEvent, Slot, Ballot], object]] = []
        self.on_vote: list[Callable[[TraceEvent, Slot, Ballot], object]] = []
        # Called with a message that tells of a vote for what was not proposed in that ballot.
        self.on_false_vote: list[Callable[[TraceEvent, AnyVote], object]] = []
        # Called with the vote or the promise, whichever comes later.
        self.on_hidden_vote: list[Callable[[TraceEvent, HiddenVote], object]] = []
        self._reports_for_all: defaultdict[NodeId, list[Report]] = defaultdict(list)
        # By acceptor that has stored a vote: its records of which no message has told yet.
        self._untold: dict[NodeId, dict[tuple[Slot, Ballot], Voted]] = {}
        self._has_own_roles = context.has_own_roles
        self._leaders = len(context.leaders)

    def observers(self) -> Observers:
        observers: dict[type, Callable[[Any], None]] = {
            Accept: self._on_accept,
            Accepted: self._on_accepted,
            Promise: self._on_promise,
            **self.watermark.observers(),
        }
        if self._has_own_roles:
            observers |= {
                SendEvent: self._on_any_data,
                RestartEvent: self._on_restart,
                Prepare: self._on_prepare,
                DurableEvent: self._on_write,
                LearnEvent: self._on_learn,
            }
        return observers

    def break_cycles(self) -> None:
        self.watermark.on_rise.clear()
        for observers in (self.on_proposal, self.on_vote, self.on_false_vote, self.on_hidden_vote):
            observers.clear()

    def bound(self, node: NodeId, slot: Slot) -> Ballot:
        """Return the highest ballot that an acceptor has promised, or voted in, for a slot."""
        bound = self.slots[slot].bounds.get(node, NO_BALLOT)
        report = self.highest_for_all.get(node)
        return bound if report is None else max(bound, report.ballot)

    def may_have_voted(self, node: NodeId, slot: Slot, ballot: Ballot, since: int) -> bool:
        """Return whether an unread message after this index may have told of an unknown vote."""
        has_records = node in self._untold and not self.may_hold_vote(node, slot, ballot)
        return self.last_unread.get(node, -1) > since and not has_records

    def proposed_at(self, slot: Slot, ballot: Ballot) -> int:
        """Return the index of an entry before which no acceptor can have voted in a ballot."""
        proposal = self.slots[slot].proposals.get(ballot) if slot in self.slots else None
        return -1 if proposal is None or self.may_miss_proposals else proposal.entry.index

    def may_hold_vote(self, node: NodeId, slot: Slot, ballot: Ballot) -> bool:
        """Return whether a vote may be on a disk in a form of the user's own."""
        disk, since = self.disks[node], self.proposed_at(slot, ballot)
        if not disk.is_readable or disk.may_hold_record(slot, ballot, since):
            return True
        has_older_vote = (
            NO_BALLOT < disk.records.voted_in(slot) < ballot
        )  # which may have the value
        return has_older_vote and self.may_hold_promise(node, slot, ballot, since)

    def may_hold_promise(
        self, node: NodeId, slot: Slot | None, ballot: Ballot, since: int = -1
    ) -> bool:
        """Return the same for a promise. Its round is enough, and may be stored in advance."""
        # An acceptor may promise one more round after each restart.
        highest = max(self._highest_round, ballot.round) + self.disks[node].restarts
        disk = self.disks[node]
        limit = inf if self.may_miss_proposals else highest
        item = "promised" if slot is None else "promises"
        return not disk.is_readable or disk.may_hold_number(item, ballot.round, limit, since)

    def highest_report(self, node: NodeId, slot: Slot | None) -> Report | None:
        """Return the highest promise of an acceptor for one slot alone, or for all slots."""
        if slot is None:
            return self.highest_for_all.get(node)
        reports = self.slots[slot].reports.get(node, ()) if slot in self.slots else ()
        return max(reports, key=lambda report: report.ballot, default=None)

    def is_quorum(self, slot: Slot, voters: Collection[NodeId]) -> bool:
        acceptors, quorums = self.configurations.at(slot)
        return quorums.is_phase2([name for name in voters if name in acceptors])

    def ballots_with(self, slot: Slot, value: object) -> list[Ballot]:
        proposals = self.slots[slot].proposals
        return [ballot for ballot, one in proposals.items() if same_value(one.value, value)]

    def has_quorum(self, slot: Slot, ballots: list[Ballot]) -> bool:
        """Return whether a quorum has voted in one of these ballots, or in some of them that
        directly follow each other.
        """
        votes = self.slots[slot].votes
        voters: set[NodeId] = set()
        following = None
        for ballot in sorted(ballots):
            voters = {*(voters if ballot == following else ()), *votes.get(ballot, ())}
            if self.is_quorum(slot, voters):
                return True
            following = Ballot(ballot.round, ballot.leader + 1)
            if following.leader == self._leaders:
                following = Ballot(ballot.round + 1, 0)
        return False

    def may_miss_votes(self, slot: Slot, ballots: list[Ballot]) -> bool:
        """Return whether messages that are not readable may have completed a quorum."""
        facts = self.slots.get(slot) or SlotHistory()
        proposed_at = {ballot: facts.proposals[ballot].entry.index for ballot in ballots}
        if self.may_miss_proposals:
            unknown = (ballot for ballot in facts.votes if ballot not in facts.proposals)
            proposed_at = dict.fromkeys((*ballots, *unknown, NO_BALLOT), -1)
        for ballot, index in proposed_at.items():
            voters = set(facts.votes.get(ballot, ()))
            for name in self.last_unread:
                if self.may_have_voted(name, slot, ballot, index):
                    voters.add(name)
            if self.is_quorum(slot, voters):
                return True
        return False

    def proposal_of(self, vote: AnyVote) -> SentProposal | None:
        history = self.slots.get(vote.slot)
        return None if history is None else history.proposals.get(vote.ballot)

    def is_true(self, vote: AnyVote) -> bool:
        """Return whether a vote is for what was proposed in its ballot. A message may leave the
        value out, or carry its hash: then the ballot says which value is meant.
        """
        proposal = self.proposal_of(vote)
        if proposal is None:
            return self.may_miss_proposals
        value = vote.value
        return value is proposal.value or not is_value(value) or same_value(value, proposal.value)

    def describe_false(self, vote: AnyVote) -> str:
        """Return what is wrong with a vote that is not true."""
        proposal = self.proposal_of(vote)
        text = f"a vote for {describe_value(vote.value)} in ballot {tuple(vote.ballot)}"
        if proposal is None:
            return f"{text}, in which nothing was proposed"
        return f"{text}, which has the value {describe_value(proposal.value)}"

    def add_vote(self, entry: TraceEvent, vote: AnyVote) -> None:
        """Add a vote of the entry's node."""
        slot, node, ballot = vote.slot, entry.node, as_ballot(vote.ballot)
        if untold := self._untold.get(node):
            untold.pop((slot, ballot), None)
        self._look_for_record(node, slot, ballot)
        if slot < self.watermark.slot:
            return
        if not self.is_true(vote):
            for observer in self.on_false_vote:
                observer(entry, vote)
            return
        history = self.slots[slot]
        if ballot not in history.proposals and is_value(vote.value):
            self._add_proposal(entry, slot, ballot, vote.value)
        voters = history.votes.setdefault(ballot, {})
        if node in voters:
            return
        voters[node] = entry.index
        if ballot > history.bounds.get(node, NO_BALLOT):
            history.bounds[node] = ballot
        if ballot < self.bound(node, slot):
            for report in (*history.reports.get(node, ()), *self._reports_for_all[node]):
                self._compare(entry, slot, report)
        self._on_new_vote(entry, slot, ballot)

    def _look_for_record(self, node: NodeId, slot: Slot, ballot: Ballot) -> None:
        disk = self.disks.get(node)
        if disk is not None and disk.records.voted_in(slot) < ballot and disk.relies_on_records:
            disk.may_keep_state_elsewhere = self.may_hold_vote(node, slot, ballot)

    def _on_new_vote(self, entry: TraceEvent, slot: Slot, ballot: Ballot) -> None:
        history = self.slots[slot]
        is_open = history.chosen_in is None and ballot in history.proposals
        if is_open and self.is_quorum(slot, history.votes[ballot]):
            history.chosen_in, history.chosen_by = ballot, frozenset(history.votes[ballot])
            self.configurations.on_chosen(slot, history.proposals[ballot].value)
        for observer in self.on_vote:
            observer(entry, slot, ballot)

    def _on_restart(self, entry: RestartEvent) -> None:
        if is_acceptor(entry.node):
            self.disks[entry.node].restart(entry.index)

    def _on_prepare(self, entry: SendEvent) -> None:
        self._highest_round = max(self._highest_round, as_ballot(entry.message.ballot).round)

    def _on_accept(self, entry: SendEvent) -> None:
        accept = entry.message
        slot, ballot = accept.slot, as_ballot(accept.ballot)
        if slot < self.watermark.slot or not any(map(is_acceptor, entry.to)):
            return
        if ballot not in self.slots[slot].proposals:
            self._add_proposal(entry, slot, ballot, accept.value)

    def _add_proposal(self, entry: TraceEvent, slot: Slot, ballot: Ballot, value: object) -> None:
        self.slots[slot].proposals[ballot] = SentProposal(value, entry)
        for observer in self.on_proposal:
            observer(entry, slot, ballot)

    def _on_accepted(self, entry: SendEvent) -> None:
        if is_acceptor(entry.node):  # a leader may pass it on
            self.add_vote(entry, entry.message)

    def _on_promise(self, entry: SendEvent) -> None:
        promise, node = entry.message, entry.node
        if not is_acceptor(node):
            return
        highest: dict[Slot, Ballot] = {}
        for vote in promise.votes:
            self.add_vote(entry, vote)
            highest[vote.slot] = max(as_ballot(vote.ballot), highest.get(vote.slot, NO_BALLOT))
        ballot, slot = as_ballot(promise.ballot), promise.slot
        disk = self.disks.get(node)
        if disk is not None and disk.records.bound(slot) < ballot and disk.relies_on_records:
            disk.may_keep_state_elsewhere = self.may_hold_promise(node, slot, ballot)
        if slot is None:
            self._add_for_all(entry, Report(ballot, promise.from_slot or 0, highest, entry.index))
        elif slot >= self.watermark.slot:
            history, report = self.slots[slot], Report(ballot, slot, highest, entry.index)
            history.bounds[node] = max(ballot, history.bounds.get(node, NO_BALLOT))
            if _add_if_new(history.reports.setdefault(node, []), report):
                self._compare(entry, slot, report)

    def _add_for_all(self, entry: SendEvent, report: Report) -> None:
        if not _add_if_new(self._reports_for_all[entry.node], report):
            return
        known = self.highest_for_all.get(entry.node)
        if known is None or known.ballot < report.ballot:
            self.highest_for_all[entry.node] = report
        for slot in sorted(slot for slot in self.slots if slot >= report.first_slot):
            self._compare(entry, slot, report)

    def _compare(self, entry: TraceEvent, slot: Slot, report: Report) -> None:
        """Find the votes that a promise hides, of which this entry shows the one or the other."""
        for ballot, index in self._votes_hidden_by(report, entry.node, slot):
            if entry.index == max(index, report.index):
                for observer in self.on_hidden_vote:
                    observer(entry, HiddenVote(entry.node, slot, ballot, index, report))

    def _votes_hidden_by(
        self, report: Report, node: NodeId, slot: Slot
    ) -> Iterator[tuple[Ballot, int]]:
        """Yield the ballot and the index of each such vote, the highest first."""
        if slot < report.first_slot:
            return
        votes, reported = self.slots[slot].votes, report.highest.get(slot, NO_BALLOT)
        for ballot in sorted(votes, reverse=True):
            if reported < ballot < report.ballot and node in votes[ballot]:
                yield ballot, votes[ballot][node]

    def _on_any_data(self, entry: TraceEvent) -> None:
        if type(entry) is not SendEvent or type(entry.message) in _KINDS:
            return
        if is_acceptor(entry.node):
            self.last_unread[entry.node] = entry.index
            for vote in tuple(self._untold.get(entry.node, {}).values()):
                self.add_vote(entry, vote)
        elif any(map(is_acceptor, entry.to)):
            self.may_miss_proposals = True

    def _on_write(self, entry: DurableEvent) -> None:
        node = entry.node
        if not (is_acceptor(node) and self.disks[node].add(entry)):
            return
        for vote in votes_in(entry):
            if self.is_true(vote):
                self._untold.setdefault(node, {})[vote.slot, vote.ballot] = vote

    def _on_learn(self, entry: LearnEvent) -> None:
        """Follow a change of the acceptors that was chosen by votes which are not readable."""
        self.configurations.on_chosen(entry.slot, entry.value)

    def _drop(self, old: Slot, new: Slot) -> None:
        drop_below(old, new, self.slots)
        for untold in self._untold.values():
            for key in [key for key in untold if key[0] < new]:
                del untold[key]
        for reports in self._reports_for_all.values():
            drop_below(old, new, *(report.highest for report in reports))
            # If two promises report no vote in any slot that is left, the higher one says more.
            empty = [one for one in reports if not one.highest and one.first_slot <= new]
            for report in sorted(empty, key=lambda one: one.ballot)[:-1]:
                reports.remove(report)


def is_acceptor(node: NodeId) -> bool:
    return node.startswith("acceptor-")


def _add_if_new(reports: list[Report], new: Report) -> bool:
    for old in reports:
        if (old.ballot, old.first_slot, old.highest) == (new.ballot, new.first_slot, new.highest):
            return False
    reports.append(new)
    return True
