"""All that an opened step says is true: of drawn protocols, under faults, by their own diary."""

import ast
import importlib
import re
import sys
from itertools import count
from random import Random
from textwrap import indent

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from report.explanation.diary import SIMPLE, Diary
from shell import ROOT
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.report.explanation.listing import Detail, Listing, text_of
from paxos_des.report.explanation.step_words import StepWords
from paxos_des.report.explanation.watching import story_for_steps

WATCHED = ("a", "b", "log", "votes", "seen")
TEMPLATE = """\
from collections import namedtuple
from contextlib import suppress
from paxos_des import Node

Ball = namedtuple("Ball", "serial size")
Ping = namedtuple("Ping", "serial size")

class Drawn(Node):
    def on_start(self):
        self.a, self.b, self.log, self.votes, self.seen = 0, 1, [1], {{}}, set()
        self.start_process(self.work())
        self.set_timer("throw", 0.001)

    def on_timer(self, name):
        self.send(self.peers, Ball(self.random.getrandbits(30), self.a))
        self.send(self.peers[0], Ping(self.random.getrandbits(30), self.b))
        self.set_timer("throw", 0.008)

    def on_message(self, sender, message):
        x, y = message.size, message.serial % 4
{handler}

    def work(self):
        x = 0
        while True:
            _, message = yield self.receive(Ping)
            y = message.serial % 4
{process}

    def helper(self, x, y):
{helper}
        return x + y > 2

    @property
    def total(self):
        return self.a + self.b
"""
NUMBERS = (
    "x", "y", "1", "2", "self.a", "self.b", "len(self.log)", "self.log[-1]", "self.total",
    "self.votes.get(x, 0)", "len(self.seen)", "sum(one for one in self.log if one > y)",
    "len([x for x in self.log if x > self.a])", "(self.a if x > y else self.b)",
)  # fmt: skip
ACTIONS = (
    "self.a = ({n} + 1) % 4", "self.b = {n} % 3", "self.a, self.b = self.b, self.a", "x = {n} % 4",
    "self.log.append({n} % 4)", "del self.log[1:]", "self.votes[y] = {n} % 4", "self.b += 1",
    "self.votes.pop(x, None)", "self.seen.add({n} % 4)", "self.seen = set()", "y = {n} % 4", "pass",
)  # fmt: skip
BLOCKS = (
    "if {c}:\n{b}", "if {c}:\n{b}\nelse:\n{b}", "if {c}:\n{b}\nelif {c}:\n{b}",
    "if ({c}\n        or {c}):\n{b}", "if {c}: {a}", "for y in (1, 2):\n{loop}",
    "i{d} = 0\nwhile i{d} < {n} % 3:\n    i{d} += 1\n{loop}",
    "try:\n    x = self.votes[y]\n{b}\nexcept KeyError:\n{b}", "try:\n{b}\nfinally:\n    {a}",
    "with suppress(KeyError):\n    del self.votes[x]\n{b}",
    "match x, y:\n    case (0, _):\n        {a}\n    case (z, _) if z > self.a:\n        {a}",
)  # fmt: skip


class Writer:
    """Draws the body of a function. A helper calls no helper, and a process does not return."""

    def __init__(self, random, role):
        self._random, self._role = random, role

    def block(self, depth=0, *, is_loop=False):
        random, parts = self._random, []
        for _ in range(random.randint(1, 3 - min(depth, 2))):
            parts.append(self._fill(random.choice(BLOCKS if depth < 2 else ACTIONS), depth))
            parts.append(self._fill(random.choice(ACTIONS), depth) * random.randint(0, 1))
        exits = ["break", "continue"] * is_loop + ["return"] * (self._role == "handler")
        if exits and random.random() < 0.5:
            separator = random.choice([" ", "\n    "])
            leaving = f"if {self._condition()}:{separator}{random.choice(exits)}"
            parts.insert(random.randint(0, len(parts)), leaving)
        return "\n".join(filter(None, parts))

    def _condition(self):
        random = self._random
        forms = ["{n} < {n}", "{n} == {n}", "y in self.votes", "self.seen", "not {c}"]
        forms += ["{c} and {n} > 1", "({n} > 1 or {c})", "0 < {n} < 3"]
        forms += ["self.helper(y, {n} % 4)"] * (self._role != "helper")
        return self._fill(random.choice(forms), 0)

    def _fill(self, form, depth):
        makers = {
            "n": lambda: self._random.choice(NUMBERS),
            "c": self._condition,
            "a": lambda: self._fill(self._random.choice(ACTIONS), depth),
            "b": lambda: indent(self.block(depth + 1), "    "),
            "loop": lambda: indent(self.block(depth + 1, is_loop=True), "    "),
            "d": lambda: str(depth),
        }
        return re.sub(r"\{(\w+)\}", lambda found: makers[found[1]](), form)


