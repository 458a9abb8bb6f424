"""The leader of the 2009 program: a correct version, and each bug as a subclass.

The program's `propose` message also contains a value, which no acceptor reads. So it is a Prepare
here.
"""

from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, assert_never

from paxos_des.names import NodeId, index_of
from paxos_des.node import TimerLoop, wake_loop
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.heartbeats import BEAT, SILENCE
from paxos_des.paxos.learner import Learned
from paxos_des.paxos.messages import Accept, Accepted, Heartbeat, Nack, Prepare, Promise, Request
from paxos_des.paxos.mutants.paxos_2009.acceptor import NEVER, Node2009
from paxos_des.paxos.records import Note, Timer, set_random_timer
from paxos_des.paxos.types import NOOP, Ballot, Command, Slot, Value, Vote
from paxos_des.sim.events import LearnEvent

NOTHING = Timer("nothing")
"""The message pump has had no message for `NOTHING_US`."""
DUE = Timer("due")
"""Housekeeping is due again, `DUE_US` after the last one."""

NOTHING_US = 3_000_000
DUE_US = 15_000_000


class Turned(Note, frozen=True, gc=False):
    """A leader now considers itself the primary, or no longer does."""

    into: Literal["primary", "secondary"]


@dataclass(slots=True)
class Proposal2009:
    """One proposal. The program calls it a protocol."""

    state: Literal["proposed", "agreed", "accepted", "refused"]
    """`refused` after a quorum of Nacks. The other states have the names of the program."""
    value: Value
    """The leader's own value, or the one that it has adopted."""
    # Who has answered, in order and with duplicates; promises with the votes that they report.
    agrees: list[tuple[NodeId, tuple[Vote, ...]]] = field(default_factory=list)
    rejects: list[NodeId] = field(default_factory=list)
    voters: list[NodeId] = field(default_factory=list)


