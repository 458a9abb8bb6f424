"""Explanations of nodes that wait: in a process, or for their recovery."""

import re
from typing import NamedTuple

import pytest
from failures import assert_explained

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.report.value_text import describe_data
from paxos_des.sim.describe import format_duration

SINCE = {}


class Ask(NamedTuple):
    id: int


class Ack(NamedTuple):
    id: int


def run_of(protocol, seed=0, **keys):
    usual = {"nodes": 3, "requests": 1, "delay": "1ms", "liveness_deadline": "1s", "horizon": "2s"}
    return simulate(Scenario(protocol=protocol, **usual | keys), seed=seed)


def awaited(run):
    return [(row[0], row[-1] or row[1]) for row in assert_explained(run).waits[1:]]


class Stuck(Node):
    def on_start(self):
        self.start_process(self.serve())

    async def serve(self):
        await self.receive(Request)
        await self.collect()

    async def collect(self):
        SINCE[self.name] = round(self.now * 1e6)
        await self.receive(Ack)


@pytest.mark.parametrize("seed", range(3))
def test_it_says_who_waits_where_since_when_and_what_is_kept(seed):
    SINCE.clear()
    told = assert_explained(run_of(Stuck, seed, request_timeout="50ms", delay="uniform 1ms 4ms"))

    line = Stuck.collect.__code__.co_firstlineno + 2
    place = "serve.collect", f"test_waiting.py:{line}"
    rows = [(node, *place, format_duration(SINCE[node]), "none", "Ack") for node in sorted(SINCE)]
    assert told.waits[1:4] == rows
    assert told.waits[4][1::4] == ("(inbox)", "(holds unreceived Request)")
    assert "queues it in the inbox\n" in str(told)


def test_a_wait_is_named_if_its_request_comes_long_after_the_start():
    faults = [{"at": "3s", "request": "client-0"}]
    run = run_of(Stuck, requests=0, request_timeout="50ms", faults=faults, horizon="5s")

    assert [node for node, text in awaited(run) if text == "Ack"] == ["node-0", "node-1", "node-2"]


def test_a_node_that_is_down_waits_for_nothing():
    faults = [{"at": "400ms", "crash": "node-1"}]
    waits = awaited(run_of(Stuck, request_timeout="50ms", faults=faults, disks="on"))

    assert [node for node, text in waits if text == "Ack"] == ["node-0", "node-2"]
    assert [text for nodes, text in waits if "1" in nodes] == ["(down)"]


class CountsAnyAnswer(Node):
    def on_start(self):
        self.start_process(self.answer())
        if self.name == "node-0":
            self.start_process(self.lead())

    def answer(self):
        while True:
            sender, ask = yield self.receive(Ask)
            self.send(sender, Ack(ask.id))

    def lead(self):
        for number in (1, 2):
            yield from self.ask(number)
            self.learned(0, f"value {number}")
            yield self.sleep(0.01)

    def ask(self, number):
        self.send(self.nodes, Ask(number))
        got = {}
        while len(got) < 2:
            sender, ack = yield self.receive(Ack)
            got[sender] = ack


def test_the_variables_of_a_helper_that_returns_are_no_lost_state():
    told = assert_explained(run_of(CountsAnyAnswer, requests=0, stop_when="horizon"))

    assert "lead.ask's got" in told.moments[-1].call.before
    assert " del " not in str(told)


def test_an_answer_from_before_the_question_is_shown_where_it_is_taken():
    run = run_of(CountsAnyAnswer, requests=0, stop_when="horizon")
    told = assert_explained(run)

    assert "takes Ack(id=1) from the inbox, received in #" in str(told)
    assert "{'node-2': Ack(id=1), 'node-0': Ack(id=2)}" in run.explain(told.moments[-1].call.number)


class NeverRecovers(Node):
    def on_start(self):
        self.acks = 0

    def on_restart(self):
        self.on_start()
        self.begins_recovery()
        self.send(self.peers, Ask(900))

    def on_request(self, request):
        self.reply(request)

    def on_message(self, sender, message):
        if isinstance(message, Ask):
            self.send(sender, Ack(message.id))
        else:
            self.acks += 1


