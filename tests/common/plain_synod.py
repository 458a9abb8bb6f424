"""Single-value Paxos. Every client is told the one value that was chosen."""

from typing import NamedTuple

from paxos_des import Node, Request


class Prepare(NamedTuple):
    ballot: tuple


class Promise(NamedTuple):
    ballot: tuple
    vote: tuple | None


class Accept(NamedTuple):
    ballot: tuple
    value: str


class Accepted(NamedTuple):
    ballot: tuple


class Acceptor(Node):
    def on_start(self):
        self.env.process(self.listen())

    def listen(self):
        while True:
            sender, message = yield self.receive(Prepare, Accept)
            self.answer(sender, message)

    def answer(self, sender, message):
        if message.ballot >= self.storage.get("promised", (0, "")):
            self.storage["promised"] = message.ballot
            if isinstance(message, Prepare):
                self.handle_prepare(sender, message)
            else:
                self.handle_accept(sender, message)

    def handle_prepare(self, sender, message):
        self.send(sender, Promise(message.ballot, self.storage.get("vote")))

    def handle_accept(self, sender, message):
        self.storage["vote"] = message
        self.send(sender, Accepted(message.ballot))


class Proposer(Node):
    chosen = None

    def on_start(self):
        self.env.process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            yield from self.decide(self.name)
            self.reply(request, self.chosen)

    def decide(self, value):
        while self.chosen is None:
            self.storage["round"] = self.storage.get("round", 0) + 1
            ballot = (self.storage["round"], self.name)
            promises = yield from self.ask(Prepare(ballot), Promise)
            votes = [one.vote for one in promises if one.vote]
            proposal = max(votes).value if votes else value
            if promises and (yield from self.ask(Accept(ballot, proposal), Accepted)):
                self.chosen = proposal
                self.learned(0, proposal)
            else:
                yield self.sleep(0.01, 0.1)

    def ask(self, message, kind):
        acceptors = [name for name in self.nodes if name.startswith("acceptor")]
        self.send(acceptors, message)
        answers = {}
        while len(answers) <= len(acceptors) // 2:
            sender, answer = yield self.receive(kind, timeout=0.1)
            if answer is None:
                return []
            if answer.ballot == message.ballot:
                answers[sender] = answer
        return list(answers.values())
