"""The `durability` check: what a node has told others survives its crashes.

Section numbers refer to "Paxos Made Simple" (PMS).
"""

from collections import defaultdict
from collections.abc import Callable
from typing import Any, ClassVar, NamedTuple

from paxos_des.checks.check import Check, CheckContext, Observers, drop_below
from paxos_des.checks.values import describe_value
from paxos_des.checks.watermark import LowWatermark
from paxos_des.names import NodeId
from paxos_des.node.runtime.events import InstallEvent, SnapshotEvent, TruncateEvent
from paxos_des.node.values import same_value
from paxos_des.paxos.checks.acceptor_state import REFUSED, AcceptorState, AcceptorStates, as_ballot
from paxos_des.paxos.checks.vote_evidence import VoteEvidence
from paxos_des.paxos.checks.votes import Votes, has_command
from paxos_des.paxos.messages import Accepted
from paxos_des.paxos.records import Voted
from paxos_des.paxos.types import Command, Slot
from paxos_des.sim.events import (
    CompleteEvent,
    LearnEvent,
    RecoverEvent,
    RestartEvent,
    SendEvent,
    TraceEvent,
)


class _Prefix(NamedTuple):
    """All slots below `below` are in a leader's snapshot, as the entry `number` shows."""

    below: Slot = 0
    number: int = -1


