"""Multi-Paxos with leased reads, and two ways to read under a lease that has ended."""

# ruff: noqa: PYI024 - as in the starter

from collections import namedtuple
from collections.abc import Generator
from contextlib import suppress
from random import Random
from typing import Any

import simpy

from paxos_des import Node, PromiseMade, Request, VoteCast

Heartbeat = namedtuple("Heartbeat", "ballot")
Prepare = namedtuple("Prepare", "ballot slot heir_of")  # covers this slot and all later ones
Promise = namedtuple("Promise", "ballot slot votes")
Accept = namedtuple("Accept", "ballot slot value")
Accepted = namedtuple("Accepted", "ballot slot")
Rejected = namedtuple("Rejected", "ballot")  # the higher ballot that the acceptor has promised
TakeOver = namedtuple("TakeOver", "ballot")
Renew = namedtuple("Renew", "ballot sent")
Renewed = namedtuple("Renewed", "ballot sent")

Process = Generator[simpy.Event, Any, Any]
NO_BALLOT = (0, "")
HEARTBEAT_INTERVAL = 0.05  # all times are in seconds
ELECTION_TIMEOUT = (0.15, 0.3)
RESEND_INTERVAL = 0.1
LEASE = 0.15  # acceptors ignore other leaders for this long; the holder counts on 80 % of it
QUORUMS = {"q1": None, "q2": None}  # sizes for phases 1 and 2; None means a majority


def put_or_get(random: Random, client: str, number: int) -> tuple[str, ...]:
    """Generate a client's next operation. Unique values make a lost write visible."""
    key = random.choice("xy")
    return random.choice([("put", key, f"{client}/{number}"), ("get", key)])


def key_value_store(state: dict[str, str] | None, operation: tuple[str, ...]) -> tuple[Any, Any]:
    """Return the next state and the result that a single server would give."""
    state, (name, key, *values) = state or {}, operation
    next_state = {**state, key: values[0]} if name == "put" else state
    return next_state, state.get(key)  # a put returns the old value, which exposes a repeated put


class Acceptor(Node):
    """Keeps its promise and its votes in `storage`, which survives a crash."""

    params = QUORUMS

    def on_start(self) -> None:
        self.env.process(self.acceptor())

    def acceptor(self) -> Process:
        votes = self.storage.map("votes")
        holder, until = None, self.now + LEASE  # a lease may have been granted before a crash
        while True:
            sender, message = yield self.receive(Prepare, Accept, Renew)
            promised = self.storage.get("promised", NO_BALLOT)
            if message.ballot < promised:
                self.send(sender, Rejected(promised))
                continue
            if isinstance(message, Renew):
                if message.ballot == promised:
                    holder, until = message.ballot, self.now + LEASE
                    self.send(sender, Renewed(*message))
                continue
            is_heir = holder is not None and getattr(message, "heir_of", None) == holder
            if message.ballot != promised and self.now < until and not is_heir:
                continue
            self.storage["promised"] = message.ballot
            if isinstance(message, Accept):
                votes[message.slot] = message
                self.emit(VoteCast(message.slot, message.ballot, message.value, self.params["q2"]))
                self.send(sender, Accepted(message.ballot, message.slot))
            else:
                later = tuple(vote for vote in votes.values() if vote.slot >= message.slot)
                self.emit(PromiseMade(message.ballot))
                self.send(sender, Promise(message.ballot, message.slot, later))


