"""A register on a log of Paxos instances, written as three processes on each node.

Any node proposes. It runs both phases for each slot, so there is no leader.
"""

from collections.abc import Generator
from random import Random
from typing import Any, NamedTuple, TypeVar

from paxos_des import Node, Request

PHASE_TIMEOUT_S = 0.1
BACKOFF_S = (0.005, 0.15)

T = TypeVar("T")
Process = Generator[Any, Any, T]
Ballot = tuple[int, str]
NO_BALLOT: Ballot = (0, "")


class Vote(NamedTuple):
    ballot: Ballot
    request: Request


class Prepare(NamedTuple):
    slot: int
    ballot: Ballot


class Promise(NamedTuple):
    slot: int
    ballot: Ballot
    vote: Vote | None


class Accept(NamedTuple):
    slot: int
    ballot: Ballot
    request: Request


class Accepted(NamedTuple):
    slot: int
    ballot: Ballot


class Chosen(NamedTuple):
    slot: int
    request: Request


def read_or_write(random: Random, client: str, number: int) -> tuple[str, ...]:
    return random.choice((("read",), ("write", f"{client}:{number}")))


def register(value: str | None, operation: tuple[str, ...]) -> tuple[str | None, str | None]:
    return (value, value) if operation[0] == "read" else (operation[1], None)


class ProcessPaxos(Node):
    """An acceptor, a proposer and a learner."""

    operations = staticmethod(read_or_write)
    model = staticmethod(register)

    def on_start(self) -> None:
        self.promised = self.storage.map("promised")
        self.votes = self.storage.map("votes")
        self.chosen = self.storage.map("chosen")
        self.round: int = self.storage.get("round", 0)
        self.next_slot = 0  # the first one that is not executed
        self.value: str | None = None
        self.results: dict[Request, str | None] = {}
        self.execute()
        self.start_process(self.acceptor())
        self.start_process(self.proposer())
        self.start_process(self.learner())

    def acceptor(self) -> Process[None]:
        while True:
            sender, question = yield self.receive(Prepare, Accept)
            slot, ballot = question.slot, question.ballot
            if slot in self.chosen:
                self.send(sender, Chosen(slot, self.chosen[slot]))
            elif ballot >= self.promised.get(slot, NO_BALLOT):
                self.promised[slot] = ballot
                if isinstance(question, Prepare):
                    self.send(sender, Promise(slot, ballot, self.votes.get(slot)))
                else:
                    self.votes[slot] = Vote(ballot, question.request)
                    self.send(sender, Accepted(slot, ballot))

    def proposer(self) -> Process[None]:
        while True:
            _, request = yield self.receive(Request)
            while request not in self.results:
                slot = self.next_slot
                yield from self.propose(slot, request)
                if slot not in self.chosen:
                    yield self.sleep(*BACKOFF_S)
            self.reply(request, self.results[request])

    def propose(self, slot: int, request: Request) -> Process[None]:
        """Run one ballot. It may choose the request of another node, or nothing."""
        self.round = max(self.round, self.promised.get(slot, NO_BALLOT)[0]) + 1
        self.storage["round"] = self.round
        ballot = (self.round, self.name)
        promises = yield from self.ask(Prepare(slot, ballot), Promise)
        if promises is None:
            return
        votes = [promise.vote for promise in promises if promise.vote is not None]
        if votes:
            request = max(votes, key=lambda vote: vote.ballot).request
        acceptances = yield from self.ask(Accept(slot, ballot, request), Accepted)
        if acceptances is not None:
            self.send(self.peers, Chosen(slot, request))
            self.learn(slot, request)

    def ask(self, question: Prepare | Accept, answer_type: type) -> Process[list[Any] | None]:
        """Return the answers of a majority, or None if they take too long or no longer matter."""
        self.send(self.nodes, question)
        answers: dict[str, Promise | Accepted] = {}
        while len(answers) <= len(self.nodes) // 2:
            sender, answer = yield self.receive(answer_type, Chosen, timeout=PHASE_TIMEOUT_S)
            if isinstance(answer, Chosen):
                self.learn(answer.slot, answer.request)
            if answer is None or question.slot in self.chosen:
                return None
            if isinstance(answer, Promise | Accepted) and answer.ballot == question.ballot:
                answers[sender] = answer
        return list(answers.values())

    def learner(self) -> Process[None]:
        while True:
            _, chosen = yield self.receive(Chosen)
            self.learn(chosen.slot, chosen.request)

    def learn(self, slot: int, request: Request) -> None:
        self.learned(slot, request)
        if slot not in self.chosen:
            self.chosen[slot] = request
            self.execute()

    def execute(self) -> None:
        while self.next_slot in self.chosen:
            request = self.chosen[self.next_slot]
            self.next_slot += 1
            self.value, self.results[request] = register(self.value, request.operation)
