"""Multi-Paxos whose heartbeats carry the commit point, with leases, and three mistakes."""

# ruff: noqa: ARG002, C901, PLR0912, PYI024, RET503 - written as a user would

from collections import namedtuple
from itertools import count

from paxos_des import Node, PromiseMade, VoteCast

Prepare = namedtuple("Prepare", "ballot")
Promise = namedtuple("Promise", "ballot votes")
Accept = namedtuple("Accept", "ballot slot value")
Accepted = namedtuple("Accepted", "ballot slot")
Heartbeat = namedtuple("Heartbeat", "ballot commit")
Nack = namedtuple("Nack", "ballot")
Renew = namedtuple("Renew", "ballot sent_at")
Grant = namedtuple("Grant", "ballot sent_at")
LEASE = 0.15


class Replica(Node):
    cluster_sizes = (5,)

    def on_start(self):
        self.votes, self.log = self.storage.map("votes"), {}
        self.ballot, self.leads = None, False
        self.set_timer("election", 0.2, 0.4)

    def on_timer(self, timer):
        if timer == "election":
            self.set_timer("election", 0.2, 0.4)
            self.storage["round"] = (
                max(self.storage.get("round", 0), self.storage.get("promised", (0,))[0]) + 1
            )
            self.ballot, self.leads, self.promises = (self.storage["round"], self.name), False, {}
            self.send(self.nodes, Prepare(self.ballot))
        elif self.leads:
            self.heartbeat()

    def is_committed(self, slot):
        return slot in self.log and slot not in self.pending

    def heartbeat(self):
        commit = next(slot for slot in count() if not self.is_committed(slot))
        self.send(self.nodes, Heartbeat(self.ballot, commit))
        for slot, (value, _) in self.pending.items():
            self.send(self.nodes, Accept(self.ballot, slot, value))
        self.set_timer("heartbeat", 0.05)

    def propose(self, value):
        self.pending[self.next] = (value, set())
        self.send(self.nodes, Accept(self.ballot, self.next, value))
        self.next += 1

    def learn(self, slot, value):
        self.log[slot] = value
        self.learned(slot, value)

    def on_request(self, request):
        if request in self.log.values():
            self.reply(request)
        elif self.leads:
            self.propose(request)

    def on_message(self, sender, message):
        quorum, promised = len(self.nodes) // 2 + 1, self.storage.get("promised", (0, ""))
        if isinstance(message, (Prepare, Accept, Heartbeat)):
            if message.ballot < promised:
                return self.send(sender, Nack(message.ballot))
            if message.ballot > promised:
                self.storage["promised"] = message.ballot
                self.emit(PromiseMade(message.ballot))
            self.set_timer("election", 0.2, 0.4)
        elif message.ballot != self.ballot:
            return None
        match message:
            case Prepare(ballot):
                self.send(sender, Promise(ballot, dict(self.votes)))
            case Accept(ballot, slot, value):
                self.votes[slot] = (ballot, value)
                self.emit(VoteCast(slot, ballot, value))
                self.send(sender, Accepted(ballot, slot))
            case Heartbeat(ballot, commit):
                for slot, (voted_in, value) in self.votes.items():
                    if slot < commit and voted_in == ballot and slot not in self.log:
                        self.learn(slot, value)
            case Nack():
                self.ballot, self.leads = None, False
            case Promise(_, votes) if not self.leads:
                self.promises[sender] = votes
                if len(self.promises) == quorum:
                    self.leads, self.pending, self.next = True, {}, 0
                    while any(
                        slot >= self.next for votes in self.promises.values() for slot in votes
                    ):
                        found = [
                            votes[self.next]
                            for votes in self.promises.values()
                            if self.next in votes
                        ]
                        self.propose(max(found, key=lambda vote: vote[0])[1] if found else "noop")
                    self.heartbeat()
            case Accepted(_, slot) if slot in self.pending:
                value, voters = self.pending[slot]
                voters.add(sender)
                if len(voters) == quorum:
                    del self.pending[slot]
                    self.learn(slot, value)
                    if value != "noop":
                        self.reply(value)


class CommitsForeignValue(Replica):
    """Announces a commit point that covers a value which it has learned from its successor."""

    def is_committed(self, slot):
        return slot in self.log


def put_or_get(random, client, number):
    return random.choice([("put", f"{client}/{number}"), ("get",)])


def register(state, operation):
    return (operation[1], None) if operation[0] == "put" else (state, state)


class Leased(Replica):
    cluster_sizes = (3,)
    operations, model = put_or_get, register

    def on_start(self):
        super().on_start()
        self.grants, self.granted_until = {}, self.now + LEASE

    def start_of(self, grant):
        return grant.sent_at

    def heartbeat(self):
        super().heartbeat()
        self.send(self.nodes, Renew(self.ballot, self.now))

    def on_message(self, sender, message):
        if isinstance(message, Renew):
            if message.ballot == self.storage.get("promised"):
                self.granted_until = self.now + LEASE
                self.send(sender, Grant(*message))
        elif isinstance(message, Grant):
            self.grants[sender] = (message.ballot, self.start_of(message))
        elif not isinstance(message, Prepare) or self.now >= self.granted_until:
            super().on_message(sender, message)

    def reply(self, request, result=None):
        """Answer a put only when the log has no gap before it; otherwise the client retries."""
        if request.operation[0] == "get" or len(self.log) == max(self.log) + 1:
            super().reply(request, result)

    def on_request(self, request):
        if request.operation[0] == "put":
            return super().on_request(request)
        fresh = [
            at
            for ballot, at in self.grants.values()
            if ballot == self.ballot and self.now < at + LEASE * 0.9
        ]
        if self.leads and not self.pending and len(fresh) > len(self.nodes) // 2:
            puts = list(
                dict.fromkeys(value for _, value in sorted(self.log.items()) if value != "noop")
            )
            self.reply(request, puts[-1].operation[1] if puts else None)


class LateGrant(Leased):
    """Counts a lease from the arrival of the grant."""

    def start_of(self, grant):
        return self.now


class Forgetful(Leased):
    """After a restart, forgets that it may have granted a lease."""

    def on_start(self):
        super().on_start()
        self.granted_until = 0
