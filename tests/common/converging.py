"""Gossip and two CRDTs, with bugs that keep them from converging. The base class of each bug is its
correct twin.
"""

from collections import namedtuple

from paxos_des import Node

State = namedtuple("State", "state")  # noqa: PYI024
Add, Ack = namedtuple("Add", "key"), namedtuple("Ack", "key")  # noqa: PYI024


def converged(nodes):
    values = {node.name: node.value for node in nodes}
    assert all(one == nodes[0].value for one in values.values()), f"nodes differ: {values}"


class Gossip(Node):
    """A set that grows. Each node sends it to a random peer again and again."""

    eventually = (converged,)

    def on_start(self):
        self.value = self.storage.get("value", ())
        self.wait()

    def wait(self):
        self.set_timer("gossip", 0.1, 0.2)

    def on_timer(self, _):
        self.send(self.partner(), State(self.value))
        self.wait()

    def partner(self):
        return self.random.choice(self.peers)

    def on_request(self, request):
        self.merge((request.operation[-1],))
        self.reply(request)

    def on_message(self, _, message):
        self.merge(message.state)

    def merge(self, items):
        if not set(items) <= set(self.value):
            self.value = self.storage["value"] = tuple(sorted({*self.value, *items}))


class QuietAfterRestart(Gossip):
    def on_restart(self):
        self.on_start()
        self.cancel_timer("gossip")


class TellsOnce(Gossip):
    def on_request(self, request):
        super().on_request(request)
        self.send(self.peers, State(self.value))

    def on_timer(self, _):
        pass


class Ring(Gossip):
    """Only a fault that lasts stops it."""

    def partner(self):
        return self.nodes[(self.nodes.index(self.name) + 1) % len(self.nodes)]


class Evicts(Gossip):
    """Ignores a peer that was silent for 3 s, until a restart. Only a long fault shows that."""

    def on_start(self):
        super().on_start()
        self.heard = dict.fromkeys(self.peers, self.now)

    def partner(self):
        return self.peers

    def on_message(self, sender, message):
        if self.now - self.heard[sender] < 3:
            self.heard[sender] = self.now
            super().on_message(sender, message)


class Register(Node):
    """The last writer wins, by a Lamport clock and the writer's name."""

    eventually = (converged,)

    def on_start(self):
        self.stamp, self.value = self.storage.get("state", ((0, ""), None))
        self.set_timer("gossip", 0.1, 0.2)

    def on_timer(self, _):
        self.send(self.peers, State((self.stamp, self.value)))
        self.set_timer("gossip", 0.1, 0.2)

    def on_request(self, request):
        self.take((self.stamp[0] + 1, self.name), request.operation[-1])
        self.reply(request)

    def on_message(self, _, message):
        if self.is_newer(message.state[0]):
            self.take(*message.state)

    def is_newer(self, stamp):
        return stamp > self.stamp

    def take(self, stamp, value):
        self.stamp, self.value = self.storage["state"] = stamp, value


class NoTieBreak(Register):
    def is_newer(self, stamp):
        return stamp[0] > self.stamp[0]


class Counter(Node):
    """Each node passes each increment on, until all peers have acknowledged it."""

    eventually = (converged,)

    def on_start(self):
        self.keys = self.storage.map("keys")
        self.value = len(self.keys)
        self.unsent = {(peer, key) for peer in self.peers for key in self.keys}
        self.on_timer("resend")

    def on_timer(self, _):
        for peer, key in sorted(self.unsent):
            self.send(peer, Add(key))
        self.set_timer("resend", 0.2, 0.4)

    def on_request(self, request):
        self.add((request.client, request.number))
        self.reply(request)

    def on_message(self, sender, message):
        if isinstance(message, Add):
            self.add(message.key)
            self.send(sender, Ack(message.key))
        self.unsent.discard((sender, message.key))

    def add(self, key):
        if key not in self.keys:
            self.keys[key] = True
            self.value += 1
            self.unsent |= {(peer, key) for peer in self.peers}


class CountsTwice(Counter):
    def on_request(self, request):
        self.value += (request.client, request.number) in self.keys
        super().on_request(request)


class ForgetsUnsent(Counter):
    def on_restart(self):
        self.keys = self.storage.map("keys")
        self.value, self.unsent = len(self.keys), set()
        self.on_timer("resend")


BUGS = (QuietAfterRestart, TellsOnce, NoTieBreak, CountsTwice, ForgetsUnsent)