def test_a_missing_recovery_has_no_steps_of_other_work():
    faults = [{"at": "1ms", "crash": "node-2", "duration": "1ms"}]
    text = str(assert_explained(run_of(NeverRecovers, requests=2, faults=faults, disks="on")))

    assert "node-2 had not recovered" in text
    assert "  Ack(id=900)" in text
    assert "← client-0" not in text


def test_a_step_says_that_its_node_begins_or_ends_a_recovery():
    class RecoversEarly(NeverRecovers):
        def on_message(self, sender, message):
            super().on_message(sender, message)
            assert self.acks < 2
            if self.acks:
                self.ends_recovery()

    faults = [{"at": "1ms", "crash": "node-2", "duration": "1ms"}]
    told = assert_explained(run_of(RecoversEarly, stop_when="horizon", faults=faults, disks="on"))
    steps = [one for one in told.moments if one.call]

    for words, kind in (("starts recovery", "restart"), ("completes recovery", "Ack")):
        assert [one.call.kind for one in steps if words in "".join(one.texts)] == [kind]


def test_a_number_for_each_node_is_shown_whole():
    vector = {f"node-{at}": 1001 * (at == 0) for at in range(5)}

    assert describe_data(vector, 32, lambda _: False) == str(vector)


class Ignores(Node):
    def on_request(self, request): ...


def test_an_opened_step_does_not_present_retries_as_the_same_message():
    run = run_of(Ignores, request_timeout="100ms")
    last = re.findall(r"(?m)^#(\d+) .* ← client-0", run.explain(node="node-0"))[-1]

    heading = run.explain(step=int(last)).splitlines()[0]

    assert re.search(r", sent in #\d+ at [\d.]+ m?s$", heading)


class StuckInTurn(Node):
    """Each node gets stuck on the same line, but only node-2 after the last progress."""

    def on_start(self):
        self.set_timer("work", 0.01 * (1 + self.nodes.index(self.name)))

    def on_timer(self, _):
        self.learned(0, "x")
        self.env.process(self.collect())

    def on_request(self, request): ...

    def collect(self):
        yield self.receive(Ack)


def test_all_nodes_that_are_stuck_on_one_line_are_named():
    rows = assert_explained(run_of(StuckInTurn, request_timeout="50ms")).waits[1:-1]

    assert [row[0] for row in rows] == ["node-0", "node-1", "node-2"]


class NeedsBoth(Node):
    def on_start(self):
        self.env.process(self.collect())
        if self.name == "node-1":
            self.send("node-0", Ask(1))

    def on_request(self, request): ...

    def collect(self):
        yield self.env.timeout(0)
        yield self.receive(Ask) & self.receive(Ack)


@pytest.mark.parametrize(("nodes", "missing"), [(1, "Ask and Ack"), (2, "Ack")])
def test_a_wait_for_several_messages_names_those_that_are_missing(nodes, missing):
    assert ("node-0", missing) in awaited(run_of(NeedsBoth, nodes=nodes, request_timeout="2s"))


def test_a_message_that_completes_part_of_a_condition_is_not_said_to_change_nothing():
    run = run_of(NeedsBoth, request_timeout="2s")
    (number,) = re.findall(r"(?m)^#(\d+) .* Ask", steps := run.explain(node="node-0"))

    assert re.search(r"Ask\(id=1\)\n +collect receives it, but keeps waiting\n", steps)
    assert "collect receives the message, but keeps waiting" in run.explain(step=int(number))


class AlsoWaitsForTime(NeedsBoth):
    def collect(self):
        yield self.env.timeout(0)
        yield self.receive(Ack) & self.env.timeout(0.1)


def test_a_timeout_that_cannot_end_a_wait_is_not_said_to_be_missing():
    (_, text), _ = awaited(run_of(AlsoWaitsForTime, nodes=1, request_timeout="2s"))

    assert text.startswith("Ack (a timeout is joined with & ")
