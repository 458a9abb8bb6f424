"""PaxosLease in brief: a node holds the lease while a majority has granted it. It is correct."""

from dataclasses import dataclass

from paxos_des import Node

LEASE = 1.0
MARGIN = 0.8  # allows for clock drift


@dataclass(frozen=True)
class Want:
    since: float


@dataclass(frozen=True)
class Grant:
    since: float


def one_holder(nodes):
    holders = [node.name for node in nodes if node.holds()]
    assert len(holders) <= 1, f"{holders} hold the lease"


def someone_holds(nodes):
    assert any(node.holds() for node in nodes)


class Peer(Node):
    invariants = [one_holder]
    eventually = [someone_holds]

    def on_start(self):
        self.until, self.since, self.grants = 0, None, set()
        self.granted_to, self.granted_until = None, 0
        self.set_timer("try", 0.01, 0.5)

    def on_restart(self):
        self.on_start()
        self.granted_until = self.now + LEASE  # it may have granted a lease before the crash

    def holds(self):
        return self.now < self.until

    def on_timer(self, timer):
        if self.holds() or self.now >= self.granted_until:
            self.since, self.grants = self.now, set()
            self.send(self.nodes, Want(self.since))
        self.set_timer("try", *((0.2,) if self.holds() else (0.1, 0.5)))

    def on_message(self, sender, message):
        if isinstance(message, Want):
            if self.granted_to == sender or self.now >= self.granted_until:
                self.granted_to, self.granted_until = sender, self.now + LEASE
                self.send(sender, Grant(message.since))
        elif message.since == self.since:
            self.grants.add(sender)
            if len(self.grants) > len(self.nodes) // 2:
                self.until = self.start_of_lease() + LEASE * MARGIN

    def start_of_lease(self):
        return self.since


class LatePeer(Peer):
    """Broken: it counts its lease from the arrival of the grant."""

    def start_of_lease(self):
        return self.now
