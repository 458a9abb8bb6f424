"""The acceptor of the 2009 program: a correct version, and each bug as a subclass."""

from typing import assert_never

from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.messages import Accept, Accepted, Nack, Prepare, Promise
from paxos_des.paxos.records import Note, Promised, Voted
from paxos_des.paxos.types import Ballot, Slot, Vote

FIRST_PORT = 40_000
"""The port of `leader-0`. The next leader has the next port."""

NEVER = Ballot(-1, -1)
"""The highest ballot in a slot in which none was seen."""


class WentDeaf(Note, frozen=True, gc=False):
    """The thread of this node's message pump has ended, so the node receives nothing more."""

    why: str


class Node2009(Node):
    """A node whose message pump has a thread."""

    has_crashed = False
    """Whether the thread has ended."""

    def _crash(self, why: str) -> None:
        """End the thread, like an uncaught exception."""
        self.has_crashed = True
        self.emit(WentDeaf(why))


class Acceptor2009(Node2009):
    """Promises and votes, and tells every leader. It has no disk."""

    def __init__(self, _: NodeId, settings: ClusterConfig) -> None:
        self.leaders = settings.leaders
        self.seen: dict[Slot, Ballot] = {}  # the highest ballot
        self.votes: dict[Slot, Vote] = {}  # those that it reports
        self.agreed: set[tuple[Slot, Ballot]] = set()  # promised, and not yet voted in

    def on_message(self, sender: NodeId, message: Prepare | Accept) -> None:
        if self.has_crashed:
            return
        match message:
            case Prepare():
                self._on_propose(sender, message)
            case Accept():
                self._on_accept(sender, message)
            case _:
                assert_never(message)

    def _on_propose(self, sender: NodeId, propose: Prepare) -> None:
        slot, ballot = propose.slot, propose.ballot
        assert slot is not None, f"expected a slot, got {propose}"
        seen = self.seen.get(slot, NEVER)
        self.seen[slot] = max(seen, ballot)
        if not self._agrees(seen, ballot):
            self._refuse(sender, slot, ballot)
            return

        self.agreed.add((slot, ballot))
        self.storage.map("promises")[slot] = Promised(ballot, slot)
        self.send(sender, Promise(ballot, self._report(slot, seen), slot))

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        slot, ballot = accept.slot, accept.ballot
        if not self._expects(slot, ballot):
            self._crash(f"asked to accept {tuple(ballot)} in instance {slot}, unexpectedly")
            return
        if not self._may_vote(slot, ballot):
            self._refuse(sender, slot, ballot)
            return

        self.agreed.discard((slot, ballot))
        self.seen[slot] = max(self.seen.get(slot, NEVER), ballot)
        self._keep(Vote(slot, ballot, accept.value))
        self.storage.map("votes")[slot] = Voted(slot, ballot, accept.value)
        self.send(self.leaders, Accepted(slot, ballot, accept.value))

    # The methods that the bugs replace.

    def _agrees(self, seen: Ballot, new: Ballot) -> bool:
        """Return whether to promise `new`, if `seen` is the highest ballot so far."""
        return new >= seen

    def _report(self, slot: Slot, seen: Ballot) -> tuple[Vote, ...]:  # noqa: ARG002 - for bugs
        """Return the votes that a promise for this slot contains."""
        return (self.votes[slot],) if slot in self.votes else ()

    def _refuse(self, sender: NodeId, slot: Slot, ballot: Ballot) -> None:
        self.send(sender, Nack(ballot, self.seen[slot], slot))

    def _expects(self, slot: Slot, ballot: Ballot) -> bool:  # noqa: ARG002 - for bugs
        """Return whether the acceptor can handle an Accept in this ballot."""
        return True

    def _may_vote(self, slot: Slot, ballot: Ballot) -> bool:
        return ballot >= self.seen.get(slot, NEVER)

    def _keep(self, vote: Vote) -> None:
        """Store the highest vote, which the next promise reports."""
        kept = self.votes.get(vote.slot)
        if kept is None or vote.ballot >= kept.ballot:
            self.votes[vote.slot] = vote


class ComparesCountWithPort(Acceptor2009):
    """An acceptor compares the round of its promise with the port of the new leader.

    Ports are in the tens of thousands and rounds are small, so the comparison always holds. Tests
    do not find the bug, because they expect acceptors to promise.
    """

    def _agrees(self, seen: Ballot, new: Ballot) -> bool:
        count, port = seen.round, FIRST_PORT + seen.leader
        new_count, new_port = new.round, FIRST_PORT + new.leader
        return count < new_port or (count == new_port and port < new_count)


class ReportsPromisedBallot2009(Acceptor2009):
    """An acceptor reports its vote with the highest ballot that it has seen.

    One variable stores the highest ballot of a slot, whether it was promised or voted for. An old
    vote is then reported with the newest ballot, and wins against a higher vote.
    """

    def _report(self, slot: Slot, seen: Ballot) -> tuple[Vote, ...]:
        return (Vote(slot, seen, self.votes[slot].value),) if slot in self.votes else ()


class VotesBelowPromise(Acceptor2009):
    """An acceptor votes without checking its latest promise.

    The acceptor looks up each Accept in a dictionary of the ballots that it has promised. A higher
    promise is stored in another place, which the code does not check.
    """

    def _may_vote(self, slot: Slot, ballot: Ballot) -> bool:  # noqa: ARG002 - that is the bug
        return True


class OverwritesHigherVotes(Acceptor2009):
    """An acceptor replaces its vote with a lower one."""

    def _keep(self, vote: Vote) -> None:
        self.votes[vote.slot] = vote


class CrashesOnDuplicateAccept2009(Acceptor2009):
    """An acceptor halts on a duplicate Accept, or one that it has not promised.

    An unexpected message raises an exception, which ends the thread that handles messages. The
    process continues and its port stays open, but it never answers again.
    """

    def _expects(self, slot: Slot, ballot: Ballot) -> bool:
        return (slot, ballot) in self.agreed


class SendsNoNack2009(Acceptor2009):
    """An acceptor rejects a ballot without sending a Nack."""

    def _refuse(self, sender: NodeId, slot: Slot, ballot: Ballot) -> None:
        """Do nothing."""


class BuggyAcceptor(
    ComparesCountWithPort,
    ReportsPromisedBallot2009,
    VotesBelowPromise,
    OverwritesHigherVotes,
    CrashesOnDuplicateAccept2009,
    SendsNoNack2009,
):
    """The acceptor of the 2009 program, with all of its bugs."""
