"""The laws of `safety`: what holds in a safe variant of Paxos, however it is written.

They follow the invariants of Leslie Lamport's TLA+ specifications `Voting` and `Paxos`, and read
only messages. A vote counts once an `Accepted` or a `Promise` has told of it.

When an acceptor sends a custom message, the records in its `votes` are treated as announced. A
leader could also send a custom message to tell acceptors which votes it already knows. If a promise
then omits a vote, `true-promises` is not checked, but `safe-proposals` still checks the proposals.
"""

from collections.abc import Collection
from typing import ClassVar

from paxos_des.checks.check import Check, Observers, Verdict
from paxos_des.checks.values import describe_value
from paxos_des.names import NodeId, index_of
from paxos_des.node.values import same_value
from paxos_des.paxos.checks.ballot_history import (
    AnyVote,
    BallotHistory,
    HiddenVote,
    SentProposal,
)
from paxos_des.paxos.checks.counting import describe_quorum
from paxos_des.paxos.messages import Accept
from paxos_des.paxos.types import Ballot, Slot
from paxos_des.sim.events import LearnEvent, SendEvent, TraceEvent
from paxos_des.sim.link_words import join_names


class _Law(Check):
    """A law is "not checked" if it would be broken, but for a message that it cannot read."""

    _has_doubt = False

    def __init__(self, history: BallotHistory) -> None:
        self._history = history

    def observers(self) -> Observers:
        return {}  # the history calls it

    @property
    def verdict(self) -> Verdict:
        return "not checked" if self._has_doubt and self.violation is None else super().verdict


class OneValuePerBallot(_Law):
    """In each slot, a ballot has one value, and each vote in that ballot is for this value.

    `OneValuePerBallot` of `Voting`. Once a value is chosen, an acceptor may report it with any
    ballot: that can only make leaders propose it.
    """

    name: ClassVar[str] = "one-value-per-ballot"

    def __init__(self, history: BallotHistory) -> None:
        super().__init__(history)
        history.on_false_vote.append(self._on_false_vote)

    def observers(self) -> Observers:
        return {Accept: self._on_accept}

    def _on_accept(self, entry: SendEvent) -> None:
        accept = entry.message
        first = self._history.proposal_of(accept)
        if first is None or self._history.is_true(accept):
            return
        message = (
            f"slot {accept.slot}: {entry.node} proposes {describe_value(accept.value)} in ballot "
            f"{tuple(accept.ballot)}, but {first.entry.node} has {_did(first)} "
            f"{describe_value(first.value)} in the same ballot"
        )
        self.violate(entry.time_us, message, first.entry.index, entry.index)

    def _on_false_vote(self, entry: TraceEvent, vote: AnyVote) -> None:
        if self._history.slots[vote.slot].has_chosen(vote.value):
            return
        proposal = self._history.proposal_of(vote)
        message = f"slot {vote.slot}: {entry.node} tells of {self._history.describe_false(vote)}"
        self.violate(entry.time_us, message, proposal.entry.index if proposal else -1, entry.index)


class TruePromises(_Law):
    """Promises are truthful: an acceptor that promises ballot 8 and reports ballot 5 as its highest
    vote has not voted in 6 or 7, and never will.

    This is what the invariant of `Paxos` says of a message of phase 1b. Two cases can do no harm,
    and are not judged. A promise that leaves after its ballot has a value comes too late to change
    that. And once a quorum has chosen a value, every later leader hears of one of these votes, so
    no other vote needs to be reported.

    Messages of a user's own types can make a report needless, too: the leader may have said what it
    knows, or the acceptor may have sent its votes ahead. A missing vote is then "not checked".
    """

    name: ClassVar[str] = "true-promises"

    def __init__(self, history: BallotHistory) -> None:
        super().__init__(history)
        history.on_hidden_vote.append(self._on_hidden_vote)

    def _on_hidden_vote(self, entry: TraceEvent, vote: HiddenVote) -> None:
        history, report = self._history.slots[vote.slot], vote.report
        later = history.proposals.get(report.ballot)
        if later is not None and later.entry.index < report.index:
            return
        has_chosen = vote.ballot == history.chosen_in and vote.node in history.chosen_by
        if history.chosen_in is not None and not has_chosen:
            return
        has_unread = self._history.may_miss_proposals or vote.node in self._history.last_unread
        if has_unread and not vote.is_later:
            self._has_doubt = True
            return
        proposal = history.proposals.get(vote.ballot)
        value = "" if proposal is None else f" for {describe_value(proposal.value)}"
        voted, promised = f"{value} in ballot {tuple(vote.ballot)}", tuple(report.ballot)
        if vote.is_later:
            what = f"votes{voted}, but has promised ballot {promised} and reported {vote.reported}"
        else:
            what = f"promises ballot {promised} and reports {vote.reported}, but has voted{voted}"
        evidence = [one.entry.index for one in (proposal, later) if one is not None]
        message = f"slot {vote.slot}: {vote.node} {what}"
        self.violate(entry.time_us, message, *evidence, vote.shown_at, report.index)


