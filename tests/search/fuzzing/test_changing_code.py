"""A protocol changes between two runs of a test: no answer is "ok" that should not be."""

import os
import subprocess
import sys
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest
from failures import duel_failure
from fuzzing import shrink_nothing
from shell import ROOT, git, in_process

from paxos_des.search.failures import is_same_bug

PROTOCOL = """
import secrets
from dataclasses import dataclass

from paxos_des import Node

ANSWERS = [0]


@dataclass(frozen=True)
class Add:
    request: str
    amount: int


def counted_once(nodes):
    for node in nodes:
        assert node.total == len(node.seen), f"{node.name} counts {node.total} of {node.seen}"


class Counter(Node):
    invariants = [counted_once]

    def on_start(self):
        self.total, self.seen = 0, set()

    def on_request(self, request):
        self.send("node-0", Add(f"{request.client}/{request.number}", 1))
        self.reply(request, None)

    def on_message(self, sender, message):
        if message.request in self.seen:
            return
        self.seen.add(message.request)
        self.total += message.amount
"""
"""Correct: a message that arrives twice is counted once."""
CHECK = "        if message.request in self.seen:\n            return\n"
ANSWER = "self.reply(request, None)"
CHANGES = {
    "nothing": {},
    "another field": {"    amount: int\n": '    amount: int\n    unit: str = "piece"\n'},
    "a renamed field": {"    request: str": "    name: str", "message.request": "message.name"},
    "a KeyError": {ANSWER: "self.reply(request, {}[request.client])"},
    "random": {ANSWER: "self.reply(request, secrets.token_hex())"},
    "a counter in the module": {ANSWER: "ANSWERS[0] += 1; self.reply(request, ANSWERS[0])"},
    "the order of a set": {ANSWER: "self.reply(request, list(set(self.nodes)))"},
}
SETTINGS = ("--set", "nemesis=none", "--set", "duplicate=0.2", "--set", "requests=6")


def source(*, has_bug: bool, change: str = "nothing") -> str:
    text = PROTOCOL
    for old, new in CHANGES[change].items():
        assert old in text, old
        text = text.replace(old, new)
    return (
        text.replace(CHECK.replace("request", "name"), "").replace(CHECK, "") if has_bug else text
    )


def fuzz(*options: str) -> tuple[str, ...]:
    return ("fuzz", "--protocol", "counter.py:Counter", "--seeds", "0:8", *SETTINGS, *options)


