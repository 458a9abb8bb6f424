"""`show --slot` and `explain(slot=…)` list the steps of one slot, and no others."""

import inspect
import re
import shlex
from typing import ClassVar, NamedTuple

import pytest
from shell import assert_refuses, in_process

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.report.explanation import slot_listing, watching
from paxos_des.report.explanation.explain import explanation_of

pytestmark = pytest.mark.smoke
BUG = "ignores-accepted-values"


class Named(NamedTuple):
    ballot: int
    n: int
    value: str


FORMS = {
    "record": lambda index, value: Named(1, index, value),
    "dict": lambda index, value: {"ballot": 1, "slot": index, "value": value},
    "tuple": lambda index, value: ("accept", 1, index, value),
}


class Copies(Node):
    """For each slot, node-0 sends a value. Then node-1 stores it, learns it, and deletes it."""

    params: ClassVar = {"form": "record", "log": ""}

    def run(self):
        self.entries = {}
        for index, value in enumerate(("x", "y", "z")):
            yield self.sleep(0.1)
            if self.name == "node-0":
                self.send("node-1", FORMS[self.params["form"]](index, value))
                yield self.sleep(0.03)
                continue
            yield self.sleep(0.01)
            self.entries[index + 1] = value
            yield self.sleep(0.01)
            self.learned((self.params["log"], index) if self.params["log"] else index, value)
            yield self.sleep(0.01)
            del self.entries[index + 1]


def copies(**params):
    keys = {"nodes": 2, "requests": 0, "delay": "1ms", "horizon": "1s", "stop_when": "horizon"}
    return simulate(Scenario(protocol=Copies, params=params, **keys), schedule=())


def times_in(text):
    return re.findall(r"(?m)^#\d+ +(\d+) ms", text)


@pytest.mark.parametrize("form", FORMS)
def test_a_slot_has_the_steps_that_send_receive_store_learn_and_delete_it(form):
    assert times_in(copies(form=form).explain(slot=1)) == ["230", "231", "240", "250", "260"]


def test_a_slot_of_a_named_log_is_a_pair():
    run = copies(form="tuple", log="a")

    assert times_in(run.explain(slot=("a", 1))) == ["230", "231", "240", "250", "260"]
    with pytest.raises(InputError, match="no slot 1; its slots lie between slot 0 of log 'a' and"):
        run.explain(slot=1)


def test_each_message_of_paxos_for_a_slot_is_listed_and_no_step_of_another_slot():
    run = simulate("steady", requests=3, seed=0)
    text = run.explain(slot=1)
    sent = [one["message"] for one in run.trace if one["event"] == "send"]

    for kind in ("Accept", "Accepted"):
        count = sum((one["type"], one.get("slot")) == (kind, 1) for one in sent)
        assert text.count(f"sends {kind}(slot=1") == count > 0
    assert not re.search(r"←.*(Accepted|Accept)\(slot=2", text)


def test_a_trace_lists_the_same_steps_as_its_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run = simulate("duel", seed=0)
    run.trace.save("run.jsonl")

    assert in_process("show", "run.jsonl", "--slot", "0")[1].split() == run.explain(slot=0).split()


def test_a_failure_lists_both_learned_values():
    code, text, _ = in_process("show", BUG, "--slot", "0")

    assert (code, len(set(re.findall(r"learns (.*) in slot 0", text)))) == (0, 2)


@pytest.mark.parametrize(
    ("options", "words"),
    [(("7",), "this run has no slot 7"), (("0", "--step", "1"), "cannot be combined")],
)
def test_a_missing_slot_or_a_second_selection_is_refused(options, words):
    assert_refuses(words, in_process("show", BUG, "--slot", *options))


@pytest.mark.parametrize("slot", [True, 1.5, [0]])
def test_a_value_that_is_no_slot_is_refused(slot):
    with pytest.raises(InputError, match="expected a slot"):
        copies().explain(slot=slot)