def drawn_source(seed):
    random, depths = Random(seed), {"handler": 8, "process": 12, "helper": 8}  # noqa: S311 - a test
    bodies = {role: indent(Writer(random, role).block(), " " * at) for role, at in depths.items()}
    return TEMPLATE.format(**bodies)


def listings_of(run):
    story = story_for_steps(run, range(10**6), detailed=range(10**6))
    words = StepWords(story)
    return [
        (call, list(Listing(call, words, Detail(is_whole=True)).rows()))
        for call in story.recorder.calls
    ]


def printed_statements(call, rows, source):
    """Yield the first line, the outcome and the other notes of each statement that a diary has."""
    kinds = {}
    for node in ast.walk(ast.parse(source)):
        is_test = isinstance(node, ast.If | ast.While) and not isinstance(node.test, ast.Constant)
        if is_test or isinstance(node, SIMPLE):
            kinds[node.lineno, node.col_offset] = node
    lines = iter([*call.code.lines()])
    line = next(lines, None)
    for row in rows:
        if line is not None and row.kind == "code" and row.number == line.statement.last:
            notes = list(map(text_of, row.notes))
            outcome = "true" in notes if {"true", "false"} & {*notes} else None
            if line.statement.start in kinds and not line.is_resumed:
                yield line.statement.first, outcome, notes
            line = next(lines, None)
            while line is not None and _is_left_out(line):
                line = next(lines, None)
    assert line is None


def _is_left_out(line):
    is_for = isinstance(line.statement.node, ast.For)
    return is_for and not (line.variables or line.reads or line.calls)


def assert_same_lines(call, rows, step, source):
    printed = list(printed_statements(call, rows, source))
    assert (call.node, call.at_us) == (step.node, step.at_us)
    assert [line for line, _, _ in printed] == [one.line for one in step.lines], source
    for (line, outcome, notes), executed in zip(printed, step.lines, strict=True):
        may_be_unknown = source.splitlines()[line - 1].endswith(("pass", "break", "continue"))
        assert outcome == executed.outcome or (outcome is None and may_be_unknown), (line, source)
        yield notes, executed


def setter_of(name, steps, number):
    """Return the last step after which a value was not as after the node's step before."""
    node, value, setter = steps[number - 1].node, None, None
    for earlier, step in enumerate(steps[: number - 1], start=1):
        if step.node == node and step.after.get(name) != value:
            value, setter = step.after.get(name), earlier
    return setter


FAULTS = [
    {"at": "5ms", "cut": ["node-0", "node-1"], "duration": "10ms"},
    {"at": "0ms", "filter": ["node-0", "node-1"], "types": ["Ping"], "duration": "20ms"},
    {"at": "10ms", "crash": "node-2", "duration": "9ms"},
]


def true_losses(sender, target, kind, sent_us):
    """Return what may be said of a message that is not handled."""
    if (sender, target) == ("node-0", "node-1"):
        if 5_000 <= sent_us < 15_000:
            return {"lost: the link is cut"}
        if kind == "Ping" and sent_us < 20_000:
            return {"lost: a filter on the link drops Ping"}
    said = {"lost"}
    if target == "node-2" and 10_000 - 4_000 <= sent_us < 19_000:
        said.add("not received: the node is down")
    if sent_us >= 30_000 - 4_000:
        said.add("not handled by the end of the run")
    return said


