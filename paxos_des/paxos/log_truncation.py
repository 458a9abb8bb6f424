"""Log truncation: slots are deleted once they are in the durable snapshots of all running leaders.

The other leaders answer the primary's heartbeats with `Standing`. So the primary knows which slots
are in all snapshots, and tells all leaders and acceptors to truncate them: `Forget`. It does not
wait for a leader that was silent for `peer_timeout_us`. Such a leader gets a snapshot later.

This is safe with any number of snapshots: a slot in a snapshot is chosen, and an acceptor that has
truncated it answers only `Gone`, so no other value can be chosen there. Waiting for all leaders
serves liveness: some leader can always tell what was chosen.
"""

from typing import TYPE_CHECKING

from paxos_des.names import NodeId
from paxos_des.node.runtime.events import TruncateEvent
from paxos_des.paxos.messages import Forget, Snapshot, Standing
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import Slot

if TYPE_CHECKING:
    from paxos_des.paxos.leader import Leader

LOST = Timer("lost")


class LogTruncation:
    """One leader's last snapshot, and what it knows of the others'."""

    def __init__(self, leader: "Leader", every: int) -> None:
        self.leader = leader
        self.every = every  # slots between two snapshots
        self.snapshot: Snapshot | None = None
        self.told: Slot = 0  # all slots below may be truncated
        self.progress: dict[NodeId, Slot] = {}  # of peers' snapshots, except for lost peers
        self.heard: set[NodeId] = set()  # since the last look

    @property
    def held(self) -> Slot:
        """The first slot that is not in this leader's snapshot."""
        return 0 if self.snapshot is None else self.snapshot.slot

    def start(self) -> None:
        """Start to collect the progress of all peers, because the leader is primary."""
        self.progress = dict.fromkeys(self.leader.peers, 0)
        self.heard.clear()
        self._set_lost()

    def stop(self) -> None:
        self.progress.clear()
        if self.leader.peers:
            self.leader.cancel_timer(LOST)

    def answer(self, sender: NodeId) -> None:
        """Answer a heartbeat of the primary."""
        self.leader.send(sender, Standing(self.leader.learner.first_unlearned, self.held))

    def on_message(self, sender: NodeId, message: Standing | Forget) -> None:
        """Truncate the log, or note the progress of a peer."""
        if isinstance(message, Forget):
            self.on_forget(message.below)
        elif self.leader.is_primary:
            self.heard.add(sender)
            self.progress[sender] = message.snapshot
            self.broadcast_truncate()

    def on_lost(self) -> None:
        """Ignore the peers that were silent since the last look."""
        for peer in self.leader.peers:
            if peer not in self.heard:
                self.progress.pop(peer, None)
        self.heard.clear()
        self.broadcast_truncate()
        self._set_lost()

    def broadcast_truncate(self) -> None:
        """Tell all nodes to truncate the slots that are in all snapshots."""
        below = min(self.held, min(self.progress.values(), default=self.held))
        if below <= self.told:
            return
        forget, settings = Forget(below), self.leader.settings
        self.leader.send((*settings.acceptors, *settings.standby_acceptors), forget)
        if self.leader.peers:
            self.leader.send(self.leader.peers, forget)
        self.on_forget(below)

    def on_forget(self, below: Slot) -> None:
        """Truncate slots that are in the own snapshot, and the rest after the next one."""
        self.told = max(self.told, below)
        self.keep(self.snapshot)

    def keep(self, snapshot: Snapshot | None) -> None:
        """Set the last snapshot, and truncate the slots that it has and the others have too."""
        self.snapshot = snapshot
        below = min(self.told, self.held)
        if below > self.leader.learner.forgotten[0]:
            self.leader.learner.forget(below)
            self.leader.trace(TruncateEvent, below, waits=True)

    def _set_lost(self) -> None:
        if self.leader.peers:
            self.leader.set_timer_us(LOST, self.leader.settings.peer_timeout_us)
