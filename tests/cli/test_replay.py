"""`paxos-des replay`: whether a failure still fails, in words, in JSON, and for `git bisect`."""

import os
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest
from failures import DUEL, duel_failure
from shell import assert_refuses, git, in_process

from paxos_des.__main__ import main as begin
from paxos_des.cli import replay as command
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure
from paxos_des.sim.choices import Choice, ChoiceKey

NEVER = Choice(ChoiceKey("drop", ("leader-1", "acceptor-2"), '{"type":"Accept","slot":4}', 1), True)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "failure.json"
    duel_failure().save(path)
    return path


def replayed(file: Path, failure: Failure, *options: str) -> tuple[int, Any]:
    failure.save(file)
    code, printed, complaint = in_process("replay", str(file), "--json", *options)
    assert complaint == ""
    return code, msgspec.json.decode(printed)


def test_a_failure_that_fails_again_ends_with_1(file: Path) -> None:
    code, printed, complaint = in_process("replay", str(file))

    assert (code, complaint) == (1, "")
    assert "agreement is again violated at 22.54 ms: slot 0: leader-1 learned" in printed
    assert f"{duel_failure().digest}, the same as" in printed
    assert "unused" not in printed


def test_a_changed_digest_is_reported(file: Path) -> None:
    replace(duel_failure(), digest="1" * 64).save(file)

    code, printed, _ = in_process("replay", str(file))

    assert code == 1
    assert "not the same as when the failure was saved" in printed


def test_a_failure_that_no_longer_fails_ends_with_0(file: Path) -> None:
    failure = Failure.load(saved_schedule("accept-below-promise"))
    replace(failure, scenario=failure.scenario.replace(protocol="multi-paxos")).save(file)

    code, printed, _ = in_process("replay", str(file))

    assert code == 0
    assert "agreement is no longer violated, even in similar runs and " in printed
    assert "; no other check is violated" in printed


def test_decisions_that_were_never_asked_for_are_reported(file: Path) -> None:
    failure = replace(duel_failure(), schedule=(*duel_failure().schedule, NEVER))

    code, found = replayed(file, failure)

    assert (code, found["check"], found["verdict"], found["same_digest"]) == (
        1, "agreement", "violated", True,
    )  # fmt: skip
    sentence = "lose the Accept of slot 4 from leader-1 to acceptor-2"
    assert found["unused_overrides"] == [{**NEVER.to_dict(), "says": sentence}]
    printed = in_process("replay", str(file))[1]
    assert f"unused  {sentence}" in printed


@pytest.mark.usefixtures("few_similar_runs")
def test_what_fails_otherwise_or_cannot_be_decided_ends_with_3_and_is_skipped_by_bisect(
    file: Path,
) -> None:
    """Without a quorum nothing is chosen, and nothing is proved."""
    nothing = DUEL.replace(drop=0, failed_acceptors=2)
    for failure, violated in (
        (replace(duel_failure(), check="ballots"), ["promises"]),
        (replace(duel_failure(), scenario=nothing), []),
    ):
        code, found = replayed(file, failure)
        assert (code, found["verdict"]) == (3, "unknown")
        assert [one["check"] for one in found["violations"]] == violated
        assert in_process("replay", "--bisect", str(file))[0] == 125, violated
    duel_failure().save(file)
    assert in_process("replay", "--bisect", str(file))[0] == 1


