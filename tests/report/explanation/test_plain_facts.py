"""A summary has the plain facts of a run, and recommends no step."""

# ruff: noqa: ARG002 - handlers need not use their arguments

import re
import subprocess
import sys
from typing import NamedTuple

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.explanation.tables import rounds_table


class Vote(NamedTuple):
    term: int


class Ask(NamedTuple):
    term: int


class Packet(NamedTuple):
    epoch: int
    body: tuple


def run_of(protocol, nodes=1, **keys):
    usual = {"requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    return simulate(Scenario(protocol=protocol, nodes=nodes, **usual | keys), schedule=())


class Forgets(Node):
    """Its votes are far from the violation, and have nothing to do with it."""

    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 0.001)

    def on_timer(self, name):
        self.ticks += 1
        if self.now < 0.0115:
            self.storage[f"vote {self.ticks}"] = 7
        self.set_timer("tick", 0.001)
        assert self.ticks < 50


def test_each_step_that_stored_what_a_crash_loses_is_shown():
    faults = [{"at": "31500us", "crash": "node-0", "duration": "1ms"}]
    text = run_of(Forgets, faults=faults, disks="on", fsync="40ms").explain()

    # The first write has begun, and survives.
    assert re.findall(r"storage\['vote (\d+)'\] = ", text) == [str(one) for one in range(2, 12)]
    assert "node-0 restarts" in text


class Lowers(Node):
    def on_start(self):
        self.names, self.term = dict.fromkeys("abcdefgh", ""), 5
        self.set_timer("go", 0.001)

    def on_timer(self, name):
        self.names = dict.fromkeys(self.names, "a rather long text")
        self.term = 4
        assert not self.names["a"]


def test_a_number_that_goes_down_has_its_values():
    assert "term: 5 → 4" in run_of(Lowers).explain()


class Wraps(Node):
    def on_start(self):
        if self.name == "node-0":
            self.send("node-1", Packet(0, Ask(1)))

    def on_message(self, sender, message):
        assert type(message.body) is Ask
        for term in range(4):
            self.send(sender, Packet(0, Vote(term)))


def test_a_wrapper_shows_the_kind_inside_it():
    assert "Packet(Vote) to node-0 (4 messages)" in run_of(Wraps, nodes=2).explain()


class Tagged(NamedTuple):
    kind: str
    ballot: Vote


class Boxed(NamedTuple):
    body: dict


class Numbered(NamedTuple):
    ballot: Vote
    value: object


TERMS = range(4)


@pytest.mark.parametrize(
    ("ask", "answers", "kind"),
    [
        (Tagged("ask", Vote(0)), [Tagged("vote", Vote(one)) for one in TERMS], "Tagged(vote)"),
        (Boxed({"type": "ask"}), [Boxed({"type": "no", "n": one}) for one in TERMS], "Boxed(no)"),
        (Numbered(Vote(0), Ask(1)), [Numbered(Vote(one), "noop") for one in TERMS], "Numbered"),
    ],
)
def test_a_kind_is_added_only_for_a_field_that_has_several(ask, answers, kind):
    class Answers(Node):
        def on_start(self):
            if self.name == "node-0":
                self.send("node-1", ask)

        def on_message(self, sender, message):
            assert message == ask
            for answer in answers:
                self.send(sender, answer)

    assert f"sends {kind} to node-0 (4 messages)" in run_of(Answers, nodes=2).explain()


class TakesLate(Node):
    def run(self):
        for term in range(3):
            self.send(self.name, Vote(term))
        yield self.sleep(0.1)
        for _ in range(3):
            _, vote = yield self.receive(Vote)
        assert vote is None


def test_a_step_names_the_messages_that_it_takes_from_its_inbox():
    taken = re.findall(r"Vote\(term=(\d)\)[^#\n]* in #(\d)", run_of(TakesLate).explain())

    assert taken == [("0", "3"), ("1", "4"), ("2", "5")]


class Counts(Node):
    def run(self):
        for _ in range(3):
            yield self.sleep(0.1)


def test_a_step_that_changes_only_variables_says_so():
    assert "changes only local variables" in run_of(Counts).explain(node="node-0")