class Durability(Check):
    """Crashes lose no promises, votes, snapshots or acknowledged commands. Log truncation is
    allowed.

    PMS 2.5: an acceptor uses stable storage "to maintain the information that the acceptor must
    remember". In detail:

    - After a restart, an acceptor has every promise and vote that it had made durable or sent. If
      it cannot recover them, it refuses to recover, and takes no further part.
    - No node votes, promises or learns in a slot that it has truncated.
    - After a restart, a leader learns only slots that are not in its last durable snapshot. It
      never installs a snapshot older than what it has.
    - When a client is told that its command is chosen in a slot, the command is chosen there, and
      no leader learns another value there.
    """

    name: ClassVar[str] = "durability"

    def __init__(
        self,
        acceptors: AcceptorStates,
        votes: Votes,
        watermark: LowWatermark,
        context: CheckContext,
        evidence: VoteEvidence,
    ) -> None:
        self._context = context
        self._evidence = evidence
        acceptors.on_recovered = self._on_recovered
        acceptors.on_below_floor = self._on_below_floor
        watermark.on_rise.append(self._drop)
        self._watermark = watermark
        self._acceptors = acceptors
        self._states = acceptors.by_node
        self._votes = votes
        self._answered: dict[Slot, tuple[Command, ...]] = {}
        # For each leader: its durable snapshot, and the slots in which it may not learn any more.
        self._snapshots: defaultdict[NodeId, _Prefix] = defaultdict(_Prefix)
        self._floors: defaultdict[NodeId, _Prefix] = defaultdict(_Prefix)

    def observers(self) -> Observers:
        observers: dict[type, Callable[[Any], None]] = {
            LearnEvent: self._on_learn,
            CompleteEvent: self._on_complete,
        }
        if self._context.may_truncate:
            observers |= {
                SnapshotEvent: self._on_snapshot,
                InstallEvent: self._on_install,
                TruncateEvent: self._on_truncate,
                RestartEvent: self._on_restart,
            }
        if self._context.may_recover:
            # There are many votes; only a node that can restart from disk can lose one.
            observers[Accepted] = self._on_accepted
        return observers

    def _on_accepted(self, entry: SendEvent) -> None:
        """Remember a vote that was sent before it was durable: a leader may have counted it."""
        accepted = entry.message
        slot, ballot, value = accepted.slot, accepted.ballot, accepted.value
        state = self._states.get(entry.node)
        if state is None:
            return
        if slot in state.votes and as_ballot(state.votes[slot].ballot) >= as_ballot(ballot):
            return
        if slot >= state.floor:
            state.unsynced_votes[slot] = Voted(slot, as_ballot(ballot), value)

    def _on_recovered(
        self, entry: RecoverEvent, state: AcceptorState, found: AcceptorState
    ) -> None:
        """Compare what an acceptor found on its disk with what it had promised and voted."""
        node, ballot = entry.node, state.promised_to_all
        if found.promised_to_all < ballot:
            promise = f"its promise of ballot {tuple(ballot)} for all slots"
            self._lost(entry, promise, self._evidence.bound_of(node, 0, ballot))
        for vote in (*state.votes.values(), *state.unsynced_votes.values()):
            if not _has_vote(found, vote):
                fact = ("vote", node, vote.slot, as_ballot(vote.ballot))
                self._lost(entry, _describe_vote(vote), self._evidence.number_of(*fact))
        for slot, ballot in state.bounds.items():
            if found.highest(slot) < ballot:
                promise = f"its promise of ballot {tuple(ballot)} in slot {slot}"
                self._lost(entry, promise, self._evidence.bound_of(node, slot, ballot))

    def _lost(self, entry: RecoverEvent, what: str, number: int) -> None:
        self.violate(entry.time_us, f"{entry.node} restarted without {what}", number, entry.index)

    def _on_below_floor(
        self, entry: TraceEvent, slot: Slot, did: str, state: AcceptorState
    ) -> None:
        if state.floor == REFUSED:
            reason = "it had refused to recover after its restart"
            cause = self._evidence.number_of("refusal", entry.node)
        elif 0 <= slot < state.truncated_below:
            reason = f"it had truncated all slots below {state.truncated_below}"
            cause = self._evidence.number_of("truncation", entry.node, state.truncated_below)
        else:
            return  # a negative slot, in a damaged trace
        self.violate(
            entry.time_us, f"slot {slot}: {entry.node} {did}, although {reason}", cause, entry.index
        )

    def _on_snapshot(self, entry: SnapshotEvent) -> None:
        snapshot = _Prefix(entry.slot, entry.index)
        self._snapshots[entry.node] = max(self._snapshots[entry.node], snapshot)

    def _on_install(self, entry: SnapshotEvent) -> None:
        floor = self._floors[entry.node]
        if entry.slot < floor.below:
            message = (
                f"{entry.node} installed a snapshot of the slots below {entry.slot}, "
                f"although it already had one of the slots below {floor.below}"
            )
            self.violate(entry.time_us, message, floor.number, entry.index)
        # An installed snapshot may be lost in a crash until a `snapshot` entry says it is durable.
        self._floors[entry.node] = max(floor, _Prefix(entry.slot, entry.index))

    def _on_truncate(self, entry: TruncateEvent) -> None:
        floor = _Prefix(entry.below, entry.index)
        self._floors[entry.node] = max(self._floors[entry.node], floor)

    def _on_restart(self, entry: TraceEvent) -> None:
        self._floors[entry.node] = self._snapshots[entry.node]

    def _on_learn(self, entry: LearnEvent) -> None:
        slot = entry.slot
        floor = self._floors[entry.node]
        if 0 <= slot < floor.below:
            message = (
                f"slot {slot}: {entry.node} learned {describe_value(entry.value)}, "
                f"although it already had a snapshot of the slots below {floor.below}"
            )
            self.violate(entry.time_us, message, floor.number, entry.index)
        for answered in self._answered.get(slot, ()):
            if has_command(entry.value, answered):
                continue
            message = (
                f"slot {slot}: {entry.node} learned {describe_value(entry.value)}, although "
                f"{answered.client} was told that {describe_value(answered)} is chosen there"
            )
            self.violate(
                entry.time_us, message, self._evidence.number_of("answer", slot), entry.index
            )

    def _on_complete(self, entry: CompleteEvent) -> None:
        slot, command = entry.slot, entry.command
        if slot is None or slot < self._watermark.slot:
            return
        self._answered[slot] = (*self._answered.get(slot, ()), command)
        if not self._votes.has_chosen_command(slot, command):
            message = (
                f"slot {slot}: {entry.node} was told that {describe_value(command)} is chosen, "
                "but no quorum had voted for it in one ballot"
            )
            self.violate(entry.time_us, message, entry.index)

    def _drop(self, old: Slot, new: Slot) -> None:
        drop_below(old, new, self._answered)


def _has_vote(state: AcceptorState, vote: Voted) -> bool:
    """Whether an acceptor found a vote on its disk, or one in a higher ballot. The latter may have
    become durable just before the crash, so that the trace does not show it.
    """
    if vote.slot not in state.votes:
        return False
    ballot, found = as_ballot(vote.ballot), state.votes[vote.slot]
    if found.ballot < ballot:
        return False
    return found.ballot > ballot or same_value(found.value, vote.value)


def _describe_vote(vote: Voted) -> str:
    value, ballot = describe_value(vote.value), tuple(vote.ballot)
    return f"its vote for {value} in slot {vote.slot}, ballot {ballot}"