def test_a_protocol_that_breaks_off_is_no_verdict(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def breaks(_: Failure, **_options: object) -> None:
        raise KeyError(_)

    monkeypatch.setattr(Failure, "replay", breaks)
    code, found = replayed(file, duel_failure())

    assert (code, found["verdict"]) == (3, "unknown")
    assert found["reason"].startswith("the run raised KeyError")


def test_a_replay_that_computes_for_too_long_is_refused(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def computes(_: Failure, **_options: object) -> None:
        while True:
            pass

    monkeypatch.setattr("paxos_des.cli.files.CPU_SECONDS_MAX", 0.05)
    monkeypatch.setattr(Failure, "replay", computes)

    assert_refuses("at most 0.05 s of CPU time", in_process("replay", str(file)))
    assert in_process("replay", "--bisect", str(file))[0] == 125


def test_bisect_skips_wrong_arguments() -> None:
    for arguments in (("none.json",), ("none.json", "--plugin", "nothing"), (), ("--nonsense",)):
        code, printed, complaint = in_process("replay", "--bisect", *arguments)
        assert (code, printed, complaint.count("\n")) == (125, "", 1), arguments


def test_bisect_skips_any_other_error(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def breaks(**_: object) -> int:
        raise RuntimeError

    monkeypatch.setattr(command, "replay", breaks)

    assert in_process("replay", "--bisect", str(file))[0] == 125
    code, _, complaint = in_process("replay", str(file), may_crash=True)
    assert (code, "Traceback" in complaint) == (3, True)


def test_bisect_skips_a_package_that_cannot_be_imported(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "paxos_des.cli.main", None)
    monkeypatch.setattr(sys, "argv", ["paxos-des", "replay", "--bisect", "it.json"])

    assert begin() == 125
    assert "cannot be imported: ModuleNotFoundError" in capsys.readouterr().err
    monkeypatch.setattr(sys, "argv", ["paxos-des", "replay", "it.json"])
    assert begin() == 3
    assert "Traceback" in capsys.readouterr().err


def test_the_name_of_a_file_need_not_be_text(tmp_path: Path) -> None:
    path = tmp_path / os.fsdecode(b"\xff\x1b.json")
    duel_failure().save(path)

    for command_and_options in (
        ("replay",),
        ("replay", "--json"),
        ("show", "--all"),
        ("show", "--all", "--json"),
    ):
        code, printed, complaint = in_process(*command_and_options, str(path))
        assert code == (command_and_options[0] == "replay")
        name = "\\udcff\\x1b.json" if code else "\\xff\\x1b.json'"  # `show` has it only in commands
        assert name in printed.replace("\\\\", "\\")
        assert complaint == ""


def test_refuses_a_module_that_cannot_be_imported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "broken_module_of_mine.py").write_text("def f(:", encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))

    for name in ("broken_module_of_mine", "no_module_of_mine", "", "..", "a b"):
        assert_refuses("--plugin: cannot import", in_process("run", "--plugin", name))


PROTOCOL = """
from paxos_des.scenario.protocols import register
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.types import NULL_BALLOT

class Mine(Acceptor):
    __slots__ = ()
    {body}

register(MULTI_PAXOS.replace("mine", acceptor=lambda _, settings: Mine(settings.leaders)))
"""
RIGHT = PROTOCOL.format(body="pass")
WRONG = PROTOCOL.format(
    body="""
    def _promised_ballot(self, slot):
        return NULL_BALLOT
"""
)
HISTORY = (
    ("good", RIGHT), ("not Python", "def f(:\n"), ("good again", f"{RIGHT}# a remark\n"),
    ("forgets its promise", WRONG), ("exits", "import sys\nsys.exit(0)\n"), ("still bad", WRONG),
)  # fmt: skip


def test_git_bisect_finds_the_commit_that_forgot_the_promise(tmp_path: Path) -> None:
    """Though some commits in between cannot be imported."""
    home = tmp_path / "repository"
    home.mkdir()
    file = tmp_path / "failure.json"
    Failure.load(saved_schedule("accept-below-promise")).save(file)
    text = file.read_text(encoding="utf-8").replace('"accept-below-promise"', '"mine"')
    file.write_text(text, encoding="utf-8")
    git(home, "init", "--quiet")
    for words, source in HISTORY:
        (home / "mine.py").write_text(source, encoding="utf-8")
        git(home, "add", "mine.py")
        git(home, "commit", "--quiet", "-m", words)
    git(home, "bisect", "start", "HEAD", f"HEAD~{len(HISTORY) - 1}")

    asked = ("-m", "paxos_des", "replay", "--bisect", "--plugin", "mine", str(file))
    said = git(home, "bisect", "run", sys.executable, "-B", *asked)

    first_bad = next(line for line in said.splitlines() if "is the first" in line)
    words = git(home, "log", "-1", "--format=%s", first_bad.split()[0]).strip()
    assert words == "forgets its promise"
