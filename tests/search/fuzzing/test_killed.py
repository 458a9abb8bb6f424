"""A fuzzing run is killed after a report, or while it shrinks: no failure that it told is lost."""

import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from fuzzing import BROKEN
from shell import in_process
from sizes import sized

from paxos_des.search.failures import Failure

COMMAND = (
    sys.executable, "-m", "paxos_des", "fuzz", "duel", "--protocol", BROKEN.protocol,
    "--strategy", "random-delays", "--seeds", "0:100000", "--jobs", "2", "--out", "found",
)  # fmt: skip
MOMENTS = sized(ci=5, full=20)
REPORTED = re.compile(r"\((found/.+\.json)\)$", re.MULTILINE)


@pytest.mark.unbudgeted("main use")
def test_no_failure_that_was_told_is_lost(tmp_path: Path) -> None:
    told: set[str] = set()
    for number in range(MOMENTS):
        said = ""
        with subprocess.Popen(COMMAND, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as process:
            for line in process.stderr:
                said += line
                if len(REPORTED.findall(said)) > number % 3:
                    process.kill()
        assert process.returncode == -signal.SIGKILL
        told.update(REPORTED.findall(said))
        for name in told:
            failure = Failure.load(tmp_path / name)
            violation = failure.replay("nothing").first_violation
            assert violation is not None, name
            assert violation.check == failure.check, name

    assert len(told) > 1


KILLED_AT_A_SMALL_RESULT = """
import os, runpy
from paxos_des.search.shrinking.oracle import Oracle

def killing(oracle, *arguments, run_pass=Oracle.run_pass):
    if oracle.best.size < 6:
        print(oracle.best.size, flush=True)
        os.kill(os.getpid(), 9)
    return run_pass(oracle, *arguments)

Oracle.run_pass = killing
runpy.run_module("paxos_des", run_name="__main__")
"""


def test_a_kill_while_shrinking_leaves_the_best_result(tmp_path):
    def size_when_killed(*words):
        command = (sys.executable, "-c", KILLED_AT_A_SMALL_RESULT, *words)
        return int(subprocess.run(command, capture_output=True, check=False).stdout)

    search = (*COMMAND[3:9], "--seeds", "0:1", "--jobs", "1", "--out", str(tmp_path))
    size = size_when_killed(*search)
    (best,), (found,) = tmp_path.glob("*.json"), tmp_path.glob("not-shrunk/*.json")
    assert len(Failure.load(found).schedule) > 2 * size
    assert size_when_killed("shrink", str(found)) == size

    for file in best, found:
        assert len(Failure.load(file).schedule) == size
        code, said, _ = in_process("replay", str(file))
        assert (code, "Shrinking was cut short" in said) == (1, True)
    assert in_process(*search)[0] == 1
    assert ["unfinished" in one.name for one in tmp_path.glob("*.json")] == [False]


@pytest.mark.parametrize(("events", "is_cut_short"), [(300, True), (10**6, False)])
def test_the_report_says_if_shrinking_was_cut_short(monkeypatch, events, is_cut_short):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.EVENTS_MAX", events)

    _, printed, _ = in_process(*COMMAND[3:9], "--seeds", "0:1", "--jobs", "1")

    assert ("cut short" in " ".join(printed.split())) == is_cut_short


KILLED_AT_A_FILE = """
import os, pathlib, runpy, sys
moment, pattern = sys.argv.pop(1), sys.argv.pop(1)

def killing(part, target, replace=pathlib.Path.replace):
    if moment == "after" or not target.match(pattern):
        replace(part, target)
    if target.match(pattern):
        os.kill(os.getpid(), 9)

pathlib.Path.replace = killing
runpy.run_module("paxos_des", run_name="__main__")
"""


@pytest.mark.unbudgeted("fixed bug")
def test_a_search_that_is_killed_at_any_file_ends_with_the_same_files(tmp_path):
    def files_after_search(folder):
        assert in_process(*search, str(folder))[0] == 1
        return {file.relative_to(folder) for file in folder.rglob("*")}

    search = (*COMMAND[3:9], "--seeds", "0:1", "--jobs", "1", "--out")
    whole = files_after_search(tmp_path / "whole")
    for number, moment in enumerate(
        ("before test_*.py", "after *-unfinished.json", "before *.html")
    ):
        folder = tmp_path / str(number)
        command = (sys.executable, "-c", KILLED_AT_A_FILE, *moment.split(), *search, str(folder))
        assert subprocess.run(command, capture_output=True, check=False).returncode == -9
        assert files_after_search(folder) == whole, moment
