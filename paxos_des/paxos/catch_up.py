"""Catching up: a leader that is behind asks other leaders for what is chosen.

A leader asks when

1. it restarts, or hears messages again after a failure (`begin`);
2. it has not learned what the primary had learned at its last heartbeat but one, or a slot that is
   in use stays unlearned from one heartbeat to the next (`on_heartbeat`);
3. a gap stays open from one look to the next (`watch`);
4. an acceptor has truncated slots that it does not know (`on_gone`).

A primary hears no heartbeats. If its heartbeat shows that it is behind, the others tell it what it
lacks without being asked.

The leader asks one peer for piece after piece. Each answer has up to `catch_up_batch` slots, after
a snapshot if older slots are truncated. So if no message is lost, a leader that has missed n slots
sends at most ceil(n / batch) requests. If nothing has come since the last look, it asks the next
peer. Heartbeats are looks; a timer is set only while an answer is awaited or, without heartbeats, a
gap is open.
"""

from typing import TYPE_CHECKING

from paxos_des.names import NodeId
from paxos_des.paxos.messages import CatchUp, CatchUpRequest
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import Slot

if TYPE_CHECKING:
    from paxos_des.paxos.leader import Leader

CATCH_UP = Timer("catch-up")


class PeerCatchUp:
    """Asks other leaders for what one leader has missed, and answers theirs."""

    def __init__(self, leader: "Leader") -> None:
        self.leader = leader
        self.learner = leader.learner
        self.ahead: Slot = 0  # the sender of the last heartbeat had learned all slots below
        self.wanted: Slot = 0  # some acceptor has truncated all slots below
        self.asked: NodeId | None = None  # whose answer is awaited, from `asked_from` on
        self.asked_from: Slot = 0
        self.is_ticking = False
        # The first unlearned slot at the last look, at the last call of `is_progressing`, and at
        # the last heartbeat.
        self.has_looked_at: Slot = -1
        self.waited_at: Slot = -1
        self.first_at_beat: Slot = 0

    def is_progressing(self) -> bool:
        """Whether slots were learned since the last call, and another answer is awaited."""
        first, waited_at = self.learner.first_unlearned, self.waited_at
        self.waited_at = first
        return self.asked is not None and first > waited_at

    def begin(self, primary: NodeId | None) -> None:
        """Ask for what was missed, first the primary if it is known."""
        peers = self.leader.peers
        if not peers:
            return
        self.has_looked_at = self.learner.first_unlearned
        self._ask(primary if primary in peers else self._after(self.asked))
        self._tick()

    def on_heartbeat(self, sender: NodeId, learned: Slot) -> None:
        """Ask if this leader is behind, or tell the sender if that is."""
        ahead, self.ahead = self.ahead, learned
        first = self.learner.first_unlearned
        before, self.first_at_beat = self.first_at_beat, first
        if learned < before:
            self.answer(sender, learned)
            return
        is_stuck = first == before and self.leader.next_slot > first
        if self.is_ticking or (first >= ahead and not is_stuck):
            return
        moved, self.has_looked_at = first > self.has_looked_at, first
        if self.asked is None:
            self._ask(sender)
        elif not moved:
            self._ask(self._after(self.asked))

    def start(self) -> None:
        """Set the timer if an answer is awaited, because a primary hears no heartbeats."""
        if self.asked is not None:
            self._tick()

    def watch(self) -> None:
        """Look at a gap again after a time."""
        if not self.is_ticking and self.leader.peers:
            self.has_looked_at = self.learner.first_unlearned
            self._tick()

    def on_gone(self, below: Slot) -> None:
        self.wanted = max(self.wanted, below)
        if self.learner.first_unlearned >= below:
            return
        if self.asked is None:
            self.begin(None)
        else:
            self._tick()

    def on_timer(self) -> None:
        """Ask another peer, if nothing was learned since the last look."""
        self.is_ticking = False
        first = self.learner.first_unlearned
        if self.asked is None and not self.learner.has_gap:
            return
        moved, self.has_looked_at = first > self.has_looked_at, first
        if not moved:
            self._ask(self._after(self.asked))
        self._tick()

    def on_reply(self, sender: NodeId, piece: CatchUp, *, is_news: bool) -> None:
        """Ask for the next piece, or stop if there is no more.

        A piece without news may be a late duplicate. Only an answer to the last request is the end.
        """
        first = self.learner.first_unlearned
        if is_news and piece.learned > first:
            self._ask(sender)
            return
        is_answer = sender == self.asked and piece.from_slot >= self.asked_from
        if not is_answer or piece.learned > first or self.wanted > first:
            return
        self.asked = None
        if self.is_ticking:
            self.is_ticking = False
            self.leader.cancel_timer(CATCH_UP)

    def answer(self, sender: NodeId, from_slot: Slot) -> None:
        """Send a peer one piece of what is learned, from the first slot on that it lacks."""
        self.leader.send(sender, self.piece(from_slot))

    def piece(self, from_slot: Slot) -> CatchUp:
        learner, truncation, snapshot = self.learner, self.leader.truncation, None
        if from_slot < learner.forgotten[0]:
            assert truncation is not None, f"{learner.forgotten} without truncation"
            assert truncation.snapshot is not None, f"{learner.forgotten} is in no snapshot"
            snapshot = truncation.snapshot
            from_slot = snapshot.slot
        below = min(from_slot + self.leader.settings.catch_up_batch, learner.first_unlearned)
        values = tuple(learner.learned[slot] for slot in range(from_slot, below))
        return CatchUp(from_slot, values, learner.first_unlearned, snapshot)

    def _ask(self, peer: NodeId) -> None:
        first, seen = self.learner.first_unlearned, self.leader.next_slot
        self.asked, self.asked_from = peer, first
        self.leader.send(peer, CatchUpRequest(first, seen if seen > first else 0))

    def _after(self, peer: NodeId | None) -> NodeId:
        peers = self.leader.peers
        place = -1 if peer is None else peers.index(peer)
        return peers[(place + 1) % len(peers)]

    def _tick(self) -> None:
        if not self.is_ticking:
            self.is_ticking = True
            self.leader.set_timer_us(CATCH_UP, self.leader.settings.catch_up_interval_us)
