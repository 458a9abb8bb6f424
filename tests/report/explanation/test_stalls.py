"""The report of a stall: its table of waits, its last exchanges, and one round of its loops."""

import json
import re
from base64 import b64decode
from contextlib import suppress
from gzip import decompress
from pathlib import Path
from typing import NamedTuple

import pytest
import simpy

from paxos_des import Node, Scenario, simulate
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.explanation.watching import attention_for_summary
from paxos_des.report.page.page import page_of
from paxos_des.report.telling import tell

pytestmark = pytest.mark.filterwarnings("ignore:.*longer than the horizon")


class Ask(NamedTuple):
    number: int


class Ack(NamedTuple):
    number: int


def run_of(protocol, **keys):
    usual = {"nodes": 1, "requests": 1, "delay": "1ms", "liveness_deadline": "400ms"}
    return simulate(Scenario(protocol=protocol, horizon="500ms", **usual | keys))


def row_of(process, told):
    (row,) = (row for row in told.waits if row[1] == process)
    return dict(zip(("nodes", "process", "line", "since", "timer", "awaits"), row, strict=True))


def waiting_for(make_event):
    class Waits(Node):
        def on_start(self):
            self.env.process(self.work())

        def on_request(self, request): ...

        def work(self):
            yield self.env.timeout(0.01)
            yield make_event(self)

        def hold(self, lock):
            yield lock.request()

        def watch(self, _event):
            yield self.receive(Ack)

    return Waits


def attribute(node):
    node.rounds = {1: node.env.event()}
    return node.rounds[1]


def shared(node):
    node.env.process(node.watch(event := node.env.event()))
    return event


def in_closure(node):
    event = node.env.event()
    node.callbacks = {lambda: event.succeed(1)}
    return event


def leaked_lock(node):
    node.lock = simpy.Resource(node.env)

    def later():
        yield node.env.process(node.hold(node.lock))
        yield node.lock.request()

    return node.env.process(later())


def filtered(node):
    node.jobs = simpy.FilterStore(node.env)
    node.jobs.put(1)
    return node.jobs.get(lambda job: job == 2)


def capturing(node):
    node.jobs, node.view, offset = simpy.FilterStore(node.env), 3, 1
    node.jobs.put(1)
    return node.jobs.get(lambda job, scale=2: job == scale * node.view + offset)


def full(node):
    node.jobs = simpy.Store(node.env, capacity=1)
    node.jobs.put(1)
    return node.jobs.put(2)


def credits_(node):
    node.credits = simpy.Container(node.env, capacity=3, init=1)
    return node.credits.get(2)


EVENTS = {
    "lost event": lambda node: node.env.event(),
    "attribute": attribute,
    "shared": shared,
    "closure": in_closure,
    "leaked lock": leaked_lock,
    "filtered": filtered,
    "capturing": capturing,
    "full": full,
    "container": credits_,
    "long timeout": lambda node: node.receive(Ack, timeout=60.39),
    "race": lambda node: node.receive(Ack) | node.env.timeout(1.39) | node.sleep(9),
    "both": lambda node: (node.receive(Ack) | node.receive(Ask)) & node.env.timeout(1),
}


@pytest.mark.parametrize("name", EVENTS)
def test_the_table_describes_each_kind_of_event(name, snapshot):
    told = explanation_of(run_of(waiting_for(EVENTS[name])))

    rows = [(row[1], *row[3:5], re.sub(r"py:\d+", "py:N", row[5])) for row in told.waits[1:-1]]
    assert rows == snapshot


@pytest.mark.parametrize("name", EVENTS)
def test_listing_the_waits_changes_no_run(name):
    run = run_of(waiting_for(EVENTS[name]))
    story = tell(run, attention=attention_for_summary(run))

    assert story.recorder.waits
    assert story.run.digest == tell(run).run.digest


class BacksOff(Node):
    def on_start(self):
        self.set_timer("retry", 3600.4 if self.name == "node-0" else 0.45)

    def on_request(self, request): ...

    def on_timer(self, name): ...


