"""A summary shows the step and the condition that decided a run, and nothing that misleads."""

import re
from typing import ClassVar, NamedTuple

import pytest
import simpy

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate

pytestmark = pytest.mark.smoke


class Prepare(NamedTuple):
    ballot: int


class Accept(NamedTuple):
    ballot: int
    value: str


def summary_of(protocol, causes=None, **keys):
    usual = {"requests": 0, "delay": "1ms", "horizon": "1s", "stop_when": "horizon"}
    return simulate(Scenario(protocol=protocol, **usual | keys), schedule=()).explain(causes=causes)


def step_with(words, summary):
    (step,) = (one for one in re.findall(r"(?m)^#.*(?:\n {4,}\D.*)*", summary) if words in one)
    return step


class Serves(Node):
    def run(self):
        self.send(self.name, 1)
        self.send(self.name, 2)
        while True:
            _, number = yield self.receive(int)
            assert number < 2
            if self.peers:
                self.send(self.peers, "done")


def test_the_conditions_of_a_servers_previous_job_are_not_shown():
    assert "self.peers" not in summary_of(Serves, nodes=1)


class PromisesEarly(Node):
    def on_message(self, sender, message):
        if isinstance(message, Accept):
            self.emit(VoteCast(0, message.ballot, message.value))
            return
        if self.name != "acceptor-1":
            self.storage["promised"] = message.ballot
        self.emit(PromiseMade(message.ballot))
        self.send(sender, message.ballot, waits=False)


class Leads(Node):
    def run(self):
        self.send("acceptor-1", Prepare(1))
        yield self.receive(int)
        for name in ("acceptor-0", "acceptor-1"):
            self.send(name, Prepare(2))
            yield self.receive(int)
        for _ in range(12):
            yield self.sleep(0.001)
        self.send("acceptor-1", Accept(2, "x"))


def test_a_promise_that_is_not_yet_durable_is_marked():
    protocol = {"acceptor": PromisesEarly, "leader": Leads}
    text = summary_of(protocol, nodes={"acceptor": 3, "leader": 1}, fsync="100ms", causes=99)

    assert "acceptor-0 and acceptor-2 had not promised" in text
    assert "not yet durable" in step_with("acceptor-0 ←", text)


class LearnsAfterWrite(Node):
    def on_start(self):
        self.vote, self.applied = self.name, 0
        self.send(self.name, "commit")

    def on_message(self, *_):
        self.storage["committed"] = True
        if self.vote:
            self.learned(0, self.vote)
        if self.applied > 100:
            self.applied = 0


def test_conditions_end_at_the_violating_call_even_if_it_waits_for_the_disk():
    text = summary_of(LearnsAfterWrite, nodes=3, fsync="1ms")

    assert re.findall(r"`(.*)` is", text) == ["self.vote"]


class Counts(Node):
    params: ClassVar = {"asked": []}

    def run(self):
        if self.name != "node-0":
            while True:
                sender, _ = yield self.receive(Prepare)
                self.send(sender, self.now)
        for name, ballot in self.params["asked"]:
            self.send(name, Prepare(ballot))
        replies = []
        while len(replies) < 2:
            sender, _ = yield self.receive(float)
            replies.append(sender)
        self.learned(0, "one")
        self.learned(0, "two")


@pytest.mark.parametrize(
    ("nodes", "second", "is_shown"),
    [(3, ["node-2", 1], False), (3, ["node-1", 1], True), (3, ["node-2", 2], True),
     (7, ["node-2", 1], True)],
)  # fmt: skip
def test_a_quorum_is_shown_only_if_it_is_in_doubt(nodes, second, is_shown):
    text = summary_of(Counts, nodes=nodes, params={"asked": [["node-1", 1], second]})

    assert ("`len(replies) < 2`" in text) == is_shown


class FetchesFromOne(Node):
    def on_start(self):
        for timer in "abcdefghijkl":
            self.set_timer(timer, 0.1)
        if self.name == "node-0":
            self.set_timer("fetch", 0.13)

    def on_timer(self, timer):
        self.set_timer(timer, 0.13 if timer == "fetch" else 0.1)
        if timer == "fetch":
            self.send("node-1", "fetch")

    def on_request(self, request):
        """Wait for the state."""


def test_a_stall_shows_the_repeated_message_to_a_crashed_node():
    faults = [{"at": "10ms", "leave": "node-1", "state": "crash"}]
    text = summary_of(FetchesFromOne, nodes=3, requests=1, faults=faults, liveness_deadline="800ms")

    assert "repeats without progress" in step_with("sends 'fetch' to node-1 (lost)", text)


class WaitsForever(Node):
    def run(self):
        yield self.sleep(0.01)
        self.send(self.name, "question")
        yield self.receive(int)


def test_a_stall_shows_the_step_in_which_a_stuck_process_began_to_wait():
    text = summary_of(WaitsForever, nodes=1, requests=1, liveness_deadline="800ms")

    assert re.search(r"(?m)^node-0 +run +\S+ +10 ms +none +int$", text)
    assert "10 ms" in step_with("sends 'question'", text)


class Stops(Node):
    def run(self):
        yield from self.first_vote([])

    def first_vote(self, votes):
        yield self.sleep(0.01)
        return next(iter(votes))


def test_an_exception_quotes_the_line_that_it_cites():
    assert "in `return next(iter(votes))`" in summary_of(Stops, nodes=1)


class Nests(Node):
    def on_start(self):
        self.replies = {name: Accept(1, Accept(2, Accept(3, "x" * 300))) for name in "ab"}
        if self.replies:
            self.learned(0, self.name)


