"""How `role_rules = "v1"` judges a user's roles of Paxos: like the built-in ones, by their records.

Checks read the records `Promised` and `Voted` in the places where `Acceptor` stores them. An
acceptor is *opaque* once it has written other data, and these records are not all of its state: it
has deleted some, or has sent a promise or a vote without one. Then only its messages count.
"""

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from paxos_des.checks.check import Check, CheckContext, Observers, Verdict, drop_below
from paxos_des.checks.watermark import LowWatermark
from paxos_des.names import NodeId
from paxos_des.node.runtime.events import TruncateEvent
from paxos_des.node.values import same_value
from paxos_des.paxos.checks.acceptor_state import AcceptorStates, as_ballot
from paxos_des.paxos.checks.ballots import Promises, ReportedVotes
from paxos_des.paxos.checks.durability import Durability
from paxos_des.paxos.checks.suite import CheckSuite
from paxos_des.paxos.checks.vote_evidence import ToldVote
from paxos_des.paxos.messages import Accept, Accepted, Promise
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import Ballot, Slot, Vote
from paxos_des.sim.events import DurableEvent, RecoverEvent, RestartEvent, SendEvent, TraceEvent

_MAPS = ("promises", "votes")
_ITEMS = (*_MAPS, "promised")


class _States(AcceptorStates):
    def __init__(self) -> None:
        super().__init__()
        self.opaque: set[NodeId] = set()
        self.has_unseen_recovery = False  # an opaque acceptor has restarted

    def _on_truncate(self, entry: TruncateEvent) -> None:
        if entry.node not in self.opaque:
            super()._on_truncate(entry)

    def _on_recover(self, entry: RecoverEvent) -> None:
        if entry.refused is not None or entry.node not in self.opaque:
            super()._on_recover(entry)


class _Promises(Promises):
    _acceptors: _States

    def observers(self) -> Observers:
        return {**super().observers(), ToldVote: self._on_told}

    def _on_voted(self, entry: DurableEvent) -> None:
        if entry.node not in self._acceptors.opaque:
            super()._on_voted(entry)

    def _on_promised(self, entry: DurableEvent) -> None:
        if entry.node not in self._acceptors.opaque:
            super()._on_promised(entry)

    def _on_told(self, entry: DurableEvent) -> None:
        """Judge a vote that may be older than its message. It is known to be later than a promise
        only if that would have reported it: it covers the slot, and there is no higher vote.
        """
        vote, state = entry.value, self._states[entry.node]
        last = state.votes.get(vote.slot)
        if last is not None and as_ballot(last.ballot) > vote.ballot:
            return
        covering = (one for one, first in state.reported_from.items() if first <= vote.slot)
        highest = state.bounds.get(vote.slot, vote.ballot)
        if vote.ballot < state.promised_to_all:
            highest = max((highest, *covering))
        if vote.ballot < highest:
            self._violate(entry, "voted in", vote.slot, highest)
        state.votes[vote.slot] = vote


class _Durability(Durability):
    _acceptors: _States

    @property
    def verdict(self) -> Verdict:
        is_blind = self._acceptors.has_unseen_recovery and self.violation is None
        return "not checked" if is_blind else super().verdict


class OldRolesSuite(CheckSuite):
    """The checks of such a run."""

    states_type = _States
    _acceptors: _States

    def _make_shared(self, context: CheckContext) -> None:
        super()._make_shared(context)
        self._own = _OwnStorage(self._acceptors, self._watermark, context)

    def _make_acceptor_checks(self, context: CheckContext) -> list[Check]:
        acceptors, evidence = self._acceptors, self._evidence
        self._promises = _Promises(acceptors, evidence)
        return [
            self._promises,
            ReportedVotes(acceptors, evidence),
            _Durability(acceptors, self.votes, self._watermark, context, evidence),
        ]

    def _acceptor_observers(self, context: CheckContext, /) -> list[Observers]:
        found: list[Observers] = [{Voted: self._on_record, ToldVote: self.votes.on_voted}]
        if context.may_truncate:
            found += [{RecoverEvent: self._on_recover}, self._acceptors.observers()]
        if "promises" not in self._names:
            found.append(self._promises.observers())
        return found

    def _on_record(self, entry: DurableEvent) -> None:
        if entry.node not in self._acceptors.opaque:
            self.votes.on_voted(entry)

    def _on_recover(self, entry: RecoverEvent) -> None:
        if entry.node not in self._acceptors.opaque:
            self.votes.on_recover(entry)

    def observe(self, observers: defaultdict[type, list[Callable[[Any], None]]]) -> None:
        for key, function in self._own.observers().items():
            observers[key].append(function)
        super().observe(observers)
        self._own.on_told += observers.pop(ToldVote, ())