def test_a_handler_shows_its_timers_and_a_distant_one_has_its_own_row():
    told = explanation_of(run_of(BacksOff, nodes=3))

    assert [(row[0], row[4], row[5]) for row in told.waits[1:]] == [
        ("node-0", "in 3,600 s", "timer retry"),
        ("node-1, 2", "in 50 ms", "timer retry"),
        ("client-0", "", "a reply to client-0 #0 put x 0"),
    ]


class AsksOnce(Node):
    """node-0 needs all responses. node-3 ignores the question, and node-4 never reads it."""

    def run(self):
        if self.name == "node-0":
            yield self.sleep(0.01)
            yield from self.ask()
        while self.name != "node-4":
            sender, ask = yield self.receive(Ask)
            if self.name != "node-3":
                self.send(sender, Ack(ask.number))
        yield self.receive(Ack)

    def ask(self):
        self.send(self.peers, Ask(1))
        for _ in self.peers:
            yield self.receive(Ack)


def test_each_copy_of_the_last_question_has_its_fate_and_many_nodes_share_a_line(snapshot):
    links = ["node-0", "node-1"], ["node-2", "node-0"]
    faults = [{"at": "5ms", "cut": link, "duration": "10ms"} for link in links]
    told = explanation_of(run_of(AsksOnce, nodes=15, faults=faults))

    assert told.exchanges == snapshot
    assert row_of("run.ask", told)["since"] == "12 ms"
    assert len(told.waits) <= 8


class LeaksItsWindow(Node):
    """Every process has a timer, and the heartbeats run the same lines as before the stall."""

    def on_start(self):
        self.in_flight = 0
        self.env.process(self.beat())
        if self.name == "node-0":
            self.env.process(self.lead())

    def on_request(self, request): ...

    def on_message(self, sender, message):
        if type(message) is Ask:
            self.send(sender, Ack(message.number))

    def beat(self):
        while True:
            yield self.env.timeout(0.02)
            if self.name == "node-0":
                self.send(self.peers, Ask(0))

    def lead(self):
        yield self.env.timeout(0.05)
        self.learned(0, "x")
        self.send(self.peers, Ask(1))
        first = self.env.process(self.append())
        yield self.env.timeout(0.005)
        first.interrupt()
        yield from self.append()

    def append(self):
        with suppress(simpy.Interrupt):
            while self.in_flight >= 1:
                yield self.env.timeout(0.03)
            self.in_flight += 1
            yield self.env.timeout(0.01)
            self.in_flight -= 1


def test_a_livelock_shows_one_round_of_each_loop_and_what_set_its_condition():
    told = explanation_of(run_of(LeaksItsWindow, nodes=3))
    loop, before = str(told).split("One round")[1].split("Before that")
    asking, asked, answered = (
        next(call for call in told.found.repeated if (call.kind, bool(call.sent)) == key)
        for key in (("timer beat (timeout)", True), ("Ask", True), ("Ack", False))
    )

    assert row_of("lead.append", told)["since"] == "(keeps running)"
    assert (answered.source, asked.source) == (asked, asking)
    assert loop.count("← node-0  Ask") == 1
    assert "`self.in_flight >= 1` is true" in loop
    assert "in_flight: 0 → 1" in before
    assert row_of("append", told)["since"] == "55 ms"  # when it was interrupted
    assert "process append ends" in before
    assert not told.exchanges  # the Ask of `lead` is not the node's last


class StartsOver(Node):
    def on_start(self):
        self.env.process(self.restart())

    def on_request(self, request): ...

    def restart(self):
        while True:
            attempt = self.env.process(self.attempt())
            yield self.env.timeout(0.01)
            attempt.interrupt()

    def attempt(self):
        with suppress(simpy.Interrupt):
            yield self.receive(Ack) | self.env.timeout(0.095)


def test_the_timeouts_of_interrupted_processes_are_neither_waits_nor_loops():
    told = explanation_of(run_of(StartsOver))

    assert [row[1] for row in told.waits[1:-1]] == ["attempt", "restart"]  # idle loops follow
    assert [call.kind for call in told.found.repeated] == ["timer restart (timeout)"]