class Leader2009(Node2009):
    """Proposes values while it considers itself the primary, and learns the chosen ones.

    If it crashes, its heartbeats continue.
    """

    first_reported: Slot = 0

    def __init__(self, name: NodeId, settings: ClusterConfig, told: NodeId | None) -> None:
        self.name = name
        self.peers = tuple(peer for peer in settings.leaders if peer != self.name)
        self.acceptors = settings.acceptors
        self.quorums = settings.quorums
        self.settings = settings
        self.is_primary = told == self.name
        self.counter = 0  # its last round
        self.highest: Slot = -1  # that it knows of
        self.proposals: dict[Slot, dict[Ballot, Proposal2009]] = {}
        self.decided: dict[Slot, Value] = {}
        self.own: dict[Slot, Value] = {}  # what it has proposed itself in slots without a decision
        self.taken: set[tuple[NodeId, int]] = set()  # the requests that it has received
        self.is_due = False  # whether it is time for housekeeping
        if settings.heartbeats == "on":
            self.timer_loops = (
                TimerLoop("heartbeat-sender", type(self)._send_heartbeats),
                TimerLoop("heartbeat-listener", type(self)._listen_for_heartbeats),
            )

    @property
    def history(self) -> Mapping[Slot, Value]:
        """The part of its history that it reports."""
        reported = sorted(slot for slot in self.decided if slot >= self.first_reported)
        return {slot: self.decided[slot] for slot in reported}

    def on_start(self) -> None:
        self._await_message()
        self.set_timer_us(DUE, DUE_US)
        if self.settings.heartbeats == "on":
            self.set_timer_us(BEAT, self.settings.heartbeat_interval_us)
            self._await_heartbeat()

    def on_message(
        self, sender: NodeId, message: Request | Promise | Nack | Accepted | Heartbeat
    ) -> None:
        if self.has_crashed:
            return
        self._await_message()
        match message:
            case Accepted():
                self._on_accepted(sender, message)
            case Promise() | Nack():
                if self.is_primary:
                    self._on_answer(sender, message)
            case Request():
                if self.is_primary:
                    self._on_request(message.command)
            case Heartbeat():
                self._on_heartbeat(sender)
            case _:
                assert_never(message)

    def on_nothing(self) -> None:
        """Do the housekeeping while there are no messages. The adversarial pump calls this, too."""
        if not self.has_crashed:
            self._await_message()
            if self.is_primary and self.is_due:
                self._fill_gaps()
                self._delete_proposals()

    def on_timer(self, timer: Timer) -> None:
        match timer.name:
            case "nothing":
                self.on_nothing()
            case "due":
                self.is_due = True
            case "beat" | "silence":
                wake_loop(self, timer)
            case _:
                raise AssertionError(timer)

    # Proposing.

    def _on_request(self, command: Command) -> None:
        name = (command.client, command.sequence)
        if not self._is_repeated(name):
            self.taken.add(name)
            self._propose(command)

    def _propose(self, value: Value, slot: Slot | None = None) -> None:
        """Start a proposal, in the next slot unless one is given."""
        if slot is None:
            self.highest += 1
            slot = self.highest
        self.counter += 1
        ballot = Ballot(self.counter, index_of(self.name))
        self.own[slot] = value
        self.proposals.setdefault(slot, {})[ballot] = Proposal2009("proposed", value)
        self.send(self.acceptors, Prepare(ballot, slot))

    def _on_answer(self, sender: NodeId, answer: Promise | Nack) -> None:
        slot, ballot = answer.slot, answer.ballot
        assert slot is not None, f"expected a slot, got {answer}"
        proposal = self.proposals.get(slot, {}).get(ballot)
        if proposal is None:
            self._on_unknown(slot, ballot)
        elif isinstance(answer, Promise):
            self._on_agree(sender, proposal, answer)
        else:
            self._on_reject(sender, proposal, slot, answer)

    def _on_agree(self, sender: NodeId, proposal: Proposal2009, promise: Promise) -> None:
        if proposal.state != "proposed":
            return
        proposal.agrees.append((sender, promise.votes))
        agreed = [who for who, _ in proposal.agrees]
        if not self._are_enough_answers(agreed):
            return

        slot, ballot = promise.slot, promise.ballot
        assert slot is not None, f"expected a slot, got {promise}"
        proposal.state = "agreed"
        votes = self._votes_that_count([votes for _, votes in proposal.agrees])
        highest = max(votes, key=lambda vote: vote.ballot, default=None)
        if highest is not None and highest.ballot > NEVER:
            proposal.value = highest.value
        self.trace(Phase1CompleteEvent, ballot, tuple(dict.fromkeys(agreed)), slot)
        self.send(self.acceptors, Accept(slot, ballot, proposal.value))

    def _on_reject(self, sender: NodeId, proposal: Proposal2009, slot: Slot, nack: Nack) -> None:
        if proposal.state not in ("proposed", "agreed"):
            return
        proposal.rejects.append(sender)
        if not self._are_enough_answers(proposal.rejects):
            return

        proposal.state = "refused"
        self.counter = max(self.counter, nack.promised.round)
        self._propose_again(self.own.get(slot, proposal.value), slot)

    # Learning.

    def _on_accepted(self, sender: NodeId, accepted: Accepted) -> None:
        slot, ballot, value = accepted.slot, accepted.ballot, accepted.value
        proposals = self.proposals.setdefault(slot, {})
        proposal = proposals.get(ballot)
        if proposal is None:
            proposal = proposals[ballot] = Proposal2009("agreed", value)
        if proposal.state == "accepted":
            return
        proposal.voters.append(sender)
        if not self._are_enough_votes(proposal.voters):
            return

        proposal.state = "accepted"
        self.highest = max(self.highest, slot)
        voters = tuple(dict.fromkeys(proposal.voters))
        self._decide(Learned(slot, value, ballot, voters))
        own = self.own.pop(slot, NOOP)
        if own not in (NOOP, value) and self.is_primary:
            self._on_own_value_lost(own)

    # Housekeeping.

    def _fill_gaps(self) -> None:
        """Propose a no-op in each gap, and start the timer for the next housekeeping."""
        self.is_due = False
        self.set_timer_us(DUE, DUE_US)
        for slot in range(self.first_reported, self.highest):
            if slot not in self.decided:
                self._propose(self._filler(slot), slot)

    # Heartbeats.

    def _send_heartbeats(self) -> Generator[Timer]:
        while True:
            yield BEAT
            self.set_timer_us(BEAT, self.settings.heartbeat_interval_us)
            if self.is_primary and self.peers:
                self.send(self.peers, Heartbeat())

    def _listen_for_heartbeats(self) -> Generator[Timer]:
        while True:
            yield SILENCE
            self._await_heartbeat()
            self._turn("primary")

    def _on_heartbeat(self, sender: NodeId) -> None:
        self._await_heartbeat()
        if index_of(sender) > index_of(self.name):
            self._turn("secondary")

    def _turn(self, into: Literal["primary", "secondary"]) -> None:
        if self.is_primary != (into == "primary"):
            self.is_primary = not self.is_primary
            self.emit(Turned(into))

    def _await_heartbeat(self) -> None:
        set_random_timer(self, SILENCE, self.settings.heartbeat_timeout)

    def _await_message(self) -> None:
        """Start the timer that fires when no message arrives for some time."""
        self.set_timer_us(NOTHING, NOTHING_US)

    # The methods that the bugs replace.

    def _on_unknown(self, slot: Slot, ballot: Ballot) -> None:
        """Handle an answer to an unknown proposal."""

    def _is_repeated(self, name: tuple[NodeId, int]) -> bool:
        return name in self.taken

    def _are_enough_answers(self, sources: Sequence[NodeId]) -> bool:
        return self.quorums.is_phase1(set(sources))

    def _are_enough_votes(self, sources: Sequence[NodeId]) -> bool:
        return self.quorums.is_phase2(set(sources))

    def _votes_that_count(self, reports: Sequence[tuple[Vote, ...]]) -> list[Vote]:
        """Return the votes of which the highest is adopted, given those of each promise."""
        return [vote for votes in reports for vote in votes]

    def _propose_again(self, value: Value, slot: Slot) -> None:
        """Propose a refused value again in its slot, unless that is decided."""
        if slot not in self.decided:
            self._propose(value, slot)

    def _on_own_value_lost(self, own: Value) -> None:
        """Propose its own value in a new slot, after another value was chosen in its slot."""
        self._propose(own)

    def _decide(self, learned: Learned) -> None:
        if learned.slot not in self.decided:
            self.decided[learned.slot] = learned.value
            self.trace(LearnEvent, *learned)

    def _filler(self, slot: Slot) -> Value:
        """Return the value for a gap: its own that is still in progress there, or a no-op."""
        return self.own.get(slot, NOOP)

    def _delete_proposals(self) -> None:
        """Delete old proposals: none, in the correct version."""


