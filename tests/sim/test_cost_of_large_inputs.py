"""Ten times the input takes at most twenty times the function calls, and gives the right result."""

import sys
from itertools import count
from typing import NamedTuple

import pytest
import simpy

from paxos_des import Node, Scenario, simulate
from paxos_des.node.runtime import inbox
from paxos_des.sim.node_env import receives, timeouts


class Answer(NamedTuple):
    number: int


class Noise(NamedTuple):
    pass


def alone(protocol, **keys):
    defaults = {"nodes": 1, "requests": 0, "stop_when": "horizon", "horizon": "5s"}
    return Scenario(protocol=protocol, **defaults | keys)


def calls_in(scenario):
    """Count the calls of Python and C functions in a run."""
    calls = count()

    def start_counting(cluster):
        cluster.env.call_at(0, sys.setprofile, lambda *_: next(calls))

    try:
        run = simulate(scenario, seed=1, extend=start_counting)
    finally:
        sys.setprofile(None)
    assert not run.violations
    return next(calls)


def plainly(node):
    yield node.receive(Answer)


def with_deadline(node):
    yield node.receive(Answer) | node.env.timeout(4)


def with_timeout(node):
    yield node.receive(Answer, timeout=4)


def with_retries(node):
    arrival = node.receive(Answer)
    yield arrival | node.env.timeout(0.0005)
    yield node.receive(Answer)


def until_interrupted(node):
    try:
        yield node.receive(Answer) | node.env.timeout(4)
    except simpy.Interrupt:
        yield node.env.timeout(0.0001)


WAYS_TO_WAIT = [plainly, with_deadline, with_timeout, with_retries, until_interrupted]


def waiters(wait, size, finished):
    """Return a node with many waiting processes, and with other messages for a further one."""

    class Waiters(Node):
        def on_start(self):
            self.env.process(self.main())

        def main(self):
            self.send(self.name, "nobody takes this")
            yield self.env.timeout(0.001)
            processes = [self.env.process(self.wait(number)) for number in range(size)]
            for number in range(size):
                yield self.env.timeout(0.001)
                self.send(self.name, Noise())
                yield self.receive(Noise)
                if wait is until_interrupted and number % 2:
                    processes[number].interrupt()
                else:
                    self.send(self.name, Answer(number))

        def wait(self, number):
            yield from wait(self)
            finished.append(number)

    return alone(Waiters)


@pytest.mark.parametrize("wait", WAYS_TO_WAIT)
def test_waiting_processes_cost_linear_work(wait):
    finished = []

    few, many = (calls_in(waiters(wait, size, finished)) for size in (40, 400))

    assert finished == [*range(40), *range(400)]
    assert many < 12 * few


@pytest.mark.parametrize("wait", WAYS_TO_WAIT)
def test_many_waits_give_the_same_run_as_if_each_were_examined_in_each_step(wait, monkeypatch):
    digest = simulate(waiters(wait, 100, []), seed=1).digest
    for module in (inbox, receives, timeouts):
        monkeypatch.setattr(module, "FEW_WAITS", sys.maxsize)

    assert simulate(waiters(wait, 100, []), seed=1).digest == digest
