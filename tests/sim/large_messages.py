"""Protocols with large messages: correct ones, and their bugs, which need a `bandwidth`."""

from dataclasses import dataclass

from experiments.raft.raft import Raft
from paxos_des import Node


@dataclass(frozen=True)
class Snapshot:
    number: int
    wire_size: int = 1_000_000


@dataclass(frozen=True)
class Installed:
    number: int


@dataclass(frozen=True)
class Switch:
    pass


class ChunkedSnapshot(Raft):
    """A new leader sends a snapshot to its followers: a small part with each heartbeat."""

    chunk = 10_000

    def on_vote(self, sender, message):
        self.unsent = 1_000_000
        super().on_vote(sender, message)

    def send_heartbeats(self):
        if self.unsent:
            self.unsent -= self.chunk
            self.send(self.peers, Snapshot(self.current_term, self.chunk))
        super().send_heartbeats()

    def on_message(self, sender, message):
        if not isinstance(message, Snapshot):
            super().on_message(sender, message)


class WholeSnapshot(ChunkedSnapshot):
    chunk = 1_000_000


class PatientTransfer(Node):
    """Answers requests once a peer has its snapshot. Each attempt gets twice the time."""

    growth = 2

    def on_start(self):
        self.attempt, self.timeout, self.is_copied = 0, 0.4, False
        self.on_timer("retry")

    def on_timer(self, _):
        self.attempt += 1
        self.send(self.peers, Snapshot(self.attempt, 500_000))
        self.set_timer("retry", self.timeout)
        self.timeout = min(self.growth * self.timeout, 1.6)

    def on_message(self, sender, message):
        if isinstance(message, Snapshot):
            self.send(sender, Installed(message.number))
        elif message.number == self.attempt:
            self.is_copied = True
            self.cancel_timer("retry")

    def on_request(self, request):
        if self.is_copied:
            self.reply(request)


class RestartedTransfer(PatientTransfer):
    growth = 1


class ConfirmedSwitch(Node):
    """The first node sends a snapshot, and tells the others to use it once they have it."""

    def on_start(self):
        if self.name == self.nodes[0]:
            self.send(self.peers, Snapshot(1))
            self.set_timer("switch", 0.5)

    def on_timer(self, _):
        pass

    def on_message(self, sender, message):
        if isinstance(message, Snapshot):
            self.storage["snapshot"] = message.number
            self.send(sender, Installed(message.number))
        elif isinstance(message, Installed):
            self.send(sender, Switch())
        else:
            assert "snapshot" in self.storage, "it switches without the snapshot"


class TimedSwitch(ConfirmedSwitch):
    def on_timer(self, _):
        self.send(self.peers, Switch())
