"""A summary does not let one turn, timer, node or write stand for several that differ."""

import re
from typing import ClassVar, NamedTuple

import pytest
import simpy
from failures import assert_explained

from paxos_des import Node, Scenario, simulate


class Ack(NamedTuple):
    id: int


def run_of(protocol, **keys):
    usual = {"nodes": 1, "requests": 0, "delay": "1ms", "horizon": "1s", "stop_when": "horizon"}
    return simulate(Scenario(protocol=protocol, **usual | keys), schedule=())


def waits_of(protocol, **keys):
    """Return the table of a stall, without its headings."""
    usual = {"requests": 1, "liveness_deadline": "1s", "horizon": "2s", "request_timeout": "50ms"}
    run = simulate(Scenario(protocol=protocol, delay="1ms", **usual | keys), schedule=())
    return assert_explained(run).waits[1:]


def line_of(function, offset):
    return f"test_exact_statements.py:{function.__code__.co_firstlineno + offset}"


class SkipsAnEntry(Node):
    def run(self):
        self.learned(0, 2)
        yield self.sleep(0.01)
        total = 0
        for size in (1, 9, 1, 1, 1):
            if total + size > 5:
                continue
            total += size
        self.learned(0, total)


def test_a_condition_in_a_loop_says_how_often_it_was_true():
    text = run_of(SkipsAnEntry).explain()

    assert "`total + size > 5` is true once and false 4 times; false in turn 5: total = 3" in text


class TwoTimeouts(Node):
    def on_start(self):
        self.env.process(self.idle())
        self.env.process(self.act())

    def idle(self):
        yield self.env.timeout(0.1)

    def act(self):
        self.learned(0, "x")
        yield self.env.timeout(0.1)
        self.learned(0, "y")


def test_a_step_is_named_after_all_timeouts_that_expire_in_it():
    last = assert_explained(run_of(TwoTimeouts)).moments[-1]

    assert re.findall(r"(\w+) \(timeout\)", last.texts[0]) == ["idle", "act"]


class LeadsBriefly(Node):
    """Its second `lead` is interrupted in the step that starts it."""

    def on_request(self, request): ...

    def run(self):
        for lasts in (0.1, 0):
            yield self.env.timeout(0.1)
            leader = self.env.process(self.lead())
            if lasts:
                yield self.env.timeout(lasts)
            leader.interrupt()
        yield self.env.event()

    def lead(self):
        try:
            yield self.env.event()
        except simpy.Interrupt:
            return


class LeadsBrieflyWithoutEnv(LeadsBriefly):
    def run(self):
        for lasts in (0.1, 0):
            yield self.sleep(0.1)
            leader = self.start_process(self.lead())
            if lasts:
                yield self.sleep(lasts)
            self.interrupt_process(leader)
        yield self.receive(Ack)

    def lead(self):
        yield self.sleep(60)


@pytest.mark.parametrize("protocol", [LeadsBriefly, LeadsBrieflyWithoutEnv])
def test_a_process_that_lives_within_one_step_has_that_end_and_its_interrupt(protocol):
    (row,) = (row for row in waits_of(protocol, nodes=1) if row[1] == "lead")

    assert row[3] == "300 ms"
    assert line_of(protocol.run, 6) in row[5]


class StuckInTurn(Node):
    def on_request(self, request): ...

    def run(self):
        yield self.sleep(0.01 * (1 + self.nodes.index(self.name)))
        yield self.receive(Ack)


@pytest.mark.parametrize(
    ("nodes", "expected"),
    [(2, [("node-0", "10 ms"), ("node-1", "20 ms")]), (5, [("node-0 to 4", "10 ms to 50 ms")])],
)
def test_a_wait_has_the_time_of_each_node_or_the_range_of_many(nodes, expected):
    assert [row[::3] for row in waits_of(StuckInTurn, nodes=nodes) if row[1] == "run"] == expected


def test_the_waiting_client_has_a_row():
    faults = [{"at": "70ms", "request": "client-0"}]
    *_, row = waits_of(StuckInTurn, nodes=1, requests=0, faults=faults)

    assert row[::3] == ("client-0", "70 ms")
    assert "client-0 #0" in row[5]


class WritesTwice(Node):
    params: ClassVar = {"then_learns": True}

    def on_start(self):
        self.learned(0, "x")
        self.set_timer("write", 0.1)

    def on_timer(self, _):
        self.storage["round"] = 1
        self.storage["log"] = "x"
        if self.params["then_learns"]:
            self.learned(1, "z")

    def on_restart(self):
        self.learned(0, self.storage.get("log", "y") if "round" in self.storage else "x")


@pytest.mark.parametrize("then_learns", [True, False])
def test_a_crash_says_which_writes_of_a_step_survive(then_learns):
    crash = {"at": "112ms", "crash": "node-0", "duration": "1ms"}
    keys = {"disks": "on", "fsync": "10ms", "params": {"then_learns": then_learns}}
    text = run_of(WritesTwice, faults=[crash], **keys).explain()
    kept, lost = (line_of(WritesTwice.on_timer, offset) for offset in (1, 2))

    assert re.search(r"fault: .* keeps its write of round, but loses its write of log\n", text)
    assert f"keeps its write of round ({kept}), but loses its write of log ({lost})" in text
    assert ("and its output" in text) == then_learns
