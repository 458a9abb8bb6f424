"""With `check_quorum`, a leader is primary only while a quorum of acceptors answers it.

These are the CheckQuorum and PreVote rules of Raft (Ongaro 2014, 6.2 and 9.6):

- At each heartbeat, the primary starts a check: it asks the acceptors for an answer. It steps down
  if no quorum has answered within the median of `heartbeat_timeout`. Its heartbeats end, so another
  leader takes over.
- A leader that hears no heartbeats makes the same check before it takes over. So one that cannot
  lead raises no ballot and sends no heartbeat.

Answers bind nobody, and safety does not depend on them. A late one counts for the current check.
If its own check has failed, the network is slower than the timeout assumes, and the leader waits
twice as long from then on. Otherwise no primary might ever stay long enough.

An acceptor does not answer while another leader has its lease. A leader that cannot hear the holder
of the lease, or of the only snapshot of truncated slots, cannot learn old slots by phase 1. So it
catches up through an acceptor.
"""

from collections import deque
from typing import TYPE_CHECKING

from paxos_des.names import NodeId
from paxos_des.paxos.heartbeats import SILENCE
from paxos_des.paxos.messages import CatchUp, CatchUpRequest, QuorumAck, QuorumCheck, Relayed
from paxos_des.paxos.records import Timer, set_random_timer
from paxos_des.paxos.types import NULL_BALLOT
from paxos_des.sim.delays import median_us

if TYPE_CHECKING:
    from paxos_des.paxos.leader import Leader

CHECK = Timer("check-quorum")
ATTEMPTS = 8
"""How often a check asks an acceptor. A few lost messages must not end the term of a primary."""
FAILURES_KEPT = 64


class QuorumChecker:
    """One leader's check of whether a quorum of acceptors answers it."""

    def __init__(self, leader: "Leader") -> None:
        self.leader = leader
        self.wait_us = max(median_us(leader.settings.heartbeat_timeout) // ATTEMPTS, 1)
        self.number = 0
        self.failed: deque[int] = deque(maxlen=FAILURES_KEPT)  # checks with this `wait_us`
        self.attempts = 0  # of the current check; 0 if there is none
        self.answered: set[NodeId] = set()
        self.relays = 0

    def on_beat(self) -> None:
        """Check whether the primary can go on."""
        leader = self.leader
        self._begin()
        is_preparing = leader.settings.phase1 == "stable" and not leader.proposer.current_ballot()
        if is_preparing or leader.catch_up.asked is not None:
            self._catch_up()

    def on_silence(self) -> None:
        """Check whether this leader can take over."""
        self.leader.primary_ballot = NULL_BALLOT  # the next primary may not know of that ballot
        self._begin()

    def stop(self) -> None:
        if self.attempts:
            self.attempts = 0
            self.answered.clear()
            self.leader.cancel_timer(CHECK)

    def on_message(self, sender: NodeId, message: QuorumAck | Relayed) -> None:
        if isinstance(message, Relayed):
            self._on_relayed(sender, message.source, message.content)
            return
        if message.number in self.failed:
            self.failed.clear()
            self.wait_us *= 2
        if self.attempts:
            self.answered.add(sender)
            if self._has_quorum():
                self.stop()
                if not self.leader.is_primary:
                    self.leader.follow(self.leader.name)

    def on_timer(self) -> None:
        """Ask again, or give up."""
        leader = self.leader
        if self.attempts < ATTEMPTS:
            self._ask()
            return
        self.stop()
        self.failed.append(self.number)
        was_primary = leader.is_primary
        if leader.primary is not None:
            leader.follow(None)  # it cannot know who is primary, so it must not redirect clients
        if was_primary:
            leader.primary_ballot = NULL_BALLOT
            set_random_timer(leader, SILENCE, leader.settings.heartbeat_timeout)
        else:
            self._catch_up()

    def _begin(self) -> None:
        if not self.attempts:
            self.number += 1
            self._ask()

    def _ask(self) -> None:
        leader = self.leader
        self.attempts += 1
        acceptors = leader.configurations.acceptors_from(leader.learner.first_unlearned)
        silent = tuple(name for name in acceptors if name not in self.answered)
        leader.send(silent, QuorumCheck(self.number))
        leader.set_timer_us(CHECK, self.wait_us)

    def _has_quorum(self) -> bool:
        """Whether those that have answered are enough to get the next slot chosen.

        A stable primary that has completed phase 1 needs only a quorum of phase 2.
        """
        leader, slot = self.leader, self.leader.learner.first_unlearned
        now = leader.configurations.from_slot(slot)[0]
        voters = now.acceptors_among(self.answered)
        if not now.quorums.is_phase2(voters):
            return False
        if leader.settings.phase1 == "per-slot":
            return now.quorums.is_phase1(voters)
        is_prepared = leader.proposer.current_ballot() is not None
        return is_prepared or leader.configurations.is_phase1_from(slot, self.answered)

    def _catch_up(self) -> None:
        """Ask all peers, each time through the next acceptor."""
        settings = self.leader.settings
        acceptors = (*settings.acceptors, *settings.standby_acceptors)
        self.relays += 1
        for peer in self.leader.peers:
            self._ask_through(acceptors[-self.relays % len(acceptors)], peer)

    def _ask_through(self, acceptor: NodeId, peer: NodeId) -> None:
        request = CatchUpRequest(self.leader.learner.first_unlearned)
        self.leader.send(acceptor, Relayed(self.leader.name, peer, request))

    def _on_relayed(self, through: NodeId, peer: NodeId, content: CatchUpRequest | CatchUp) -> None:
        """Answer a peer, or ask it for the next piece, through the same acceptor."""
        leader, before = self.leader, self.leader.learner.first_unlearned
        if isinstance(content, CatchUpRequest):
            piece = leader.catch_up.piece(content.from_slot)
            leader.send(through, Relayed(leader.name, peer, piece))
            return
        leader.on_message(peer, content)
        if before < leader.learner.first_unlearned < content.learned:
            self._ask_through(through, peer)