def test_a_stall_of_a_program_lists_its_threads(monkeypatch):
    guests = Path(__file__).parents[2] / "hosting" / "guests"
    monkeypatch.syspath_prepend(guests)
    faults = [{"at": "0ms", "lose": ["node-0", "client-0"], "share": 0.999}]
    told = explanation_of(run_of(f"{guests / 'desk_adapter.py'}:Numbers", faults=faults))
    row = row_of("thread _work", told)

    assert (row["line"], row["awaits"]) == ("threaded_desk.py:25", "waits for a queue")


def test_the_page_has_the_table_and_opens_at_the_last_progress():
    page = page_of(run_of(LeaksItsWindow, nodes=3))
    (encoded,) = re.findall(r'<script id="data" type="[^"]*">([^<]*)</script>', page)
    run = json.loads(decompress(b64decode(encoded)))["runs"][0]

    assert re.search("<td>node-0</td><td[^>]*>lead.append</td>", page)
    assert sum(run["time"][: run["start"] + 1]) == 50_000


class RespondsLater(Node):
    """The one node of the first group asks, and every other node thinks before it responds."""

    def run(self):
        if self.name == "asker-0":
            yield self.sleep(0.01)
            self.send(["main_node-0", "node-0"], Ask(1))
            yield self.receive(Ack)
        else:
            sender, ask = yield self.receive(Ask)
            yield self.sleep(0.005)
            self.send(sender, Ack(ask.number))


def test_a_later_response_has_its_fate_and_each_group_is_named(snapshot):
    groups = dict.fromkeys(("asker", "main_node", "node"), RespondsLater)
    links = ["main_node-0", "asker-0"], ["node-0", "asker-0"]
    faults = [{"at": "1ms", "cut": link, "duration": "50ms"} for link in links]
    run = run_of(groups, nodes=dict.fromkeys(groups, 1), clients_ask="asker", faults=faults)

    assert explanation_of(run).exchanges == snapshot


class GivesUp(Node):
    """node-0 stops watching. Its turn to lead ends too, but node-1 has taken over."""

    def on_start(self):
        self.env.process(self.watch())

    def on_request(self, request): ...

    def watch(self):
        yield self.sleep(0.01)
        self.env.process(self.lead())
        while True:
            yield self.sleep(0.02)
            if self.name == "node-0":
                break
            self.send(self.peers, Ask(1))

    def lead(self):
        yield self.sleep(0.01 if self.name == "node-0" else 9)

    def on_message(self, sender, message):
        if type(message) is Ask:
            is_newer = message.number > self.newest()
            if is_newer:
                self.send(sender, Ack(message.number))

    def newest(self):
        return len(self.nodes) + 5


def test_an_ended_process_has_its_line_unless_its_task_runs_on_another_node():
    told = explanation_of(run_of(GivesUp, nodes=2))
    line = GivesUp.watch.__code__.co_firstlineno + 6

    assert told.waits[1][:4] == ("node-0", "watch", f"test_stalls.py:{line}", "30 ms")
    assert row_of("lead", told)["nodes"] == "node-1"


def test_a_flag_comes_with_the_lines_that_compute_it():
    told = explanation_of(run_of(GivesUp, nodes=2))
    (step,) = (
        it
        for it in told.moments
        if it.call in told.found.repeated and it.call.envelope and it.call.is_from_peer
    )

    assert [statement.text for statement in step.quoted] == [
        "return len(self.nodes) + 5",
        "is_newer = message.number > self.newest()",
        "is_newer",
    ]


class ReportsOnce(Node):
    def run(self):
        yield self.sleep(0.01 if self.name == "node-0" else 0.1)
        self.send("node-1", Ack(1))
        self.send(self.peers, Ask(1))
        yield self.env.event()


def test_a_message_lost_on_a_link_comes_before_one_for_a_crashed_node(snapshot):
    faults = [
        {"at": "1ms", "crash": "node-2"},
        {"at": "5ms", "cut": ["node-0", "node-1"], "duration": "10ms"},
    ]

    assert explanation_of(run_of(ReportsOnce, nodes=3, faults=faults)).exchanges == snapshot