class NeverAnswers(Node):
    def on_request(self, request):
        pass


def test_a_repeated_request_names_its_earlier_arrival_at_the_same_node():
    run = run_of(NeverAnswers, nodes=2, requests=1, request_timeout="50ms")

    for node in ("node-0", "node-1"):
        assert "also received in" in run.explain(node=node).splitlines()[-2]


class Log:
    def __init__(self, storage):
        self.storage = storage


class SharesStorage(Node):
    def on_start(self):
        self.log = Log(self.storage)
        self.set_timer("go", 0.001)

    def on_timer(self, name):
        self.storage["term"] = 1
        assert name != "go"


def test_storage_that_a_helper_holds_has_one_name():
    run = run_of(SharesStorage)

    assert "storage['term'] = 1" in run.explain()
    assert "log" not in run.explain()
    assert "log.storage[" not in run.explain(2)


class SharesStorageWithProcess(Node):
    def run(self):
        log, stored = Log(self.storage), self.storage
        yield self.sleep(0.001)
        log.storage["term"] = 1
        stored["vote"] = 2


def test_storage_that_a_process_holds_has_one_name():
    changes = re.findall(r"(\S+) becomes \d", run_of(SharesStorageWithProcess).explain(3))

    assert set(changes) == {"storage['term']", "storage['vote']"}


def test_a_restart_calls_no_value_changed_that_is_as_before():
    text = run_of(Lowers, faults=[{"at": "10us", "crash": "node-0", "duration": "1us"}]).explain(2)

    assert "term = 5 (last changed in #1)" in text
    assert "changed in this step" not in text


class KeepsMap(Node):
    def on_start(self):
        self.saved = self.storage.map("saved")
        self.saved.setdefault(0, 7)
        self.set_timer("go", 0.1)

    def on_timer(self, name):
        self.send(self.peers, Vote(self.saved[0]))
        assert name != "go"


def test_a_value_that_survives_a_crash_was_last_changed_before_it():
    run = run_of(KeepsMap, faults=[{"at": "50ms", "crash": "node-0", "duration": "1us"}])

    assert "self.saved[0] = 7 (last changed in #1)" in run.explain(3)


def test_a_message_to_nobody_is_not_called_sent():
    assert "sends" not in run_of(KeepsMap).explain()


def test_the_table_of_a_page_has_the_promises_for_all_slots():
    cut = {"on": {"sends": "Accept"}, "cut": ["it", "acceptor-2"]}
    run = simulate(Scenario(acceptors=3, leaders=1, requests=1, delay="1ms", faults=[cut]))
    story = explanation_of(run).story
    cells = {(node, what) for _, _, node, what, _ in story.tables[0].cells}

    assert ("acceptor-2", "promise") in cells
    assert "promise" in rounds_table(story)[-1]


SOURCE = """\
from paxos_des import Node

class Mine(Node):
    def on_start(self):
        self.set_timer("go", {seconds})

    def on_timer(self, name):
        assert name != "go"

    def on_request(self, request):
        pass
"""


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("options", [(), ("--step", "2"), ("--node", "node-0")])
def test_a_run_that_the_code_has_changed_says_so_first(tmp_path, options):
    def command(*words):
        line = [sys.executable, "-m", "paxos_des", *words]
        return subprocess.run(line, cwd=tmp_path, capture_output=True, check=False).stdout.decode()  # noqa: S603

    (file := tmp_path / "mine.py").write_text(SOURCE.format(seconds=0.1))
    command("run", "--protocol=mine.py", "--set=nodes=1", "--default-schedule", "--save=saved.json")
    before = command("show", "saved.json", *options)
    file.write_text(SOURCE.format(seconds=0.0525))

    assert before
    assert "saved run" not in before
    assert command("show", "saved.json", *options).startswith("This is no longer the saved")


def test_requests_that_a_violation_has_cut_off_bring_no_advice(tmp_path):
    (file := tmp_path / "mine.py").write_text(SOURCE.format(seconds=0.5))
    text = in_process("fuzz", str(file), "--seeds", "3", "--jobs", "1", "--no-shrink")[1]

    assert "3 violated" in text
    assert "unanswered" not in text
