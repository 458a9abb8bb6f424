"""Atomic broadcast in the style of Zab, as SimPy processes.

Any peer may open an epoch. It adopts the most recent history of a majority, installs that history
on its followers in one write, and then extends it.
"""

from collections import namedtuple

from paxos_des import Node, Request

Transaction = namedtuple("Transaction", "epoch request")
NewEpoch = namedtuple("NewEpoch", "epoch")
Joined = namedtuple("Joined", "epoch synced history")
Propose = namedtuple("Propose", "epoch start transactions committed")
Ack = namedtuple("Ack", "epoch length")

HEARTBEAT = 0.06
DISCOVERY_TIMEOUT = 0.15
SILENCE = (0.2, 0.5)


def increments(random, _client, _number):
    return ("add", random.randint(1, 9))


def counter(state, operation):
    total = (state or 0) + operation[1]
    return total, total


def recency(joined):
    """Rank a history by the epoch whose leader installed it, and then by its length."""
    return joined.synced, len(joined.history)


class Peer(Node):
    operations = increments
    model = counter

    def on_start(self):
        self.epoch = self.storage.get("epoch", 0)
        self.synced, self.history = self.storage.get("history", (0, ()))
        self.majority = len(self.nodes) // 2 + 1
        self.leader, self.contact = None, self.env.event()
        self.delivered, self.total, self.results = 0, 0, {}
        self.env.process(self.elections())
        self.env.process(self.follower())
        self.env.process(self.front_end())

    def join(self, epoch):
        if epoch > self.epoch:
            self.epoch = self.storage["epoch"] = epoch
            self.follow(None)

    def follow(self, leader):
        self.leader = leader
        self.believes(leader)

    def keep(self, history):
        self.synced, self.history = self.storage["history"] = self.epoch, history

    def follower(self):
        while True:
            sender, message = yield self.receive(NewEpoch, Propose)
            if isinstance(message, NewEpoch) and message.epoch > self.epoch:
                self.join(message.epoch)
                self.send(sender, Joined(self.epoch, self.synced, self.history))
            elif isinstance(message, Propose) and message.epoch >= self.epoch:
                self.join(message.epoch)
                self.follow(sender)
                # `start` is a length that this peer acknowledged in this epoch, or zero.
                history = self.history[: message.start] + message.transactions
                if self.synced < self.epoch or len(history) > len(self.history):
                    self.keep(history)
                self.deliver(message.committed)
                self.send(sender, Ack(self.epoch, len(self.history)))
            else:
                self.send(sender, Ack(self.epoch, 0))  # tells a stale leader of the new epoch
                continue
            if not self.contact.triggered:
                self.contact.succeed()

    def front_end(self):
        while True:
            _, request = yield self.receive(Request)
            if request in self.results:
                self.reply(request, self.results[request])
            elif self.leader == self.name:
                self.keep((*self.history, Transaction(self.epoch, request)))
                self.propose()
            elif self.leader:
                self.redirect(request, self.leader)

    def elections(self):
        while True:
            self.contact = self.env.event()
            yield self.contact | self.sleep(*SILENCE)
            if not self.contact.triggered and (yield from self.discover()):
                yield from self.lead()

    def discover(self):
        """Open an epoch and adopt a history. Return whether a majority joined."""
        self.join(epoch := self.epoch + 1)
        self.send(self.peers, NewEpoch(epoch))
        joined = {self.name: Joined(epoch, self.synced, self.history)}
        deadline = self.env.timeout(DISCOVERY_TIMEOUT)
        while len(joined) < self.majority:
            arrival = self.receive(Joined, Ack)
            result = yield arrival | deadline
            if arrival not in result:
                return False
            sender, message = result[arrival]
            self.join(message.epoch)
            if isinstance(message, Joined) and message.epoch == epoch:
                joined[sender] = message
        if self.epoch != epoch:
            return False
        self.keep(max(joined.values(), key=recency).history)
        return True

    def lead(self):
        self.follow(self.name)
        self.acked = dict.fromkeys(self.peers, 0)
        while self.leader == self.name:
            self.propose()
            heartbeat = self.env.timeout(HEARTBEAT)
            while self.leader == self.name and not heartbeat.processed:
                arrival = self.receive(Ack)
                result = yield arrival | heartbeat
                if arrival in result:
                    self.count(*result[arrival])

    def propose(self):
        for peer, start in self.acked.items():
            self.send(peer, Propose(self.epoch, start, self.history[start:], self.delivered))

    def count(self, sender, ack):
        self.join(ack.epoch)
        if self.leader == self.name and ack.epoch == self.epoch:
            self.acked[sender] = max(self.acked[sender], ack.length)
            self.deliver(sorted([len(self.history), *self.acked.values()])[-self.majority])

    def deliver(self, length):
        for _, request in self.history[self.delivered : length]:
            self.learned(self.delivered, request)
            self.delivered += 1
            if request not in self.results:
                self.total, self.results[request] = counter(self.total, request.operation)
                if self.leader == self.name:
                    self.reply(request, self.results[request])
