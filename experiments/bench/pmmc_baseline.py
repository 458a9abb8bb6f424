"""The reference for `pmmc.py`: a harness on stock SimPy, with no knowledge of Paxos.

python -m experiments.bench.pmmc_baseline NAME FIRST_SEED

It searches a protocol of `pmmc_bugs.py` until two nodes disagree, and then exits with 1. Nodes
crash and are partitioned. In each epoch, every message type also gets its own share of blocked
links, and a blocked message is lost, or held for up to 0.9 s.
"""

import sys
from functools import partial
from importlib import import_module
from itertools import count
from random import Random
from types import SimpleNamespace
from typing import NamedTuple

import simpy

HORIZON_S = 6
SIZES = {"replica": 3, "leader": 3, "acceptor": 5}
CLIENTS = ("client-0", "client-1", "client-2")


class Request(NamedTuple):
    client: str
    number: int
    operation: object


class DisagreementError(Exception):
    """Two nodes have learned different values for one slot."""


class NodeEnv:
    """A view of the environment that stops scheduling when its node crashes."""

    def __init__(self, env):
        self.schedule, self._active_proc = env.schedule, None
        self.timeout, self.process = partial(simpy.Timeout, self), partial(simpy.Process, self)
        self.event = partial(simpy.Event, self)

    @property
    def active_process(self):
        return self._active_proc


class Disk(dict):
    """A write may be the last thing that a node does."""

    def __init__(self, node, content):
        super().__init__(content)
        self.node, self.durable = node, content

    def written(self):
        if self.node.world.random.random() < self.node.world.crash_at_write:
            self.node.world.crash(self.node.name, 0.001)

    def __setitem__(self, key, value):
        super().__setitem__(key, value)
        if self.node.up:
            self.durable[key] = value
            self.written()

    def __delitem__(self, key):
        super().__delitem__(key)
        if self.node.up:
            del self.durable[key]
            self.written()

    def map(self, key):
        return Disk(self.node, self.durable.setdefault(key, {}))


class Node:
    """The part of `paxos_des.Node` that `pmmc.py` uses."""

    def send(self, to, message):
        if self.up:
            for name in [to] if isinstance(to, str) else to:
                self.world.transmit(self.name, name, message)

    def receive(self, *kinds):
        event = self.env.event()
        self.waiters = [one for one in self.waiters if one[0] != kinds] + [(kinds, event)]
        return event

    def deliver(self, sender, message):
        for waiter in self.waiters:
            if isinstance(message, waiter[0]):
                self.waiters.remove(waiter)
                waiter[1].succeed((sender, message))
                return

    def sleep(self, low, high):
        return self.env.timeout(self.world.random.uniform(low, high))

    def learned(self, slot, value):
        if self.up and self.world.chosen.setdefault(slot, value) != value:
            raise DisagreementError

    def reply(self, request, _result):
        if self.up:
            self.world.answered.add(request)

    def believes(self, _leader):
        """Ignore it."""


class World:
    """The nodes, the network and the faults of one run."""

    def __init__(self, protocol, seed):
        self.env = simpy.Environment()
        self.random = Random(seed)  # noqa: S311 - it has to be reproducible
        self.kinds = {}
        for group, kind in protocol.items():
            self.kinds |= {f"{group}-{index}": kind for index in range(SIZES[group])}
        self.names, self.nodes = list(self.kinds), {}
        self.disks = {name: {} for name in self.names}
        self.chosen, self.answered = {}, set()
        self.crash_at_write = self.random.choice([0, 0, 0.02, 0.1])
        self.shares, self.blocked, self.side = {}, {}, set()
        for name in self.names:
            self.start(name)
        for name in CLIENTS:
            self.env.process(self.client(name, protocol["replica"].operations))
        self.env.process(self.epochs())
        self.env.process(self.crashes(self.random.choice([0.1, 0.3, 1])))

    def start(self, name):
        node = self.nodes[name] = self.kinds[name]()
        node.world, node.name, node.nodes, node.up, node.waiters = self, name, self.names, True, []
        node.env, node.storage = NodeEnv(self.env), Disk(node, self.disks[name])
        node.on_start()

    def later(self, delay, action):
        self.env.timeout(delay).callbacks.append(lambda _: action())

    def crash(self, name, duration):
        if (node := self.nodes[name]).up:
            node.up, node.env.schedule = False, lambda *_, **__: None
            self.later(duration, lambda: self.start(name))

    def crashes(self, mean):
        while True:
            yield self.env.timeout(self.random.expovariate(1 / mean))
            self.crash(self.random.choice(self.names), self.random.choice([0.001, 0.001, 0.3]))

    def epochs(self):
        while True:
            self.shares, self.blocked, self.side = {}, {}, set()
            if self.random.random() < 0.3:
                self.side = {name for name in self.names if self.random.random() < 0.5}
            yield self.env.timeout(self.random.uniform(0.2, 1))

    def transmit(self, sender, to, message):
        random, kind = self.random, type(message)
        if (sender in self.side) != (to in self.side) or random.random() < 0.01:
            return
        delay = random.expovariate(1 / 0.01) if random.random() < 0.98 else random.uniform(0.1, 1)
        link = kind, sender, to
        if link not in self.blocked:
            if kind not in self.shares:
                self.shares[kind] = random.choice([0, 0, 0.3, 0.3, 0.6, 1])
            is_blocked = random.random() < self.shares[kind]
            self.blocked[link] = is_blocked and random.choice(["lost", "late"])
        if self.blocked[link] == "lost":
            return
        if self.blocked[link] == "late":
            delay = random.uniform(0.1, 0.9)
        self.later(delay, lambda: self.nodes[to].up and self.nodes[to].deliver(sender, message))

    def client(self, name, operations):
        for number in count():
            request = Request(name, number, operations(self.random, name, number))
            while request not in self.answered:
                if (node := self.nodes[f"replica-{self.random.randrange(3)}"]).up:
                    node.on_request(request)
                for _ in range(3):
                    yield self.env.timeout(0.05)
                    if request in self.answered:
                        break


def main(name, first_seed):
    sys.modules["paxos_des"] = SimpleNamespace(Node=Node, Request=Request)
    protocol = getattr(import_module("experiments.bench.pmmc_bugs"), name)
    for seed in count(int(first_seed)):
        try:
            World(protocol, seed).env.run(HORIZON_S)
        except DisagreementError:
            sys.stdout.write(f"seed {seed}: agreement is violated\n")
            sys.exit(1)


if __name__ == "__main__":
    main(*sys.argv[1:])
