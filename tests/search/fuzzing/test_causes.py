"""An exception names the line of the protocol, and each such line is a bug of its own."""

import json
import sys
from dataclasses import dataclass, replace
from importlib import import_module

import pytest
from fuzzing import shrink_nothing
from programs import scenario_of
from shell import assert_refuses, in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.checks.check import Line
from paxos_des.paxos import Accept, Acceptor, Prepare
from paxos_des.search import Failure, fuzz
from paxos_des.search.failures import is_same_bug
from paxos_des.search.failures.tokens import failure_of, token_of

pytestmark = pytest.mark.usefixtures("no_fresh_process")

HERE = "test_causes.py"


@dataclass(frozen=True)
class Frozen:
    number: int = 0


def calling(function, base=Node, **more):
    def start(self):
        function(self)

    return scenario_of(type("Calls", (base,), {"main" if more else "on_start": start, **more}))


@pytest.fixture
def installed(monkeypatch, tmp_path):
    """Install a codec, and a library that calls it."""
    (folder := tmp_path / "site-packages").mkdir()
    (folder / "a_codec.py").write_text("import json\ndef decode(): json.loads('')")
    (folder / "a_library.py").write_text(
        "import a_codec, paxos_des\ndef read(): a_codec.decode()\nclass Base(paxos_des.Node): pass"
    )
    monkeypatch.syspath_prepend(folder)
    yield import_module("a_library")
    del sys.modules["a_codec"], sys.modules["a_library"]


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize(
    ("function", "exception"),
    [
        (lambda _: json.loads(""), "JSONDecodeError"),
        (lambda _: import_module("a_library").read(), "JSONDecodeError"),
        (lambda _: setattr(Frozen(), "number", 1), "FrozenInstanceError"),
        (lambda node: node.storage.pop("missing"), "KeyError"),
        (lambda _: json.loads("1", parse_int=lambda _: [].pop()), "IndexError"),
    ],
)
def test_the_trace_has_only_lines_of_the_protocol(function, exception):
    violation = simulate(calling(function)).violations[0]

    assert violation.exception == exception
    assert violation.line == Line(HERE, function.__code__.co_firstlineno, "<lambda>")
    assert all(call.startswith(HERE) for call in violation.entries[0]["traceback"])


def test_an_installed_package_is_the_protocol_if_it_is_hosted_or_defines_the_node(installed):
    def read(_):
        import a_library  # noqa: PLC0415 - each node has its copy

        a_library.read()

    for scenario in calling(read, installed.Base), calling(read, Program, packages=["a_library"]):
        assert simulate(scenario).first_violation.line == Line("a_library.py", 2, "read")


def test_a_storm_has_no_line_of_python():
    def storm(node):
        while True:
            json.loads("1", parse_int=lambda _: node.send(node.name, Frozen()))

    violation = simulate(calling(storm).replace(event_limit=1000), record="trace").violations[0]

    assert violation.runaway == "event_limit"
    assert all(call.startswith(HERE) for call in violation.entries[0]["traceback"])


@pytest.mark.parametrize(
    ("saved", "is_same"),
    [
        ("JSONDecodeError: no (decoder.py, line 355, in raw_decode)", True),
        ("JSONDecodeError: no (a_codec.py, line 2, in decode)", True),
        ("TypeError: no (decoder.py, line 355, in raw_decode)", False),
        ("JSONDecodeError: no (my_helpers.py, line 2, in decode)", False),
    ],
)
def test_a_saved_failure_may_name_the_line_of_a_library(installed, saved, is_same):
    failure = Failure.of(calling(lambda _: installed.read()), (), "no-exceptions")
    violation = failure.replay().first_violation

    assert failure.violation.cause == violation.cause
    old = replace(failure, message=f"node-0, start: {saved}", _details=None)
    assert is_same_bug(violation, old) == is_same


class NoQuorum(Exception):  # noqa: N818 - the subject of the tests
    pass


