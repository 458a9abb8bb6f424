"""Pipelined Multi-Paxos in plain SimPy, with an adapter for each role. Time is in milliseconds."""

import random
from dataclasses import dataclass
from typing import Any, NamedTuple

import simpy

from paxos_des import Node


class Ballot(NamedTuple):
    n: int
    owner: str


BOTTOM = Ballot(0, "")
NOOP = "noop"


@dataclass(frozen=True)
class P1a:
    ballot: Ballot


@dataclass(frozen=True)
class P1b:
    ballot: Ballot
    accepted: dict


@dataclass(frozen=True)
class P2a:
    ballot: Ballot
    slot: int
    value: Any


@dataclass(frozen=True)
class P2b:
    ballot: Ballot
    slot: int


@dataclass(frozen=True)
class Nack:
    ballot: Ballot


@dataclass(frozen=True)
class Decide:
    slot: int
    value: Any


@dataclass(frozen=True)
class Beat:
    ballot: Ballot


class Acceptor:
    def __init__(self, env, send, disk):
        self.env, self.send, self.disk = env, send, disk
        self.promised = disk.get("promised", BOTTOM)
        self.accepted = dict(disk.get("accepted", {}))
        self.inbox = simpy.Store(env)
        env.process(self.run())

    def run(self):
        while True:
            src, msg = yield self.inbox.get()
            if msg.ballot < self.promised:
                self.send(src, Nack(self.promised))
                continue
            self.promised = msg.ballot
            self.disk["promised"] = self.promised
            if isinstance(msg, P1a):
                self.send(src, P1b(msg.ballot, dict(self.accepted)))
            else:
                self.accepted[msg.slot] = (msg.ballot, msg.value)
                self.disk["accepted"] = dict(self.accepted)
                self.send(src, P2b(msg.ballot, msg.slot))


class Leader:
    def __init__(
        self, env, name, peers, acceptors, send, disk, on_decide, beat=50, timeout=150, retry=60
    ):
        self.env, self.name, self.peers, self.acceptors = env, name, peers, acceptors
        self.send, self.disk, self.on_decide = send, disk, on_decide
        self.beat, self.timeout, self.retry = beat, timeout, retry
        self.quorum = len(acceptors) // 2 + 1
        self.highest = disk.get("ballot", BOTTOM)
        self.ballot = None
        self.active = False
        self.last_beat = env.now
        self.decided = {}
        self.proposed = {}
        self.backlog = []
        self.rounds = {}
        self.elections = 0
        self.inbox = simpy.Store(env)
        env.process(self.listen())
        env.process(self.watchdog())

    def listen(self):
        while True:
            src, msg = yield self.inbox.get()
            if isinstance(msg, Decide):
                self.decide(msg.slot, msg.value)
            elif isinstance(msg, (Beat, Nack)):
                if msg.ballot >= self.highest:
                    self.highest, self.last_beat = msg.ballot, self.env.now
                if self.ballot and msg.ballot > self.ballot:
                    self.ballot, self.active = None, False
            elif msg.ballot == self.ballot:
                key = msg.slot if isinstance(msg, P2b) else "p1"
                if key in self.rounds:
                    replies, done = self.rounds[key]
                    replies[src] = msg
                    if len(replies) >= self.quorum:
                        del self.rounds[key]
                        done.succeed(list(replies.values()))

    def watchdog(self):
        while True:
            yield self.env.timeout(random.uniform(self.timeout, 2 * self.timeout))
            if self.ballot is None and self.env.now - self.last_beat >= self.timeout:
                self.env.process(self.scout())

    def heartbeat(self, ballot):
        while self.ballot == ballot:
            for peer in self.peers:
                self.send(peer, Beat(ballot))
            yield self.env.timeout(self.beat)

    def gather(self, key, msg):
        replies, done = self.rounds[key] = {}, self.env.event()
        while self.ballot == msg.ballot:
            for acceptor in self.acceptors:
                if acceptor not in replies:
                    self.send(acceptor, msg)
            yield done | self.env.timeout(self.retry)
            if done.triggered:
                return done.value

    def scout(self):
        self.elections += 1
        ballot = self.ballot = self.highest = Ballot(self.highest.n + 1, self.name)
        self.disk["ballot"] = ballot
        self.rounds, self.proposed = {}, {}
        promises = yield from self.gather("p1", P1a(ballot))
        if promises is None or self.ballot != ballot:
            return
        best = {}
        for promise in promises:
            for slot, (b, value) in promise.accepted.items():
                if slot not in best or b > best[slot][0]:
                    best[slot] = (b, value)
        self.active = True
        self.env.process(self.heartbeat(ballot))
        for slot in range(max(best, default=-1) + 1):
            self.propose(best[slot][1] if slot in best else NOOP)
        backlog, self.backlog = self.backlog, []
        for command in backlog:
            self.submit(command)

    def submit(self, command):
        if not self.active:
            self.backlog.append(command)
        elif command not in self.proposed.values():
            self.propose(command)

    def propose(self, value):
        slot = len(self.proposed)
        self.proposed[slot] = value
        self.env.process(self.commander(self.ballot, slot, value))

    def commander(self, ballot, slot, value):
        if (yield from self.gather(slot, P2a(ballot, slot, value))):
            self.decide(slot, value)
            for peer in self.peers:
                self.send(peer, Decide(slot, value))

    def decide(self, slot, value):
        self.decided[slot] = value
        self.on_decide(slot, value)


def promise_grows(nodes, seen):
    for node in nodes:
        if isinstance(node, AcceptorNode):
            assert node.core.promised >= seen.get(node, node.core.promised)
            seen[node] = node.core.promised


class AcceptorNode(Node, time_unit="1ms"):
    invariants = [promise_grows]

    def on_start(self):
        self.core = Acceptor(self.env, self.send, self.storage)

    def on_message(self, sender, message):
        self.core.inbox.put((sender, message))


class LeaderNode(Node, time_unit="1ms"):
    nodes_needed = 1
    params = {"beat": 50, "timeout": 150, "retry": 60}

    def on_start(self):
        leaders = [n for n in self.peers if n.startswith("leader")]
        acceptors = [n for n in self.peers if n.startswith("acceptor")]
        self.core = Leader(
            self.env,
            self.name,
            leaders,
            acceptors,
            self.send,
            self.storage,
            self.decided,
            **self.params,
        )

    def on_message(self, sender, message):
        self.core.inbox.put((sender, message))

    def on_request(self, request):
        if request in self.core.decided.values():
            self.reply(request)
        elif self.core.highest.owner not in ("", self.name):
            self.redirect(request, self.core.highest.owner)
        else:
            self.core.submit(request)

    def decided(self, slot, value):
        self.learned(slot, value)
        if self.core.active and value != NOOP:
            self.reply(value)
