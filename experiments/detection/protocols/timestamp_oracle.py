"""A timestamp oracle with standbys, as SimPy processes.

The oracle that holds a lease from a majority of the grantors issues (epoch, count) timestamps
from memory. Timestamps must rise in the order in which they are issued.
"""

from collections import namedtuple

from paxos_des import Node, Request

Acquire = namedtuple("Acquire", "nonce epoch")
Granted = namedtuple("Granted", "nonce")
Refused = namedtuple("Refused", "epoch holder")

LEASE = 0.35
MARGIN = 0.02  # for clock drift
PATIENCE = 0.12  # for the answers to one `Acquire`
RENEWAL_INTERVAL = 0.08
BACKOFF = (0.1, 1.0)  # mostly longer than a lease, so that split grants expire


def timestamps_rise(nodes, seen):
    for node in nodes:
        stamp = getattr(node, "issued", None)
        if stamp and stamp != seen.get(node.name):
            latest = seen.get("latest", (0, 0))
            assert stamp > latest, f"{node.name} issued {stamp} after {latest}"
            seen[node.name] = seen["latest"] = stamp


class Grantor(Node):
    def on_start(self):
        self.env.process(self.serve())

    def serve(self):
        epoch, holder = self.storage.get("grant", (0, None))
        expiry = self.now + LEASE if holder else 0  # a crash loses the exact time
        while True:
            sender, message = yield self.receive(Acquire)
            renews = sender == holder and message.epoch >= epoch
            if renews or (message.epoch > epoch and self.now >= expiry):
                if message.epoch > epoch:
                    epoch, holder = self.storage["grant"] = message.epoch, sender
                expiry = self.now + LEASE
                self.send(sender, Granted(message.nonce))
            else:
                self.send(sender, Refused(epoch, holder))


class Oracle(Node):
    nodes_needed = 1
    operations = [("timestamp",)]
    invariants = [timestamps_rise]

    def on_start(self):
        self.grantors = [name for name in self.nodes if name.startswith("grantor")]
        self.quorum = len(self.grantors) // 2 + 1
        self.rival = Refused(0, None)  # the highest grant that it has heard of
        self.epoch, self.lease_end = 0, 0
        self.rounds, self.count, self.issued = 0, 0, None
        self.env.process(self.contend())
        self.env.process(self.watch_rivals())
        self.env.process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            if self.now < self.lease_end:
                self.count += 1
                self.issued = (self.epoch, self.count)
                self.reply(request, self.issued)
            elif self.rival.holder in self.peers and self.rival.epoch >= self.epoch:
                self.redirect(request, self.rival.holder)

    def watch_rivals(self):
        while True:
            _, refusal = yield self.receive(Refused)
            if refusal.epoch > self.rival.epoch:
                self.rival = refusal

    def contend(self):
        while True:
            yield self.sleep(*BACKOFF)
            epoch = max(self.storage.get("epoch", 0), self.rival.epoch) + 1
            self.storage["epoch"] = epoch
            while True:
                if lease_end := (yield from self.acquire(epoch)):
                    self.epoch, self.lease_end = epoch, lease_end
                    self.believes(self.name)
                    yield self.env.timeout(RENEWAL_INTERVAL)
                elif self.now >= self.lease_end:
                    break
            self.believes(None)

    def acquire(self, epoch):
        """Ask for the lease once. Return when it ends, or None if too few grant it in time."""
        self.rounds += 1
        nonce = (epoch, self.rounds)
        asked_at = self.now
        self.send(self.grantors, Acquire(nonce, epoch))
        deadline = self.env.timeout(PATIENCE)
        granted = set()
        while len(granted) < self.quorum:
            arrival = self.receive(Granted)
            result = yield arrival | deadline
            if deadline.processed:
                return None
            sender, grant = result[arrival]
            if grant.nonce == nonce:
                granted.add(sender)
        return asked_at + LEASE - MARGIN