def test_a_long_value_loses_its_inner_parts_and_is_not_cut_in_the_middle():
    assert "'b': Accept(ballot=1, value=Accept(ballot=2, value=…))}" in summary_of(Nests, nodes=2)


STALL = {"requests": 1, "liveness_deadline": "300ms", "request_timeout": "2s"}


class RenewsMailbox(Node):
    def on_start(self):
        self.mailboxes = {}
        for number in range(3):
            self.send(self.name, number)

    def on_message(self, _, number):
        if number < 2:
            self.mailboxes[0] = simpy.Store(self.env)
        elif self.mailboxes:
            raise RuntimeError


def test_an_object_that_replaces_an_equal_one_is_a_change():
    assert "{0: Store(items=[])} (last changed in #3)" in summary_of(RenewsMailbox, nodes=1)


class Entry(NamedTuple):
    term: int
    value: str


class AppliesOwnLog(Node):
    """Each node writes its name into slot 1, and much later applies its log."""

    def on_start(self):
        self.log, self.commit, self.role, self.beats = self.storage.log("log"), 0, "leader", 0
        self.send(self.name, "first")

    def on_message(self, _, message):
        if message == "first":
            self.log.append(Entry(1, "same"))
            self.send(self.name, "second")
        elif message == "second":
            self.log.append(Entry(2, f"of {self.name}"))
            self.role = "follower"
            self.send(self.name, "beat")
        elif self.beats < 12:
            self.beats += 1
            self.send(self.name, "beat")
        elif self.is_ready(2):
            while self.commit < len(self.log):
                value = self.log[self.commit].value
                self.learned(self.commit, value)
                self.commit += 1
                if value == "same":
                    self.beats = 0

    def is_ready(self, length):
        if self.term_at(length) == length:
            return True
        raise RuntimeError

    def term_at(self, count):
        return self.log[count - 1].term


@pytest.fixture(scope="module")
def own_log():
    return summary_of(AppliesOwnLog, nodes=2)


def test_the_step_that_logged_a_wrong_value_is_shown(own_log):
    for node in ("node-0", "node-1"):
        step = step_with(f"log[1] = Entry(term=2, value='of {node}')", own_log)
        assert step.split()[3] == node


def test_the_conditions_of_an_earlier_iteration_are_not_shown(own_log):
    outcomes = "is true twice and false once; true in turn 2"
    assert f"`self.commit < len(self.log)` {outcomes}: self.commit = 1" in own_log
    assert "value == 'same'" not in own_log


def test_a_method_is_shown_by_its_own_condition_without_the_variables_of_others(own_log):
    assert "`self.is_ready(2)`" not in own_log
    assert "self.log[1].term = 2" in step_with("`self.term_at(length) == length`", own_log)


def test_the_other_slots_of_a_step_are_not_called_values_of_the_violated_one(own_log):
    assert "in slot 1 (also learns 1 other slot)" in own_log


class PicksAnItem(Node):
    def on_start(self):
        self.index = 1
        self.send(self.name, "go")

    def on_message(self, *_):
        length = sorted([1, 1, 5])[self.index]
        if length:
            raise RuntimeError


def test_a_variable_is_not_traced_to_an_attribute_that_merely_equals_it():
    text = summary_of(PicksAnItem, nodes=1)

    assert "`length = sorted([1, 1, 5])[self.index]` gives 1: self.index = 1" in text
    assert "`length` is true: length = 1  (" in text


class DropsLateAnswers(Node):
    def on_request(self, _):
        self.env.process(self.ask())

    def on_message(self, sender, message):
        if message == "ask":
            self.send(sender, "answer")
        else:
            self.mailbox.put(message)

    def ask(self):
        while True:
            self.mailbox = simpy.Store(self.env)
            self.send(self.peers, "ask")
            yield self.mailbox.get() | self.env.timeout(0.001)
            yield self.env.timeout(0.02)


def test_a_late_answer_that_a_livelock_drops_is_not_blamed():
    text = summary_of(DropsLateAnswers, nodes=2, **STALL)

    assert text.startswith("liveness is violated")
    assert "abandoned" not in text


def test_a_permanent_crash_is_one_fault():
    faults = [{"at": "1ms", "leave": "node-2", "state": "crash"}]
    text = summary_of(DropsLateAnswers, nodes=3, faults=faults, **STALL)

    assert "fault: node-2 is down for good" in text
    assert text.count("fault:") == 1


class ForgetsVote(Node):
    def on_message(self, sender, message):
        self.storage["ballot"] = message.ballot
        if isinstance(message, Prepare):
            self.emit(PromiseMade(message.ballot))
        else:
            self.emit(VoteCast(0, message.ballot, message.value))
        self.send(sender, message.ballot)


class ProposesTwice(Node):
    def run(self):
        for ballot, value in ((1, "x"), (2, "y")):
            for message in (Prepare(ballot), Accept(ballot, value)):
                self.send("acceptor-0", message)
                yield self.receive(int)
            yield self.sleep(0.1)


def two_proposals(**keys):
    protocol = {"acceptor": ForgetsVote, "leader": ProposesTwice}
    return summary_of(protocol, nodes={"acceptor": 1, "leader": 1}, **keys)


def test_the_violating_step_says_why_the_violation_comes_later():
    text = two_proposals(fsync="5ms")
    time = text.partition(" is violated at ")[2].partition(":")[0]

    assert f"waits for the disk until {time}" in step_with("✗", text)