class SafeProposals(_Law):
    """If a higher ballot proposes a different value, no quorum has chosen, or can still choose, the
    lower ballot's value.

    `SafeAt` of `Voting`, for the ballots that have a value. An acceptor can help to choose a value
    in a ballot if it has voted there, or has promised and voted nothing higher.
    """

    name: ClassVar[str] = "safe-proposals"

    def __init__(self, history: BallotHistory) -> None:
        super().__init__(history)
        history.on_proposal.append(self._on_proposal)
        history.on_vote.append(self._judge)  # promises only take acceptors away

    def _on_proposal(self, entry: TraceEvent, slot: Slot, ballot: Ballot) -> None:
        proposals = self._history.slots[slot].proposals
        for lower in sorted(proposals, reverse=True):
            if lower < ballot and not same_value(proposals[lower].value, proposals[ballot].value):
                self._compare(entry, slot, lower, ballot)
        self._judge(entry, slot, ballot)

    def _judge(self, entry: TraceEvent, slot: Slot, ballot: Ballot) -> None:
        """Compare a ballot with the first higher one that has another value."""
        proposals = self._history.slots[slot].proposals
        if ballot not in proposals:
            return
        for higher, other in proposals.items():
            if higher > ballot and not same_value(other.value, proposals[ballot].value):
                self._compare(entry, slot, ballot, higher)
                return

    def _compare(self, entry: TraceEvent, slot: Slot, lower: Ballot, higher: Ballot) -> None:
        history = self._history
        voters = history.slots[slot].votes.get(lower, {})
        acceptors, _ = history.configurations.at(slot)
        able = [name for name in acceptors if name in voters or history.bound(name, slot) <= lower]
        if not history.is_quorum(slot, able):
            return
        able = [name for name in able if name in voters or name not in history.last_unread]
        if not history.is_quorum(slot, able):
            self._has_doubt = True
            return
        low, high = (history.slots[slot].proposals[ballot] for ballot in (lower, higher))
        if history.is_quorum(slot, voters):
            choose = f"{_names(voters)} {'have' if len(voters) > 1 else 'has'} chosen"
        else:
            choose = f"{_names(able)} can still choose"
        is_now = high.entry is entry and _did(high) == "proposed"
        message = (
            f"slot {slot}: {high.entry.node} {'proposes' if is_now else f'has {_did(high)}'} "
            f"{describe_value(high.value)} in ballot {tuple(higher)}, but {choose} "
            f"{describe_value(low.value)} in ballot {tuple(lower)}"
        )
        evidence = (low.entry.index, high.entry.index, *voters.values(), entry.index)
        self.violate(entry.time_us, message, *evidence)


class LearnedIsVoted(_Law):
    """A learned value has a quorum of votes, in one ballot or in consecutive ballots.

    `ChosenAt` of `Voting` has only the first case. The second is as safe: every later leader hears
    of one of these votes or of a higher one, and no ballot between them has another value.
    """

    name: ClassVar[str] = "learned-voted"

    def observers(self) -> Observers:
        return {LearnEvent: self._on_learn}

    def _on_learn(self, entry: LearnEvent) -> None:
        history, slot = self._history, entry.slot
        if slot < history.watermark.slot or history.slots[slot].has_chosen(entry.value):
            return
        facts = history.slots[slot]
        ballots = history.ballots_with(slot, entry.value)
        if history.has_quorum(slot, ballots):
            return
        if history.may_miss_votes(slot, ballots):
            self._has_doubt = True
            return
        votes = {ballot: facts.votes[ballot] for ballot in sorted(ballots) if ballot in facts.votes}
        cast = [f"{_names(voters)} in ballot {tuple(ballot)}" for ballot, voters in votes.items()]
        has = f"only those of {'; of '.join(cast)}" if cast else "none"
        quorum = describe_quorum(*history.configurations.at(slot), 2)
        message = (
            f"slot {slot}: {entry.node} learns {describe_value(entry.value)}, which needs the "
            f"votes of {quorum} in one ballot, but has {has}"
        )
        evidence = [facts.proposals[ballot].entry.index for ballot in ballots]
        evidence += [index for voters in votes.values() for index in voters.values()]
        self.violate(entry.time_us, message, *evidence, entry.index)


def make_laws(history: BallotHistory) -> list[Check]:
    return [
        OneValuePerBallot(history),
        TruePromises(history),
        SafeProposals(history),
        LearnedIsVoted(history),
    ]


def _did(proposal: SentProposal) -> str:
    """Return what the node did that has shown a proposal. It may be a vote."""
    is_accept = type(proposal.entry) is SendEvent and type(proposal.entry.message) is Accept
    return "proposed" if is_accept else "voted for"


def _names(acceptors: Collection[NodeId]) -> str:
    return join_names(sorted(acceptors, key=index_of))
