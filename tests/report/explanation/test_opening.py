"""Any step can be opened: of each style of code, by each command, and without changing the run."""

# ruff: noqa: ARG002 - handlers need not use their arguments

import json
import linecache
import re
import shlex
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

import pytest
from failures import assert_explained
from shell import ROOT, assert_refuses, in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos import Acceptor, Prepare
from paxos_des.report import snapshots
from paxos_des.report.explanation import opening
from paxos_des.report.steps import call_recorder

RAFT = "experiments/raft/stale-truncation.json"


class Put(NamedTuple):
    value: int
    writer: tuple = ()


def run_of(protocol, nodes=2, **keys):
    usual = {"requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    return simulate(Scenario(protocol=protocol, nodes=nodes, **usual | keys), schedule=())


def last_step(run):
    return run.explain(assert_explained(run).moments[-1].call.number)


def notes_of(text, code):
    """Return what an opened step says about the first line that has some code."""
    return re.search(rf"{re.escape(code)}(.*(\n[ │]+· .*)*)", text)[1]


def number_of(run, node, words):
    (line, *_) = (one for one in run.explain(node=node).splitlines() if words in one)
    return int(line.split()[0].removeprefix("#"))


class SendsTwice(Node):
    def on_start(self):
        self.newest = 0
        if self.name == "node-0":
            self.send("node-1", Put(2))
            self.send("node-1", Put(1))

    def on_message(self, sender, message):
        if self.is_newer(message.value):
            self.newest = message.value
            self.learned(0, message.value)

    def is_newer(self, value):
        return value != self.newest


class AsksItsBase(SendsTwice):
    def is_newer(self, value):
        if super().is_newer(value):  # noqa: SIM103 - a condition in a method of the same name
            return True
        return False


def test_a_step_has_its_helpers_their_values_and_who_set_them():
    run = run_of(SendsTwice)
    text = last_step(run)

    assert text.startswith("#4  1 ms  node-1 ← node-0  Put(value=1, writer=()), sent in #1")
    assert "test_opening.py, SendsTwice.is_newer, returns True" in text
    assert "value = 1; self.newest = 2 (last changed in #3)" in notes_of(text, "return value !=")
    assert "newest: 2 → 1" in notes_of(text, "self.newest = message.value")
    assert "to node-1 (handled in #4)" in notes_of(run.explain(1), "Put(1))")


def test_a_condition_belongs_to_its_own_frame():
    assert "true" in notes_of(last_step(run_of(AsksItsBase)), "if super().is_newer(value):")


class Rounds(Node):
    def on_start(self):
        if self.name == "node-0":
            self.start_process(self.proposer())

    def on_message(self, sender, message):
        self.send(sender, message)

    async def proposer(self):
        ballot = 7
        for value in range(2):
            await self.ask(ballot)
            self.learned(0, value)
            await self.sleep(0.1)

    async def ask(self, ballot):
        self.send("node-1", Put(ballot))
        await self.receive(Put)


def test_a_process_goes_on_where_it_has_waited():
    run = run_of(Rounds)
    text = last_step(run)

    assert "resumes here" in notes_of(text, "await self.receive(Put)")
    assert "value = 1 (last changed in #5)" in notes_of(text, "self.learned(0, value)")
    assert "proposer's ballot = 7 (last changed in #1)" in text
    assert "process proposer wakes up in #5" in run.explain(4)
    assert "ballot" not in run.explain()


class Iterates(Node):
    def on_start(self):
        self.start_process(self.serve())

    async def serve(self):
        async for number in self.numbers():
            self.last = number

    async def numbers(self):
        yield 7


def test_an_asynchronous_generator_has_the_value_that_it_yields():
    assert "Iterates.numbers, yields 7" in run_of(Iterates).explain(1)


class Picks(Node):
    def run(self):
        self.send(self.peers, Put(self.nodes.index(self.name)))
        offers = []
        while len(offers) < 2:
            offers += [(yield self.receive(Put))[1].value]
        self.learned(0, offers[0])


class Log:
    def __init__(self):
        self.offers = []

    def __repr__(self):
        return "<Log>"


class HasOpaqueLog(Node):
    def on_start(self):
        self.log = Log()
        self.send(self.peers, Put(self.nodes.index(self.name)))
        self.set_timer("decide", 0.5)

    def on_message(self, sender, message):
        self.log.offers.append(message.value)

    def on_timer(self, name):
        self.learned(0, self.log.offers[0])


@pytest.mark.parametrize("kind", [Picks, HasOpaqueLog])
def test_the_steps_that_collect_a_value_are_shown_however_it_is_kept(kind):
    run = run_of(kind, nodes=3)
    calls = [one.call for one in assert_explained(run).moments]
    first_offers = [call for call in calls if call.sender and not call.learned]

    assert {call.node for call in first_offers} == {call.node for call in calls if call.learned}
    assert all("offers" in run.explain(call.number) for call in first_offers)


class Forgets(Node):
    def on_start(self):
        self.count = self.storage.get("count", 0)
        self.set_timer("count", 0.01)

    def on_timer(self, name):
        self.storage["count"] = 1
        self.count = 2


def test_a_restart_says_what_is_lost_and_who_has_stored_the_rest():
    run = run_of(
        Forgets, 1, disks="on", faults=[{"at": "50ms", "crash": "node-0", "duration": "1ms"}]
    )
    text = run.explain(number_of(run, "node-0", "restarts"))

    assert run.verdict != "violated"
    assert "self.storage.get('count', 0) = 1 (last changed in #2)" in text
    assert "before its crash:\n  count: 2 → 1 (before that, last changed in #2)" in text


def all_are_equal(nodes):
    for node in nodes:
        assert node.newest == nodes[0].newest


class HasInvariant(SendsTwice):
    invariants = (all_are_equal,)


class MustConverge(SendsTwice):
    eventually = (all_are_equal,)

    def on_start(self):
        super().on_start()
        self.newest = 9 * self.nodes.index(self.name)

    def learned(self, *_):
        pass


@pytest.mark.parametrize(("kind", "value", "step"), [(HasInvariant, 2, 3), (MustConverge, 1, 4)])
def test_a_check_that_fails_has_its_code_and_the_steps_of_its_values(kind, value, step):
    text = run_of(kind, liveness_deadline="100ms").explain(step)

    assert "After this step, a check does not hold: test_opening.py, all_are_equal" in text
    assert (
        f"node.newest = {value} (changed in this step); nodes[0].newest = 0 (last changed in #1)"
        in text
    )


def test_the_roles_of_paxos_show_their_code_in_a_run_that_passes():
    run = simulate("duel", seed=0)
    text = run.explain(number_of(run, "acceptor-0", "  Prepare("))

    assert "acceptor.py, Acceptor._on_prepare" in text
    assert "false" in notes_of(text, "if ballot < promised")
    assert "checks" not in text


class DeletesReportedVote(Acceptor):
    def on_message(self, sender, message):
        super().on_message(sender, message)
        if isinstance(message, Prepare) and message.slot in self.votes:
            del self.votes[message.slot]


def test_the_summary_of_a_variant_has_the_step_that_breaks_the_rule():
    scenario = Scenario.named("duel").replace(protocol=DeletesReportedVote, drop=0.3)
    runs = (simulate(scenario, seed=seed, checks=["reported-votes"]) for seed in range(300))
    failing = list(islice((run for run in runs if run.first_violation), 6))

    assert len(failing) == 6
    for run in failing:
        acceptor = re.search(r"acceptor-\d", run.first_violation.message)[0]
        numbers = re.findall(rf"#(\d+) .*  {acceptor} ← \S+  Prepare", run.explain())
        assert any("del self.votes[message.slot]" in run.explain(int(one)) for one in numbers)


class KeepsLog(Forgets):
    def on_start(self):
        self.log = self.storage.log("log")
        self.log.append(1)


def test_a_stored_log_that_becomes_an_attribute_is_not_deleted():
    faults = [{"at": "50ms", "crash": "node-0", "duration": "1ms"}]
    text = run_of(KeepsLog, 1, disks="on", faults=faults).explain(2)

    assert "log[1] becomes 1" in text
    assert "deleted" not in text


class Scratch(Node):
    def on_start(self):
        self.items = [1, 2]
        self.start_process(self.count())

    def count(self):
        ticks = 0
        while True:
            yield from self.nap()
            ticks, word = ticks + 1, "a, b"
            odd = [word for word in self.items if word % 2]
            assert len(self.items) + self.items.pop() > len(self.items) + 5 * ticks - 5, (odd, word)

    def nap(self):
        yield self.sleep(0.01)


def test_a_line_tells_its_own_changes_from_earlier_ones():
    run = run_of(Scratch, 1)
    text = run.explain(2)

    assert "ticks: 0 → 1" in text
    assert "word" not in notes_of(text, "if word % 2]")
    assert "word becomes 'a, b'" in text
    assert (
        "self.items = [1, 2] (last changed in #1); self.items = [1] (changed in this step)" in text
    )
    assert "process count wakes up in #3" in text.rpartition("yield self.sleep(0.01)")[2]


CALLS = Counter()


def counted(result):
    def method(self, *_):
        CALLS[type(self).__name__] += 1
        return result

    return method


class Nosy:
    __repr__ = __str__ = counted("nosy")
    __eq__ = __bool__ = __contains__ = counted(result=True)
    __len__ = __hash__ = __getitem__ = __getattr__ = counted(1)
    __iter__ = counted(iter(()))
    size = property(counted(1))


class NosyMapping(Nosy, Mapping):
    pass


class NosyDict(Nosy, dict):
    items = keys = values = get = counted(())


class NosyList(Nosy, list):
    pass


@dataclass(eq=False, repr=False)
class NosyRecord(Nosy):
    parts: list = field(default_factory=list)


class Watched(Node):
    def on_start(self):
        self.things = [Nosy(), NosyMapping(), NosyDict(a=1), NosyList([1]), NosyRecord()]
        self.table, self.numbers = defaultdict(lambda: CALLS.update(["factory"])), iter(range(9))
        self.set_timer("look", 0.01)

    def on_timer(self, name):
        for thing in self.things:
            if thing and thing.size == thing[0] == len(thing) == thing.missing:
                self.table[next(self.numbers)] or self.random.random()


def test_looking_calls_no_method_of_the_user():
    CALLS.clear()
    run = run_of(Watched, nodes=1)
    in_one_run = CALLS.copy()
    CALLS.clear()
    text = run.explain(2)

    assert in_one_run == CALLS
    assert "NosyRecord(parts=[])" in text


class Loops(Node):
    def on_start(self):
        self.found = []
        for number in range(100):
            if number == 57:
                self.found.append(number)


def test_a_long_loop_keeps_the_round_that_goes_another_way():
    text = run_of(Loops, nodes=1).explain(1)

    assert "found[0] becomes 57" in text
    assert re.findall(r"… (\d+) more iterations", text) == ["55", "41"]


class Spins(Node):
    def on_start(self):
        self.turns = 0
        while self.turns >= 0:
            self.turns = 1 - self.turns


class Recurses(Node):
    def on_start(self):
        self.on_start()


@pytest.mark.parametrize(
    ("kind", "code", "gap"),
    [
        (Spins, "while self.turns", "more iterations"),
        (Recurses, "on_start()", "the remaining lines"),
    ],
)
def test_a_step_without_end_shows_how_it_begins(kind, code, gap):
    text = run_of(kind, nodes=1, handler_cpu_limit="500ms").explain(1)

    assert code in text
    assert gap in text


class Grows(Node):
    def on_start(self):
        self.first, self.entries = "kept", {}
        self.set_timer("grow", 0.001)

    def on_timer(self, name):
        self.entries[len(self.entries)] = self.first, self.entries.get(0) is None
        self.set_timer("grow", 0.001)


def test_the_work_to_open_a_step_grows_linearly_with_the_run(monkeypatch):
    monkeypatch.setattr(opening, "WATCHED_STEPS", 10)
    monkeypatch.setattr(call_recorder, "OUTLINE_ITEMS_MAX", 8)
    keys, real = [], snapshots.Copier.key
    monkeypatch.setattr(snapshots.Copier, "key", lambda *given: keys.append(1) or real(*given))

    def work(steps):
        keys.clear()
        text = run_of(Grows, nodes=1, horizon=f"{steps}ms").explain(steps)
        assert "self.first = 'kept' (last changed in #1)" in text
        assert f"('kept', True) (last changed before #{steps - 10})" in text
        return len(keys)

    assert work(400) < 2.2 * work(200)


def test_source_that_has_changed_since_its_import_is_not_shown(tmp_path):
    source = (
        "from paxos_des import Node\nclass Edited(Node):\n  def on_start(self):\n    self.x = 1\n"
    )
    (file := tmp_path / "edited_later.py").write_text(source)
    run = run_of(f"{file}:Edited", nodes=1)
    file.write_text(source.replace("= 1", "= 2"))
    linecache.clearcache()  # or the old source would be shown

    assert "self.x = 2" not in run.explain(1)
    assert "Edited.on_start, whose source is missing, or has changed" in run.explain(1)


TRACED = """
import sys
from paxos_des import simulate

run, open_frames = simulate("duel", protocol="accept-below-promise", seed=0), []

def tracer(frame, event, _):
    if event == "call":
        open_frames.append(frame)
    elif event == "return":
        assert open_frames.pop() is frame  # as coverage.py relies on
    frame.f_trace_lines = False
    return tracer

sys.settrace(tracer)
texts = run.explain(), run.explain(11)
assert sys.gettrace() is tracer and not open_frames
sys.settrace(None)
assert texts == (run.explain(), run.explain(11)) and "_on_prepare" in texts[1]
"""


def test_another_tracer_sees_the_return_of_each_call():
    subprocess.run([sys.executable, "-c", TRACED], check=True)  # noqa: S603 - our own text


def last_command(text):
    return shlex.split(
        re.findall(r"(?m)^inspect +paxos-des (show .* --(?:step|node) .*)$", text)[-1]
    )


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    "words",
    [
        ["show", RAFT],
        ["show", RAFT, "--as-found"],
        ["show", "duel", "--protocol=accept-below-promise", "--seed=0", "--set=drop=0"],
        ["show", "duel", "--default-schedule"],
        ["fuzz", "duel", "--protocol=accept-below-promise", "--seeds=0:1", "--jobs=1"],
        ["fuzz", "duel", "--protocol=accept-below-promise", "--seeds=0:1", "--jobs=1", "--out=a b"],
        ["shrink", "volatile-vote", "--out=small.json"],
    ],
)
def test_the_command_under_a_summary_opens_what_it_names(words, tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT if RAFT in words else tmp_path)
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path / "kept"))
    summary = in_process(*words)[1]
    *command, option, name = last_command(summary)
    code, opened, _ = in_process(*command, option, name)

    assert code == 0
    if option == "--step":
        cause = re.search(rf"#{name} +(\S+ \S+  \S+ \S+)", summary)[1]
        assert opened.startswith(f"#{name}  {cause}")
    else:
        assert all(f"  {name}" in line for line in re.findall(r"(?m)^\S.*", opened))


