"""Multi-Paxos in several shapes, which `params` select, and mistakes in its recovery of gaps."""

from typing import NamedTuple

import simpy

from paxos_des import Node, PromiseMade, VoteCast

NOOP = ()
TICK_S, RESEND_S, ELECTION_S = 0.03, 0.1, (0.3, 0.6)
PARAMS = {"intake": "direct", "sends": "together", "reports": False, "bug": "none"}


class Message(NamedTuple):
    kind: str
    ballot: tuple
    slot: int
    value: object
    to: str


class Role(Node):
    params = PARAMS

    def tell(self, targets, kind, ballot, slot=0, value=None):
        if self.params["sends"] == "together":
            self.send(targets, (kind, ballot, slot, value, ""))
        else:
            for target in targets:
                self.send(target, Message(kind, ballot, slot, value, target))

    def on_message(self, sender, message):
        getattr(self, f"got_{message[0]}")(sender, *message[1:4])


class Acceptor(Role):
    def on_start(self):
        self.votes = self.storage.map("votes")

    def admits(self, sender, ballot):
        promised = self.storage.get("promised", (0, ""))
        if ballot < promised:
            self.tell([sender], "nack", promised)
        elif ballot > promised:
            self.storage["promised"] = ballot
            if self.params["reports"]:
                self.emit(PromiseMade(ballot))
        return ballot >= promised

    def got_prepare(self, sender, ballot, first, _):
        if self.admits(sender, ballot):
            votes = {slot: vote for slot, vote in self.votes.items() if slot >= first}
            self.tell([sender], "promise", ballot, first, votes)

    def got_accept(self, sender, ballot, slot, batch):
        if self.admits(sender, ballot):
            self.votes[slot] = ballot, batch
            if self.params["reports"]:
                self.emit(VoteCast(slot, ballot, batch))
            self.tell([sender], "accepted", ballot, slot)


class Leader(Role):
    def on_start(self):
        self.acceptors = [name for name in self.nodes if not name.startswith("leader")]
        self.rivals = [name for name in self.peers if not name.startswith("acceptor")]
        self.ballot, self.role = self.storage.get("ballot", (0, "")), "follower"
        self.log, self.applied, self.done, self.pending = {}, 0, set(), {}
        self.queue, self.taken = simpy.Store(self.env), set()
        self.env.process(self.drain())
        self.set_timer("election", *ELECTION_S)

    def on_request(self, request):
        if request in self.done:
            self.reply(request)
        elif self.role == "leader" and request not in self.taken:
            self.taken.add(request)
            if self.params["intake"] == "direct":
                self.append((request,))
            else:
                self.queue.put(request)
        elif self.ballot[1] in self.rivals:
            self.redirect(request, self.ballot[1])

    def drain(self):
        while True:
            requests = [(yield self.queue.get())]
            yield self.env.timeout(TICK_S)
            while self.queue.items:
                requests.append((yield self.queue.get()))
            if self.params["intake"] == "batched":
                self.append(tuple(requests))
            else:
                for request in requests:
                    self.append((request,))

    def append(self, batch):
        if self.role == "leader":
            self.propose(self.next_slot, batch)
            self.next_slot += 1

    def propose(self, slot, batch):
        self.pending[slot] = batch, set()
        self.tell(self.acceptors, "accept", self.ballot, slot, batch)

    def on_timer(self, name):
        if name == "election":
            self.ballot = self.storage["ballot"] = self.ballot[0] + 1, self.name
            self.role, self.promises = "candidate", {}
            self.tell(self.acceptors, "prepare", self.ballot, self.applied)
            self.set_timer("election", *ELECTION_S)
        elif self.role == "leader":
            self.tell(self.rivals, "ping", self.ballot, self.applied)
            for slot, (batch, _) in self.pending.items():
                self.tell(self.acceptors, "accept", self.ballot, slot, batch)
            self.set_timer("resend", RESEND_S)

    def got_ping(self, _, ballot, *__):
        if ballot >= self.ballot and ballot[1] != self.name:
            self.ballot, self.role = ballot, "follower"
            self.set_timer("election", *ELECTION_S)

    got_nack = got_ping

    def got_promise(self, sender, ballot, _, votes):
        if (ballot, self.role) == (self.ballot, "candidate"):
            self.promises[sender] = votes
            if len(self.promises) > len(self.acceptors) // 2:
                self.take_over()

    def take_over(self):
        self.role, self.pending, self.taken, best = "leader", {}, set(), {}
        for votes in self.promises.values():
            for slot, vote in votes.items():
                best[slot] = max(vote, best.get(slot, vote), key=lambda vote: vote[0])
        self.next_slot = max([self.applied - 1, *best]) + 1
        for slot in range(self.applied, self.next_slot):
            if slot in best or self.params["bug"] == "raises":
                self.propose(slot, best[slot][1])
            elif self.params["bug"] == "stops":  # and overwrites the later slots
                self.next_slot = slot
                break
            elif self.params["bug"] != "skips":
                self.propose(slot, NOOP)
        self.cancel_timer("election")
        self.set_timer("resend", RESEND_S)

    def got_accepted(self, sender, ballot, slot, _):
        if (ballot, self.role) == (self.ballot, "leader") and slot in self.pending:
            batch, voters = self.pending[slot]
            voters.add(sender)
            if len(voters) > len(self.acceptors) // 2:
                del self.pending[slot]
                self.tell(self.rivals, "commit", ballot, slot, batch)
                self.got_commit(self.name, ballot, slot, batch)

    def got_commit(self, _, __, slot, batch):
        self.learned(slot, batch)
        self.log[slot] = batch
        while self.applied in self.log:
            for request in self.log[self.applied]:
                self.done.add(request)
                if request in self.taken:
                    self.reply(request)
            self.applied += 1


class Server(Leader, Acceptor):
    def on_start(self):
        Acceptor.on_start(self)
        Leader.on_start(self)