def test_a_long_run_is_watched_only_near_the_slot_and_lists_the_same_steps(monkeypatch):
    crash = {"at": "1s", "crash": "acceptor-0", "duration": "20ms"}
    run = simulate(Scenario(requests=60, max_in_flight=1, disks="on", faults=[crash]), seed=1)
    stories = []

    def story_near(*arguments):
        stories.append(watching.story_near(*arguments))
        return stories[-1]

    monkeypatch.setattr(slot_listing, "story_near", story_near)
    monkeypatch.setattr(watching, "WATCHED_AFTER", 10**6)
    whole = run.explain(slot=2)
    monkeypatch.setattr(watching, "WATCHED_AFTER", 20)

    assert run.explain(slot=2) == whole
    every, near = (sum(call.is_watched for call in one.recorder.calls) for one in stories)
    assert 0 < near < every / 2


class Overwrites(Node):
    def run(self):
        self.log, self.pending = ["x"], ["x"]
        yield self.sleep(0.01)
        self.learned((LOGS[0], 0) if LOGS else 0, self.pending.pop())
        yield self.sleep(0.01)
        self.log[0] = "y"
        yield self.sleep(0.01)
        self.log.clear()
        yield self.sleep(0.01)
        self.learned((LOGS[0], 0) if LOGS else 0, "y")


LOGS = []


def overwrites():
    keys = {"nodes": 1, "requests": 0, "horizon": "1s", "stop_when": "horizon"}
    return simulate(Scenario(protocol=Overwrites, **keys), schedule=())


def test_steps_have_line_numbers_and_are_marked_if_they_drop_or_replace_a_value():
    steps = re.split(r"(?m)^#", overwrites().explain(slot=0))[2:]
    first = Overwrites.run.__code__.co_firstlineno

    marks = [re.findall(r"! (\w+) .* (\w+)\n", step) for step in steps]
    lines = [{int(at) - first for at in re.findall(r"\.py:(\d+)", step)} for step in steps]
    assert marks == [[], [("replaces", "log")], [("drops", "log")], []]
    assert lines == [{3}, {5}, {7}, {9}]


@pytest.mark.parametrize(("logs", "words"), [([], ["0"]), (["a"], ["a,0"]), (["a,b"], [])])
def test_a_summary_names_its_slot_if_the_option_can_express_it(logs, words, monkeypatch):
    monkeypatch.setitem(globals(), "LOGS", logs)
    text = explanation_of(overwrites()).with_next_step(lambda *options: " ".join(options))

    assert re.findall(r"(?m)^inspect +--slot (.*)", text) == words


def test_a_failing_run_prints_its_summary_and_commands_that_work(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    source = f"from paxos_des import Node\nLOGS = []\n{inspect.getsource(Overwrites)}"
    (tmp_path / "mine.py").write_text(source, encoding="utf-8")
    options = "mine.py", "--default-schedule", "--set", "requests=0", "--set", "stop_when=horizon"

    code, printed, _ = in_process("run", *options)

    assert code == 1
    assert set(in_process("show", *options)[1].splitlines()) <= set(printed.splitlines())
    commands = re.findall(r"(?m)^inspect +paxos-des (.*)", printed)
    assert [in_process(*shlex.split(command))[0] for command in commands] == [0, 0]


class MovesItsValue(Node):
    """Passes a value from a buffer through a local batch into its log, and then loses it."""

    def run(self):
        self.buffer, self.waiting = ["x"], ["x"]
        self.learned(0, "x")
        yield self.sleep(0.01)
        self.waiting.clear()  # the buffer has it too
        yield self.sleep(0.01)
        batch, self.buffer = self.buffer, ["y"]
        yield self.sleep(0.01)
        self.storage["log"], self.cache = tuple(batch), list(batch)
        yield self.sleep(0.01)
        self.storage["log"] = ()
        yield self.sleep(0.01)
        self.cache.clear()  # `batch` is never used again


def test_a_value_is_marked_only_if_its_last_copy_or_its_last_stored_copy_goes():
    keys = {"nodes": 1, "requests": 0, "horizon": "1s", "stop_when": "horizon"}
    run = simulate(Scenario(protocol=MovesItsValue, **keys), schedule=())
    steps = re.split(r"(?m)^#", run.explain(slot=0))[1:]

    marks = [re.findall(r"! (\w+) .* (\S+)\n", step) for step in steps]
    assert marks == [[], [], [], [], [("keeps", "storage['log']")], [("drops", "cache")]]