ERRORS = [
    (NoQuorum("two votes"), "NoQuorum"),
    (AssertionError("NoQuorum: two votes"), None),
    (StopIteration(), "StopIteration"),
    (AssertionError("RunawayError: you set event_limit=1"), None),
    (ValueError("too few, at the end of the run"), "ValueError"),
]


class Raises(Node):
    error = None

    def on_start(self):
        raise self.error.with_traceback(None)


@pytest.mark.parametrize(("error", "name"), ERRORS, ids=range(len(ERRORS)))
def test_the_text_of_an_exception_does_not_affect_its_details(error, name, monkeypatch, tmp_path):
    monkeypatch.setattr(Raises, "error", error)
    run = simulate(Scenario(protocol=Raises, requests=0))
    failure = Failure.of(run.scenario, (), "no-exceptions")
    loaded = Failure.from_dict(failure.to_dict(), "file", trust=True)
    shared = failure_of(token_of(failure, 10_000), trust=True)
    run.trace.save(trace := tmp_path / "trace.jsonl")

    for violation in run.first_violation, loaded.violation, shared.violation:
        assert (violation.exception, violation.runaway, violation.is_at_end) == (name, None, False)
    checked = json.loads(in_process("check", str(trace), "--json")[1])
    assert checked["violations"][0]["exception"] == name
    monkeypatch.setattr(Raises, "error", type("Stale", (Exception,), {})("two votes"))
    assert not is_same_bug(loaded.replay().first_violation, loaded)


@pytest.mark.parametrize("error", [error for error, _ in ERRORS[:3]], ids=range(3))
def test_a_file_without_details_is_still_the_same_bug(error, monkeypatch):
    monkeypatch.setattr(Raises, "error", error)
    failure = Failure.of(Scenario(protocol=Raises, requests=0), (), "no-exceptions")
    old = replace(failure, _details=None)

    assert is_same_bug(failure.violation, old)
    assert is_same_bug(failure.violation, Failure.from_dict(old.to_dict(), "file", trust=True))


class Wordy(Node):
    def on_start(self):
        self.descend(50)

    def descend(self, depth):
        if depth:
            self.descend(depth - 1)
        raise ValueError("\udc80" + "word " * 500)


def test_run_prints_the_outermost_and_the_innermost_call_whatever_the_text():
    code, printed, _ = in_process("run", "--protocol", f"{__file__}:Wordy")
    calls = [line for line in printed.splitlines() if line.startswith(f"  {HERE}")]

    assert (code, len(calls)) == (1, 20)
    assert calls[0].endswith("in on_start")
    assert calls[-1] == f"  {HERE}, line {Wordy.descend.__code__.co_firstlineno + 3}, in descend"


class Garbles(Node):
    def on_request(self, request):
        self.reply(request, "a\udc80")


def test_a_message_that_no_trace_can_hold_is_refused():
    said = in_process("run", "--protocol", f"{__file__}:Garbles")

    assert_refuses(r"lone surrogate, got 'a\udc80'", said)


class OftenAndRarely(Node):
    def on_start(self):
        if self.random.random() < 0.005:
            json.loads("")
        json.loads("")


@pytest.mark.parametrize("strategy", ["random-delays", "coverage-guided"])
def test_a_rare_exception_is_reported_after_many_of_another(strategy):
    report = fuzz(scenario_of(OftenAndRarely), range(600), strategy=strategy, shrink=False)
    often, rare = report.bugs

    assert rare.report.seed > 64
    assert rare.failure.violation.line.number == often.failure.violation.line.number - 1


class TwoMistakes(Acceptor):
    def on_message(self, sender, message):
        if isinstance(message, Prepare) and message.ballot.round > 1:
            json.loads("")
        if isinstance(message, Accept) and message.ballot.leader == 0 and self.votes:
            json.loads("")
        super().on_message(sender, message)


def test_each_line_of_a_role_is_one_bug_whatever_its_schedules(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    scenario = Scenario.named("duel").replace(protocol=TwoMistakes)
    one, other = fuzz(scenario, range(40), strategy="random-delays").bugs

    assert one.failure.violation.line != other.failure.violation.line