class Leader(Node):
    """Appends the requests of clients to a replicated log, and applies them in order."""

    nodes_needed = 1
    params = QUORUMS
    operations = put_or_get
    model = key_value_store

    def on_start(self) -> None:
        self.acceptors = [name for name in self.nodes if name.startswith("acceptor")]
        self.other_leaders = [name for name in self.peers if name.startswith("leader")]
        self.ballot = self.storage.get("ballot", NO_BALLOT)  # the highest one seen
        self.log: list[Request] = []
        self.state: dict[str, str] = {}
        self.results: dict[Request, str | None] = {}
        self.requests = simpy.Store(self.env)
        self.renewed: dict[str, float] = {}
        self.handing_over = False
        self.env.process(self.renewals())
        self.env.process(self.elections())

    def on_request(self, request: Request) -> None:
        _, primary = self.ballot
        if primary in self.other_leaders:
            self.redirect(request, primary)
        else:
            self.requests.put(request)

    def elections(self) -> Process:
        while True:
            heir_of = yield self.env.process(self.follower())
            ballot = self.ballot = self.storage["ballot"] = (self.ballot[0] + 1, self.name)
            self.believes(self.name)
            self.renewed, self.handing_over = {}, False
            leader = self.env.process(self.leader(ballot, heir_of))
            self.on_campaign(ballot, leader)
            self.env.process(self.heartbeats(ballot, leader))
            while self.ballot == ballot:
                _, message = yield self.receive(Heartbeat, Rejected)
                self.ballot = max(self.ballot, message.ballot)
            self.believes(None)
            leader.interrupt()

    def follower(self) -> Process:
        """Return when the heartbeats stop."""
        while True:
            heartbeat = self.receive(Heartbeat, TakeOver)
            result = yield heartbeat | self.sleep(*ELECTION_TIMEOUT)
            if heartbeat not in result:
                return
            primary, message = result[heartbeat]
            if isinstance(message, TakeOver):
                if message.ballot == self.ballot:
                    return message.ballot
                continue
            self.ballot = max(self.ballot, message.ballot)
            self.believes(primary)
            while self.requests.items:
                self.redirect((yield self.requests.get()), primary)

    def heartbeats(self, ballot: tuple[int, str], leader: simpy.Process) -> Process:
        while leader.is_alive:
            self.send(self.other_leaders, Heartbeat(ballot))
            self.send(self.acceptors, Renew(ballot, self.now))
            yield self.env.timeout(HEARTBEAT_INTERVAL)

    def on_campaign(self, ballot: tuple[int, str], leader: simpy.Process) -> None:
        """Start further processes of a ballot."""

    def renewals(self) -> Process:
        while True:
            sender, reply = yield self.receive(Renewed)
            if reply.ballot == self.ballot:
                self.renewed[sender] = max(reply.sent, self.renewed.get(sender, 0))

    def has_lease(self) -> bool:
        fresh = [sent for sent in self.renewed.values() if self.now < sent + 0.8 * LEASE]
        return not self.handing_over and len(fresh) > len(self.acceptors) // 2

    def leader(self, ballot: tuple[int, str], heir_of: tuple[int, str] | None) -> Process:
        with suppress(simpy.Interrupt):
            promises = yield from self.ask_quorum(Prepare(ballot, len(self.log), heir_of), Promise)
            votes = [vote for promise in promises for vote in promise.votes]
            # There are no gaps: a slot is proposed only after the previous one is chosen.
            while candidates := [vote for vote in votes if vote.slot == len(self.log)]:
                highest = max(candidates, key=lambda vote: vote.ballot)
                yield from self.append(ballot, highest.value)
            while True:
                with self.requests.get() as next_request:  # an interrupt cancels it
                    request = yield next_request
                if request.operation[0] == "get" and self.has_lease():
                    self.reply(request, self.state.get(request.operation[1]))
                    continue
                if request not in self.results:  # clients retry
                    yield from self.append(ballot, request)
                self.reply(request, self.results[request])

    def append(self, ballot: tuple[int, str], request: Request) -> Process:
        slot = len(self.log)
        yield from self.ask_quorum(Accept(ballot, slot, request), Accepted)
        self.log.append(request)
        self.learned(slot, request)
        match request.operation:
            case ("put", key, value):
                self.results[request], self.state[key] = self.state.get(key), value
            case ("get", key):
                self.results[request] = self.state.get(key)

    def ask_quorum(self, message: Prepare | Accept, reply_type: type) -> Process:
        """Resend a message until a quorum of the acceptors has replied; return the replies."""
        size = self.params["q1" if reply_type is Promise else "q2"] or len(self.acceptors) // 2 + 1
        replies = {}
        while True:
            self.send(self.acceptors, message)
            deadline = self.env.timeout(RESEND_INTERVAL)
            while not deadline.processed:
                arrival = self.receive(reply_type)
                result = yield arrival | deadline
                if arrival in result:
                    sender, reply = result[arrival]
                    if (reply.ballot, reply.slot) == (message.ballot, message.slot):
                        replies[sender] = reply
                if len(replies) >= size:
                    return list(replies.values())


class HandsOver(Leader):
    def on_campaign(self, ballot: tuple[int, str], leader: simpy.Process) -> None:
        self.env.process(self.hand_over(ballot, leader))

    def hand_over(self, ballot: tuple[int, str], leader: simpy.Process) -> Process:
        """Ask another leader to take over. This ballot never uses its lease again."""
        yield self.sleep(0.3, 1.0)
        if leader.is_alive and self.other_leaders:
            self.handing_over = True
            self.send(self.other_leaders[0], TakeOver(ballot))


class GivesUpHandover(HandsOver):
    """Uses its lease again, although the request to take over may still arrive."""

    def hand_over(self, ballot: tuple[int, str], leader: simpy.Process) -> Process:
        yield from super().hand_over(ballot, leader)
        yield self.env.timeout(ELECTION_TIMEOUT[0])
        if leader.is_alive:
            self.handing_over = False


class PollsLease(Leader):
    """Notices the end of its lease only at the next periodic check."""

    def on_start(self) -> None:
        super().on_start()
        self.leased = False
        self.env.process(self.watch_lease())

    def on_campaign(self, _ballot: tuple[int, str], _leader: simpy.Process) -> None:
        self.leased = False

    def watch_lease(self) -> Process:
        while True:
            yield self.env.timeout(LEASE / 2)
            self.leased = super().has_lease()

    def has_lease(self) -> bool:
        return self.leased