def assert_true_fates(call, note, steps):
    sent = re.fullmatch(r"sends (\w+)\(serial=(\d+), size=\d+\)(.*)", note)
    for target, fate in re.findall(r"to (node-\d) \((.*?)\)", sent[3]) if sent else ():
        handled = [
            number
            for number, step in enumerate(steps, 1)
            if step.node == target and step.message and step.message.serial == int(sent[2])
        ]
        assert list(map(int, re.findall(r"#(\d+)", fate))) == handled
        if not handled:
            assert fate.partition(";")[0] in true_losses(call.node, target, sent[1], call.at_us)


def assert_true_notes(notes, executed, steps, number):
    plain_reads = {one for one in executed.reads if re.fullmatch(r"self\.[ab] = \d+", one)}
    for note in notes:
        said, _, origin = note.replace("(last ", "(").removesuffix(")").partition(" (changed in ")
        said = said if origin else note
        if " = " in note and not note.startswith("sends"):
            assert said in executed.reads
            plain_reads.discard(said)
            name = said.removeprefix("self.").partition(" = ")[0]
            if name in WATCHED:
                is_changed = steps[number - 1].before.get(name) != said.partition(" = ")[2]
                assert origin == (
                    "this step" if is_changed else f"#{setter_of(name, steps, number)}"
                )
        elif change := re.fullmatch(r"(a|b|seen): (.*) → (.*)", note):
            assert (executed.before[change[1]], executed.after[change[1]]) == change.groups()[1:]
    assert not plain_reads  # none is missing


FILES = count()


def check_drawn_protocol(folder, seed):
    source = drawn_source(seed)
    (file := folder / f"drawn_{next(FILES)}.py").write_text(source)
    keys = {
        "nodes": 3, "requests": 0, "delay": "uniform 1ms 4ms", "drop": 0.1, "duplicate": 0.1,
        "disks": "on", "faults": FAULTS, "stop_when": "horizon", "horizon": "30ms",
    }  # fmt: skip
    diary = Diary(source, "Drawn", WATCHED)
    diary.run(seed, **keys)
    run = simulate(Scenario(protocol=f"{file}:Drawn", **keys), seed=seed)
    assert run.first_violation is None, source

    for (call, rows), step in zip(listings_of(run), diary.steps, strict=True):
        for notes, executed in assert_same_lines(call, rows, step, source):
            assert_true_notes(notes, executed, diary.steps, call.number)
            for note in notes:
                assert_true_fates(call, note, diary.steps)
        if not step.is_restart:
            changed = {name for name in step.after if step.before.get(name) != step.after[name]}
            assert {one.path[0] for one in call.updates}.intersection(WATCHED) == changed


@settings(max_examples=4)
@given(seed=st.integers(0, 10**6))
def test_lines_values_outcomes_changes_and_losses_are_true(tmp_path_factory, seed):
    check_drawn_protocol(tmp_path_factory.getbasetemp(), seed)


@pytest.mark.parametrize("first", [0, 30])
def test_they_are_true_of_many_more_protocols(tmp_path, first):
    for seed in range(first, first + sized(ci=4, full=30)):
        check_drawn_protocol(tmp_path, seed)


@pytest.mark.parametrize("protocol", ["raft/raft.py:Raft", "viewstamped/vr.py:Replica"])
def test_the_lines_and_outcomes_of_real_protocols_are_true(protocol):
    file, name = (ROOT / "experiments" / protocol).as_posix().rsplit(":", 1)
    source = (ROOT / file).read_text("utf-8")
    faults = [{"at": "400ms", "crash": "node-0", "duration": "300ms"}]
    keys = {
        "nodes": 3,
        "requests": 3,
        "horizon": "1s",
        "drop": 0.1,
        "disks": "on",
        "faults": faults,
    }
    diary = Diary(source, name)
    diary.run(1, **keys)
    run = simulate(Scenario(protocol=f"{file}:{name}", **keys), seed=1)

    compared = 0
    for (call, rows), step in zip(listings_of(run), diary.steps, strict=True):
        if not call.is_of_client:
            compared += len(list(assert_same_lines(call, rows, step, source)))
    assert compared > 500


def opened(source, step, **keys):
    protocol = source if isinstance(source, type) else f"{source}:Mine"
    keys = {"nodes": 1, "requests": 0, "stop_when": "horizon", "horizon": "1s"} | keys
    return simulate(Scenario(protocol=protocol, **keys), schedule=()).explain(step)


