"""Single-decree Paxos in which each peer is a proposer, an acceptor and a learner."""

from collections import namedtuple

from paxos_des import Node

Prepare = namedtuple("Prepare", "ballot")
Promise = namedtuple("Promise", "ballot vote")
Accept = namedtuple("Accept", "ballot value")
Accepted = namedtuple("Accepted", "ballot value")
Decided = namedtuple("Decided", "value")


class Peer(Node):
    def on_start(self):
        self.decided, self.ballot, self.waiting = None, None, []

    def on_request(self, request):
        self.waiting.append(request)
        if self.decided is not None:
            self.decide(self.decided)
        elif self.ballot is None:
            self.on_timer("propose")

    def on_timer(self, name):
        promised_round, _ = self.storage.get("promised", (0, ""))
        self.storage["round"] = max(self.storage.get("round", 0), promised_round) + 1
        self.ballot, self.promises, self.voters = (self.storage["round"], self.name), {}, set()
        self.send(self.nodes, Prepare(self.ballot))
        self.set_timer("propose", 0.1, 0.2)

    def on_message(self, sender, message):
        promised, quorum = self.storage.get("promised", (0, "")), len(self.nodes) // 2 + 1
        match message:
            case Prepare(ballot) if ballot > promised:
                self.storage["promised"] = ballot
                self.send(sender, Promise(ballot, self.storage.get("vote")))
            case Accept(ballot, value) if ballot >= promised:
                self.storage["promised"] = ballot
                self.storage["vote"] = (ballot, value)
                self.send(sender, Accepted(ballot, value))
            case Promise(ballot, vote) if ballot == self.ballot and sender not in self.promises:
                self.promises[sender] = vote
                if len(self.promises) == quorum:
                    own = ((0, ""), self.waiting[0].operation)
                    _, value = max(filter(None, self.promises.values()), default=own)
                    self.send(self.nodes, Accept(ballot, value))
            case Accepted(ballot, value) if ballot == self.ballot:
                self.voters.add(sender)
                if len(self.voters) == quorum:
                    self.send(self.peers, Decided(value))
                    self.decide(value)
            case Decided(value):
                self.decide(value)

    def decide(self, value):
        self.decided, self.ballot = value, None
        self.cancel_timer("propose")
        self.learned(0, value)
        while self.waiting:
            self.reply(self.waiting.pop(), value)
