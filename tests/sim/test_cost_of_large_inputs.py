"""Ten times the input takes at most twenty times the function calls, and gives the right result."""

import sys
import tracemalloc
from itertools import count
from typing import NamedTuple

import pytest
import simpy

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster import cluster
from paxos_des.node.runtime import inbox
from paxos_des.node.values import copies, encoding
from paxos_des.sim import disk
from paxos_des.sim.node_env import receives, timeouts


class Answer(NamedTuple):
    number: int


class Noise(NamedTuple):
    pass


def alone(protocol, **keys):
    defaults = {"nodes": 1, "requests": 0, "stop_when": "horizon", "horizon": "5s"}
    return Scenario(protocol=protocol, **defaults | keys)


def calls_in(scenario, kinds=("call", "c_call")):
    """Count the calls in a run: by default, those of both Python and C functions."""
    calls = count()

    def start_counting(simulated):
        simulated.env.call_at(0, sys.setprofile, lambda _, kind, __: kind in kinds and next(calls))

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


@pytest.mark.parametrize("size", [3, 2000])
@pytest.mark.parametrize("is_race", [False, True])
def test_a_receive_whose_callback_was_removed_takes_no_message(size, is_race):
    received = []

    class Cancels(Node):
        def on_start(self):
            self.env.process(self.main())

        def main(self):
            events = [self.receive(Answer) for _ in range(size)]
            events = [one | self.env.event() if is_race else one for one in events]
            for event in events:
                event.callbacks.append(received.append)
            yield self.env.timeout(1)
            for event in events:
                event.callbacks.remove(received.append)
            self.send(self.name, Answer(1))
            received.append((yield self.receive(Answer)))

    assert not simulate(alone(Cancels)).violations
    assert received == [("node-0", Answer(1))]


@pytest.mark.parametrize("others", [0, 40])
def test_which_process_gets_a_message_does_not_depend_on_the_number_of_other_waits(others):
    winners = []

    class Races(Node):
        def on_start(self):
            for _ in range(others):
                (self.receive(Noise) | self.env.event()).callbacks.append(winners.append)
            deadline = self.env.timeout(1)
            self.env.process(self.race(deadline))
            self.env.process(self.main(deadline, self.start_process(self.idle())))

        def idle(self):
            yield self.env.event()

        def race(self, deadline):
            arrival = self.receive(Answer)
            yield arrival | deadline
            yield arrival
            winners.append("race")

        def main(self, deadline, idle):
            yield deadline
            self.interrupt_process(idle)  # the race is decided, but its process is yet to resume
            self.send(self.name, Answer(1))
            yield self.receive(Answer)
            winners.append("main")

    assert not simulate(alone(Races)).violations
    assert winners == ["main"]


SHAPES = {
    "list": list,
    "tuple": tuple,
    "dict by slot": lambda log: dict(enumerate(log)),
    "dict by name": lambda log: {f"key {slot}": entry for slot, entry in enumerate(log)},
    "nested list": lambda log: {"term": 1, "log": list(log)},
    "list with a changing head": lambda log: [Answer(len(log)), *log],
}


def writer(shape, size, **keys):
    class Writer(Node):
        def run(self):
            log = []
            for slot in range(size):
                log.append(Answer((slot, "value")))
                self.storage["log"] = SHAPES[shape](log)
                yield self.sleep(0.005)

    return alone(Writer, disks="on", **keys)


@pytest.mark.parametrize("shape", SHAPES)
def test_entries_that_were_stored_before_need_no_calls(shape):
    """Short logs are simply walked, so this compares two stretches of 40 writes."""
    copies._CONSTANTS.clear()  # or it may overflow during one of the runs
    first, second, third = (calls_in(writer(shape, size), ["call"]) for size in (70, 110, 150))

    assert third - second < 1.1 * (second - first)


@pytest.mark.parametrize("shape", SHAPES)
def test_a_long_log_gives_the_same_run_as_if_it_were_walked(shape, monkeypatch):
    scenario = writer(shape, 100, faults=[{"at": "450ms", "crash": "node-0", "duration": "4.5s"}])
    digest = simulate(scenario, seed=1).digest
    for module in (copies, encoding, disk):
        monkeypatch.setattr(module, "LONG", sys.maxsize)

    assert simulate(scenario, seed=1).digest == digest


def with_mutable_entry(change, restored):
    class Changes(Node):
        def on_start(self):
            self.log = [Answer(slot) for slot in range(100)]
            self.log[50] = ["old"]
            self.storage["log"] = self.log
            self.set_timer("change", 0.1)

        def on_timer(self, _):
            change(self)

        def on_restart(self):
            restored.append(self.storage["log"][50])

    crash = {"at": "1s", "crash": "node-0", "duration": "1s"}
    return simulate(alone(Changes, disks="on", faults=[crash]), seed=1)


@pytest.mark.parametrize(("stores", "expected"), [(True, ["old", "new"]), (False, ["old"])])
def test_a_changed_entry_of_a_long_log_is_durable_only_if_it_is_stored_again(stores, expected):
    def change(node):
        node.log[50].append("new")
        if stores:
            node.storage["log"] = node.log

    restored = []
    with_mutable_entry(change, restored)

    assert restored == [expected]


def test_an_entry_that_changes_within_a_long_stored_log_is_reported():
    run = with_mutable_entry(lambda node: node.storage["log"][50].append("new"), [])

    assert "was changed in place" in run.violations[0].message


class Star(Node):
    """Only the first node talks to the others."""

    def on_start(self):
        if self.name == self.nodes[0]:
            self.set_timer("ask", 0.001)

    def on_timer(self, _):
        self.send(self.nodes, Noise())
        self.set_timer("ask", 0.01)

    def on_message(self, sender, message):
        if isinstance(message, Noise):
            self.send(sender, Answer(0))


@pytest.mark.parametrize("transport", ["datagram", "ordered"])
def test_links_that_carry_nothing_take_no_memory(transport):
    peaks = []
    for nodes in (25, 250):
        tracemalloc.start()
        simulate(alone(Star, nodes=nodes, horizon="5ms", transport=transport), seed=1)
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()

    assert peaks[1] < 12 * peaks[0]


@pytest.mark.parametrize(
    "keys",
    [
        {"drop": 0.1, "duplicate": 0.1},
        {"transport": "ordered", "faults": [{"at": "50ms", "crash": "node-1", "duration": "20ms"}]},
        {"transport": "shuffled"},
        {"bandwidth": "100kbit/s"},
        {"links": [{"from": "node-1", "to": "*", "delay": "30ms"}]},
        {"faults": [{"at": "50ms", "cut": ["node-0", "*"], "duration": "20ms"}]},
    ],
)
def test_links_that_are_prepared_at_their_first_use_give_the_same_run(keys, monkeypatch):
    def digest():
        scenario = alone(Star, nodes=4, horizon="300ms", delay="uniform 1ms 9ms", **keys)
        return simulate(scenario, seed=1).digest

    eager = digest()
    monkeypatch.setattr(cluster, "PREPARED_LINKS_MAX", 0)

    assert digest() == eager