@pytest.fixture(scope="module")
def failure(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return the content of the failure file of the bug."""
    folder = tmp_path_factory.mktemp("counter")
    (folder / "counter.py").write_text(source(has_bug=True))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        code, _, told = in_process(*fuzz("--out", "found", "--max-failures", "1"))
    assert code == 1, told
    (path,) = (folder / "found").glob("*.json")
    return path.read_text()


ANSWERS = (
    # The exit codes of `fuzz` and `replay` with the bug, and without it; and what is said.
    ("nothing", (1, 1, 0, 0), ""),
    ("another field", (1, 1, 0, 0), ""),
    ("a renamed field", (1, 1, 0, 0), ""),
    ("a KeyError", (1, 3, 1, 3), "KeyError: 'client-"),
    ("random", (1, 3, 1, 3), "use self.random"),
    ("a counter in the module", (1, 1, 3, 3), "state that a module or a class keeps"),
    ("the order of a set", (1, 1, 3, 3), "the order of a set: sort it"),
)
CASES = [
    (change, has_bug, command, code, said if code == 3 or "Key" in said or "random" in said else "")
    for change, codes, said in ANSWERS
    for (has_bug, command), code in zip(
        product((True, False), ("fuzz", "replay")), codes, strict=True
    )
]
"""The other changes are slow tests."""


@pytest.mark.unbudgeted("main use")
@pytest.mark.sampled(every=21)
@pytest.mark.parametrize(
    "case",
    CASES,
    ids=lambda case: f"{case[0]}, {case[1]}, {case[2]}",
)
@pytest.mark.usefixtures("few_watched_steps", "few_similar_runs")
def test_each_change_gets_the_right_answer(
    case: tuple[str, bool, str, int, str],
    failure: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    change, has_bug, command, code, said = case
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    monkeypatch.chdir(tmp_path)
    Path("counter.py").write_text(source(has_bug=has_bug, change=change))
    Path("failure.json").write_text(failure)

    found, printed, _ = in_process(*(fuzz() if command == "fuzz" else ("replay", "failure.json")))

    assert found == code, printed
    assert said in printed


def test_another_exception_is_another_bug() -> None:
    known = replace(
        duel_failure(),
        check="no-exceptions",
        message="node-0, on_request: KeyError: 'a' (counter.py, line 3, in on_request)",
        _details=None,
    )

    for message, is_same in (
        ("node-1, on_request: KeyError: 'b' (counter.py, line 9, in on_request)", True),
        ("node-0, on_request: TypeError: a (counter.py, line 3, in on_request)", False),
        ("node-0, on_start: KeyError: 'a' (counter.py, line 3, in on_start)", False),
    ):
        other = replace(known, message=message)
        assert is_same_bug(other.violation, known) == is_same, message


def test_a_script_that_runs_its_own_protocol_is_only_imported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))  # later tests must not import the script
    script = (
        "from paxos_des import Scenario, simulate\nsimulate(Scenario(protocol=Counter))\n1 / 0\n"
    )
    Path("self_running.py").write_text(source(has_bug=False) + script)

    assert in_process("run", "--protocol", "self_running.py:Counter")[0] == 0


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("change", "code", "said"),
    [
        ("the order of a set", 3, "Not reproducible: event "),
        ("nothing", 0, "Reproducible: the run is identical under 8 hash seeds."),
    ],
)
def test_a_run_says_whether_it_is_reproducible(
    change: str, code: int, said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("counter.py").write_text(source(has_bug=False, change=change))
    found, printed, _ = in_process("run", "--protocol", "counter.py:Counter", "--twice")
    assert (found, said in printed) == (code, True), printed


@pytest.mark.unbudgeted("main use")
def test_a_run_that_is_not_reproducible_stays_unknown_when_it_is_continued(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("counter.py").write_text(source(has_bug=False, change="the order of a set"))

    assert [in_process(*fuzz("--out", "found"))[0] for _ in range(2)] == [3, 3]


@pytest.mark.unbudgeted("fixed bug")
def test_fuzzing_starts_again_if_the_code_has_changed(tmp_path: Path) -> None:
    """In new processes, as a module is imported only once."""
    answers = []
    for has_bug in (False, True, True, False):
        (tmp_path / "counter.py").write_text(source(has_bug=has_bug))
        done = subprocess.run(
            [sys.executable, "-B", "-m", "paxos_des", *fuzz("--out", "found")],
            cwd=tmp_path,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            capture_output=True,
            text=True,
            check=False,
        )
        answers.append((done.returncode, "starting again" in done.stderr))

    assert answers == [(0, False), (1, True), (1, False), (0, True)]


def test_bisecting_is_not_misled_by_harmless_changes(failure: str, tmp_path: Path) -> None:
    home = tmp_path / "repository"
    home.mkdir()
    (tmp_path / "failure.json").write_text(failure)
    git(home, "init", "--quiet")
    history = (
        ("first", source(has_bug=False)),
        ("a remark", source(has_bug=False) + "# a remark\n"),
        ("another field", source(has_bug=False, change="another field")),
        ("count all", source(has_bug=True, change="another field")),
        ("another remark", source(has_bug=True, change="another field") + "# a remark\n"),
        ("a renamed field", source(has_bug=True, change="a renamed field")),
        ("last", source(has_bug=True, change="a renamed field") + "# a remark\n"),
    )
    for words, text in history:
        (home / "counter.py").write_text(text)
        git(home, "add", "counter.py")
        git(home, "commit", "--quiet", "-m", words)
    git(home, "bisect", "start", "HEAD", f"HEAD~{len(history) - 1}")

    asked = ("-B", "-m", "paxos_des", "replay", "--bisect", str(tmp_path / "failure.json"))
    said = git(home, "bisect", "run", sys.executable, *asked)

    first_bad = next(line for line in said.splitlines() if "is the first" in line)
    assert git(home, "log", "-1", "--format=%s", first_bad.split()[0]).strip() == "count all"