class ReadsLastPromiseOnly2009(Leader2009):
    """A leader reads the vote in only the promise that completes the quorum.

    The handler has the promise that completes the quorum at hand, and reads the vote in it. The
    promises before it were counted, but not stored.
    """

    def _votes_that_count(self, reports: Sequence[tuple[Vote, ...]]) -> list[Vote]:
        return list(reports[-1])


class CountsPromises2009(Leader2009):
    """A leader counts a duplicate promise twice.

    A counter is simpler than a set of names, and works as long as no message is duplicated. With
    duplicates, fewer acceptors than a majority complete a quorum.
    """

    def _are_enough_answers(self, sources: Sequence[NodeId]) -> bool:
        return self.quorums.is_phase1(sources)


class CountsVotes2009(Leader2009):
    """A leader counts a duplicate vote twice.

    The leader counts votes without a check of their senders. If the network duplicates a vote, the
    leader learns a value that only a minority has voted for.
    """

    def _are_enough_votes(self, sources: Sequence[NodeId]) -> bool:
        return self.quorums.is_phase2(sources)


class RetriesInANewSlot2009(Leader2009):
    """A leader proposes a rejected value again in a new slot, and leaves a gap.

    A refused value is proposed again in the next slot, where no other leader competes. If it had
    votes in the old slot, another leader can adopt it there, and it is chosen twice.
    """

    def _propose_again(self, value: Value, slot: Slot) -> None:  # noqa: ARG002
        self._propose(value)


class ProposesDuplicateRequests(Leader2009):
    """A leader proposes a duplicate request again.

    A request contains a value but no id, so the program cannot recognise a duplicate. If a client
    repeats a request that may be lost, it can be executed twice.
    """

    def _is_repeated(self, name: tuple[NodeId, int]) -> bool:  # noqa: ARG002 - that is the bug
        return False


class LosesOwnValue(Leader2009):
    """A leader does not propose its own value again after it has adopted another.

    A leader that finds a vote for another value has to propose that value. It stores it in the
    variable that held its own value, and the client's request is lost.
    """

    def _on_own_value_lost(self, own: Value) -> None:
        """Do nothing."""


class FillsSlotsInProgress(Leader2009):
    """A leader fills a slot with a no-op while its value is still in progress.

    A slot without a value looks like a gap, even if its proposal is only slow. The no-op is chosen,
    and the value is never proposed again.
    """

    def _filler(self, slot: Slot) -> Value:  # noqa: ARG002 - that is the bug
        return NOOP


class DeletesAcceptedProposals(Leader2009):
    """A leader deletes accepted proposals, although acceptors may still answer them."""

    def _delete_proposals(self) -> None:
        for proposals in self.proposals.values():
            for ballot in [one for one, it in proposals.items() if it.state == "accepted"]:
                del proposals[ballot]


class CrashesOnUnknownProposal(Leader2009):
    """A leader halts on a response to an unknown proposal."""

    def _on_unknown(self, slot: Slot, ballot: Ballot) -> None:
        self._crash(f"KeyError: instance {slot}, proposal {tuple(ballot)}")


class OverwritesLearnedValue2009(Leader2009):
    """A leader replaces a learned value with one that it learns later."""

    def _decide(self, learned: Learned) -> None:
        if self.decided.get(learned.slot) != learned.value:
            self.decided[learned.slot] = learned.value
            self.trace(LearnEvent, *learned)


class SkipsSlot0(Leader2009):
    """A leader neither reports nor fills slot 0."""

    first_reported = 1


class BuggyLeader(
    ReadsLastPromiseOnly2009,
    CountsPromises2009,
    CountsVotes2009,
    ProposesDuplicateRequests,
    RetriesInANewSlot2009,
    LosesOwnValue,
    FillsSlotsInProgress,
    DeletesAcceptedProposals,
    CrashesOnUnknownProposal,
    OverwritesLearnedValue2009,
    SkipsSlot0,
):
    """The leader of the 2009 program, with all of its bugs."""
