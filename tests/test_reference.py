"""`make compare`: it finds what differs from the reference, and nothing else."""

from pathlib import Path

import pytest
from reference.compare import hash_of, main

from paxos_des import Scenario, simulate
from paxos_des.paxos.types import Value
from paxos_des.scenario.protocol.history import LeaderHistory

PART = ("--presets", "duel", "--mutants", "answers-before-chosen", "--seeds", "2", "--jobs", "1")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Return a small reference, made from the current code."""
    assert main([*PART, "--write", "1234abcd"], tmp_path) == 0
    return tmp_path


def test_the_same_code_does_not_differ(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code = main(PART, folder)

    lines = capsys.readouterr().out.splitlines()
    assert code == 0
    assert lines[:2] == ["reference: commit 1234abcd", "differences: 0, in 4 runs and searches"]
    assert lines[2].startswith("CPU time relative to the reference")
    assert len(lines) == 3


def test_a_difference_is_printed_with_its_seed_and_both_values(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    digest = simulate(Scenario.named("duel"), seed=1).digest
    assert digest is not None
    file = folder / "presets.csv"
    text = file.read_text(encoding="utf-8")
    file.write_text(text.replace(digest[:16], "0" * 16), encoding="utf-8")

    code = main(PART, folder)

    expected = f"duel: digest differs in 1 of 2 seeds, first in seed 1: {'0' * 16} -> {digest[:16]}"
    assert code == 1
    assert capsys.readouterr().out.splitlines()[1:3] == [
        expected,
        "differences: 1, in 4 runs and searches",
    ]


def test_a_preset_that_is_gone_is_a_difference(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = folder / "presets.csv"
    file.write_text(file.read_text(encoding="utf-8").replace("duel", "gone"), encoding="utf-8")

    code = main(["--mutants", "none", "--jobs", "1"], folder)

    assert code == 1
    assert "gone: error differs in 2 of 2 seeds, first in seed 0" in capsys.readouterr().out


def test_the_hash_of_a_history_depends_on_values_after_a_gap() -> None:
    histories: list[dict[int, Value]] = [
        {0: "noop"},
        {0: "noop", 2: "noop"},
        {0: "noop", 3: "noop"},
    ]

    assert len({hash_of(LeaderHistory(learned)) for learned in histories}) == 3