def write_node(file, start, handler, above=""):
    file.write_text(
        f"from paxos_des import Node\n{above}\n"
        "class Mine(Node):\n"
        f"    def on_start(self):\n{indent(start, ' ' * 8)}\n"
        "        self.set_timer('go', 0.01)\n"
        f"    def on_timer(self, name):\n{indent(handler, ' ' * 8)}\n"
    )
    return file


@pytest.mark.parametrize("waits", [False, True])
@pytest.mark.parametrize("crashes", [False, True])
def test_an_output_is_called_lost_only_if_it_has_waited_for_a_crash(tmp_path, waits, crashes):
    handler = f"self.storage['count'] = 1\nself.send(self.peers, Ack(), waits={waits})"
    above = "from collections import namedtuple\nAck = namedtuple('Ack', '')"
    file = write_node(tmp_path / "early.py", "self.on_message = lambda *_: None", handler, above)
    faults = [{"at": "15ms", "crash": "node-0"}] * crashes
    text = opened(file, 3, nodes=2, delay="1ms", disks="on", fsync="10ms", faults=faults)

    assert ("before its writes are durable, it sends" in text) == (not waits)
    assert ("is lost" in text) == (waits and crashes)
    assert ("handled in #" in text) == (not (waits and crashes))


@pytest.mark.parametrize(("method", "value"), [("of_base", 1), ("of_sub", 2)])
def test_a_private_name_is_that_of_the_class_in_which_the_code_stands(tmp_path, method, value):
    classes = (
        "class Base:\n    def __init__(self):\n        self.__p = 1\n"
        "    def of_base(self):\n        return self.__p\n"
        "class Sub(Base):\n    def __init__(self):\n        super().__init__()\n"
        "        self.__p = 2\n    def of_sub(self):\n        return self.__p\n"
    )
    file = write_node(tmp_path / "private.py", "self.sub = Sub()", f"self.sub.{method}()", classes)

    assert re.findall(r"self\.__p = (\d)", opened(file, 2)) == [str(value)]


def test_a_reloaded_module_shows_its_new_code(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    file = write_node(tmp_path / "reloaded_node.py", "self.x = 5", "assert self.x < 3")
    module = importlib.import_module("reloaded_node")
    try:
        assert "assert self.x < 3" in opened(module.Mine, 2)
        write_node(file, "self.x = 5", "assert self.x < 2 + 2")
        importlib.reload(module)
        assert "assert self.x < 2 + 2" in opened(module.Mine, 2)
    finally:
        del sys.modules["reloaded_node"]


@pytest.mark.parametrize("size", [10, 100_000])
def test_a_short_step_of_a_large_node_has_all_its_lines(tmp_path, size):
    lines = ["self.kv[0] = -1", "a = self.kv[5]", *["a += 1"] * 20, "self.n = a", "assert a < 0"]
    start = f"self.kv, self.n = dict.fromkeys(range({size}), 0), 0"
    text = opened(write_node(tmp_path / "large.py", start, "\n".join(lines)), 2)

    assert text.count("a += 1") == 20
    assert "assert a < 0" in text
    assert "n: 0 → 20" in text
    assert "kv[0]: 0 → -1" in text
    assert "very long" not in text


@pytest.mark.parametrize(
    "removal",
    ['old = self.open.pop("a")', 'old = self.open["a"]; self.open = {"a": {"n": 8}}'],
)
def test_a_value_is_not_called_changed_because_its_former_place_has_changed(tmp_path, removal):
    start, handler = 'self.open = {"a": {"n": 7}}', f'{removal}\nassert old["n"] < 0'
    text = opened(write_node(tmp_path / "moved.py", start, handler.replace("; ", "\n")), 2)

    assert "old['n'] = 7" in text
    assert "old['n'] = 7 (changed" not in text


def test_an_augmented_assignment_shows_its_target_once(tmp_path):
    handler = "self.voters |= {1}\nself.count += 1"
    file = write_node(tmp_path / "same.py", "self.voters, self.count = {1, 2}, 0", handler)
    text = opened(file, 2)

    assert "self.voters = {1, 2} (last changed in #1)" in text
    assert "count: 0 → 1" in text
    assert "self.count = 0" not in text