class _OwnStorage:
    """Finds opaque acceptors, and their votes. Its observers come before those of all checks."""

    def __init__(self, acceptors: _States, watermark: LowWatermark, context: CheckContext) -> None:
        watermark.on_rise.append(self._drop)
        self._acceptors, self._leaders = acceptors, context.leaders
        self.on_told: list[Callable[[DurableEvent], object]] = []
        self._proposals: defaultdict[Slot, dict[Ballot, SendEvent]] = defaultdict(dict)  # the first
        self._written: dict[NodeId, int] = {}  # the index of the last write of other data
        self._has_deleted: set[NodeId] = set()
        self._truncations: dict[NodeId, DurableEvent] = {}  # the last ones

    def observers(self) -> Observers:
        return {
            DurableEvent: self._on_write,
            Accept: self._on_accept,
            Accepted: self._on_vote,
            Promise: self._on_promise,
            RestartEvent: self._on_restart,
        }

    def _on_write(self, entry: DurableEvent) -> None:
        node, value, acceptors = entry.node, entry.value, self._acceptors
        if node in self._leaders:
            acceptors.opaque.add(node)  # whatever it stores is no vote
        elif node in acceptors.opaque:
            self._on_other_data(entry)
        elif type(value) is Voted and entry.item == "votes" and entry.key == value.slot:
            if node in acceptors.unstored:
                acceptors.unstored[node].pop((value.slot, as_ballot(value.ballot)), None)
        elif entry.deleted and entry.item in _ITEMS:
            self._has_deleted.add(node)
            if node in self._written:
                self._make_opaque(node)
        elif not (_is_promise(entry) or self._is_truncation(entry)):
            self._on_other_data(entry)

    def _is_truncation(self, entry: DurableEvent) -> bool:
        """Whether it raises `truncated_below`, or replaces a map in the same write."""
        last = self._truncations.get(entry.node)
        if (
            entry.item == "truncated_below"
            and type(entry.value) is int
            and entry.value > (last.value if last else 0)
        ):
            self._truncations[entry.node] = entry
            return True
        is_whole = entry.item in _MAPS and entry.key is None
        return is_whole and last is not None and entry.index <= last.index + len(_MAPS)

    def _on_other_data(self, entry: DurableEvent) -> None:
        node = entry.node
        self._written[node] = entry.index
        is_record = type(entry.value) in (Promised, Voted)
        if is_record or entry.item in _ITEMS or node in self._has_deleted:
            self._make_opaque(node)
        for vote in self._acceptors.unstored.pop(node, {}).values():
            self._tell(entry, vote)  # it has answered first, and this may be the write

    def _on_accept(self, entry: SendEvent) -> None:
        self._proposals[entry.message.slot].setdefault(as_ballot(entry.message.ballot), entry)

    def _on_promise(self, entry: SendEvent) -> None:
        promise, node = entry.message, entry.node
        if node not in self._written:
            return
        state = self._acceptors.by_node[node]
        known = state.promised_to_all if promise.slot is None else state.highest(promise.slot)
        if known < as_ballot(promise.ballot):
            self._make_opaque(node)
        for vote in promise.votes:  # a crash may have kept it from sending Accepted
            proposal = self._proposal_of(vote)
            if proposal is not None and same_value(proposal.message.value, vote.value):
                self._on_vote(entry, vote)

    def _on_vote(self, entry: SendEvent, reported: Vote | None = None) -> None:
        """Count a new vote, unless the acceptor has written nothing since it was proposed."""
        vote = reported or entry.message
        state = self._acceptors.by_node.get(entry.node)
        last = None if state is None else state.votes.get(vote.slot)
        if (
            last is not None
            and last.ballot == vote.ballot
            and (last.value is vote.value or same_value(last.value, vote.value))
        ):
            return
        voted, proposal = (
            Voted(vote.slot, as_ballot(vote.ballot), vote.value),
            self._proposal_of(vote),
        )
        if self._written.get(entry.node, -1) > (-1 if proposal is None else proposal.index):
            self._tell(entry, voted)
        elif reported is None:
            self._acceptors.unstored[entry.node][voted.slot, voted.ballot] = voted

    def _proposal_of(self, vote: Accepted | Vote) -> SendEvent | None:
        return self._proposals.get(vote.slot, {}).get(as_ballot(vote.ballot))

    def _tell(self, entry: TraceEvent, vote: Voted) -> None:
        self._make_opaque(entry.node)
        record = DurableEvent(entry.index, entry.time_us, entry.node, "votes", vote.slot, vote)
        for observer in self.on_told:
            observer(record)

    def _make_opaque(self, node: NodeId) -> None:
        """Also take it for one that has all slots: `Acceptor` has truncated only its records."""
        self._acceptors.opaque.add(node)
        state = self._acceptors.by_node[node]
        state.floor = state.truncated_below = 0

    def _on_restart(self, entry: RestartEvent) -> None:
        if entry.node in self._acceptors.opaque and entry.node not in self._leaders:
            self._acceptors.has_unseen_recovery = True
            self._make_opaque(entry.node)  # it may have refused to recover the last time

    def _drop(self, old: Slot, new: Slot) -> None:
        drop_below(old, new, self._proposals)


def _is_promise(entry: DurableEvent) -> bool:
    """Whether it is a promise, as `Acceptor` stores it."""
    promise = entry.value
    if type(promise) is not Promised or entry.key != promise.slot:
        return False
    if promise.slot is None:
        return entry.item == "promised" and promise.from_slot is not None
    return entry.item == "promises"
