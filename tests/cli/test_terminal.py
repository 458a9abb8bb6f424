"""What commands print fits a terminal, and is plain text anywhere else."""

import os
import re
import subprocess
import sys
from itertools import count, pairwise
from types import SimpleNamespace

import pytest
from shell import at_a_terminal, in_process, python_at_a_terminal

ESCAPE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
BROKEN = ("run", "duel", "--protocol", "accept-below-promise")
COMMANDS = [
    BROKEN, ("scenarios",), ("mutants",), ("fuzz", "--help"), ("--help",),
    ("replay", "ignores-accepted-values"),
    ("show", "ignores-accepted-values"), ("mutants", "ignores-accepted-values"),
]  # fmt: skip


@pytest.mark.sampled(every=7)
@pytest.mark.parametrize("columns", [40, 200])
@pytest.mark.parametrize("arguments", COMMANDS, ids=" ".join)
def test_output_fits_the_terminal(columns: int, arguments: tuple[str, ...]) -> None:
    lines = ESCAPE.sub("", at_a_terminal(columns, *arguments)).splitlines()

    assert len(lines) > 1
    assert max(map(len, lines)) <= columns


@pytest.mark.parametrize("environment", [{"TERM": "dumb"}, {"COLUMNS": "0"}], ids=["dumb", "zero"])
def test_output_uses_the_real_width_of_any_terminal(environment):
    lines = at_a_terminal(120, "scenarios", NO_COLOR="1", **environment).splitlines()

    assert 100 < max(map(len, lines)) <= 120


@pytest.mark.parametrize(
    ("command", "code", "pages"),
    [
        ("run duel", 141, 0),
        ("run no-such-scenario", 2, 0),
        ("fuzz duel --protocol accept-below-promise --max-failures 1 --jobs 1 --out .", 141, 1),
    ],
    ids=["passing", "invalid", "failing"],
)
def test_a_closed_pipe_is_not_a_violation_and_loses_no_files(command, code, pages, tmp_path):
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "w") as pipe:
        exit_code = subprocess.call(
            [sys.executable, "-m", "paxos_des", *command.split()],
            stdout=pipe, stderr=pipe, cwd=tmp_path, env={**os.environ, "PYTHONUNBUFFERED": ""},
        )  # fmt: skip

    assert (exit_code, len(list(tmp_path.glob("*.html")))) == (code, pages)


@pytest.mark.parametrize("pump", ["plain", "adversarial"])
def test_a_run_names_the_adversarial_pump(pump):
    printed = in_process("run", "duel", "--set", f"pump={pump}")[1]

    assert ("adversarial pump" in printed) == (pump == "adversarial")


def test_verdicts_have_colours_at_a_terminal_alone() -> None:
    assert "\x1b[1;31mviolated\x1b[0m" in at_a_terminal(80, *BROKEN)
    assert "\x1b" not in at_a_terminal(80, *BROKEN, NO_COLOR="1")
    assert "\x1b" not in in_process(*BROKEN)[1]


def test_a_counterexample_has_colours_and_an_ascii_fallback():
    coloured = at_a_terminal(100, "show", "volatile-vote")
    plain = at_a_terminal(100, "show", "volatile-vote", NO_COLOR="1", PYTHONIOENCODING="ascii")

    assert "votes[0] = \x1b[36mVoted(" in coloured
    assert "slot=0, ...) ->" in " ".join(plain.split())
    assert "acceptor-2 <- leader-1" in plain
    assert "\x1b" not in plain


def test_a_row_is_one_line_in_a_pipe() -> None:
    lines = in_process("scenarios")[1].splitlines()

    (duel,) = [line for line in lines if line.startswith("duel ")]
    assert "3 acceptors, 2 leaders" in duel
    assert duel.endswith("10 % duplicated")
    assert all(line == line.rstrip() and line.isprintable() for line in lines)


def test_letters_that_the_output_cannot_hold_are_escaped() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "paxos_des", "run", "duel"],
        env={**os.environ, "PYTHONIOENCODING": "ascii"}, capture_output=True, check=True,
    )  # fmt: skip
    assert done.stdout.startswith(rb"scenario duel \xb7 seed 0")


def test_fuzz_shows_its_progress_in_one_line_and_removes_it() -> None:
    printed = at_a_terminal(80, "fuzz", "duel", "--strategy", "random-delays", "--seeds", "0:400")

    assert re.search(r"0 failures, [\d,]+ schedules/s, \d+ of 400", printed)
    assert printed.rpartition("\x1b[2K")[2].startswith("scenario duel · multi-paxos")


def test_fuzz_reports_its_progress_in_lines_without_a_terminal(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("paxos_des.cli.console.TELL_EVERY_S", 0)

    told = in_process("fuzz", "duel", "--strategy", "random-delays", "--seeds", "0:20")[2]

    assert re.fullmatch(r"(0 failures, [\d,.]+ schedules/s, \d+ of 20\n)+", told)


SHRINKING = ("fuzz", *BROKEN[1:], "--check", "promises", "--seeds", "0:20", "--jobs", "1", "-x")


def test_fuzz_reports_every_half_minute_while_it_shrinks(monkeypatch):
    clock = SimpleNamespace(monotonic=count(step=10).__next__)
    monkeypatch.setattr("paxos_des.cli.console.time", clock)

    told = in_process(*SHRINKING)[2]

    runs = [int(one) for one in re.findall(r"(?m)^shrinking, (\d+) runs? so far$", told)]
    assert len(runs) > 5
    assert {later - earlier for earlier, later in pairwise(runs)} <= {0, 1, 2, 3}


def test_fuzz_counts_the_runs_of_shrinking_at_a_terminal():
    script = "from paxos_des.cli import console; console.SHOW_EVERY_S = 0; import runpy; "
    script += "runpy.run_module('paxos_des', run_name='__main__')"

    printed = python_at_a_terminal(80, "-c", script, *SHRINKING)

    assert "shrinking, 5 runs so far" in printed


def test_the_rate_of_a_continued_search_counts_only_its_new_schedules(monkeypatch, tmp_path):
    search = ("fuzz", "duel", "--strategy", "random-delays", "--jobs", "1", "--out", str(tmp_path))
    in_process(*search, "--seeds", "0:100")
    counted = []
    monkeypatch.setattr("paxos_des.cli.console.rate", lambda number, _: counted.append(number))

    in_process(*search, "--seeds", "0:110")

    assert max(counted) == 10