def test_each_step_is_listed_under_its_node():
    run = run_of(Rounds)
    lines = re.findall(r"(?m)^\S.*", run.explain(node="node-0") + run.explain(node="node-1"))

    assert sorted(int(line.split()[0][1:]) for line in lines) == list(range(1, 8))
    with pytest.raises(InputError, match="at most 7"):
        run.explain(step=8)


def test_a_trace_and_a_default_schedule_have_the_table_and_their_steps(tmp_path):
    trace, words = str(tmp_path / "run.jsonl"), ("duel", "--default-schedule")
    in_process("run", *words, "--trace", trace)

    for given in (words, [trace]):
        assert "\nslot 0  " in in_process("show", *given)[1]
        assert json.loads(in_process("show", *given, "--step=#8", "--json")[1])["step"] == 8
        diagram = in_process("show", *given, "--node=acceptor-1", "--all")[1]
        assert "acceptor-1" in diagram
        assert "acceptor-2" not in diagram.splitlines()[0]


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--step=0"], "from 1"),
        (["--step=9999"], "the number of steps"),
        (["--node=aceptor-1"], "did you mean 'acceptor-1'"),
        (["--step=1", "--node=leader-0"], "cannot be combined"),
        (["--step=1", "--mermaid"], "cannot be combined"),
        (["--step=1", "--html=page.html"], "cannot be combined"),
        (["--default-schedule"], "cannot be combined"),
    ],
)
def test_wrong_options_are_refused(options, said):
    assert_refuses(said, in_process("show", "duel", "--seed=0", *options))
