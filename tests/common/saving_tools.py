"""Each tool that saves a failure, on a protocol whose bug it finds at once.

A tool works in the current directory, saves below `found`, and returns whether it saw the bug.
"""

from contextlib import suppress
from importlib.resources import files
from pathlib import Path

import pytest
from fuzzing import shrink_nothing
from hypothesis import Phase, given, settings
from obvious_bugs import Selfish
from shell import in_process

from paxos_des import InputError, Scenario, simulate
from paxos_des.sweep import sweep
from paxos_des.testing import ClusterMachine, SafetyViolation, assert_safe, runs

FOUND = Path("found")
PAGE_START = (
    (files("paxos_des.report.page") / "page.html").read_text("utf-8").partition("<title>")[0]
)
NAME = "obvious_bugs:Selfish"
SCENARIO = Scenario(protocol=Selfish, nodes=2, requests=0, horizon="50ms")


@pytest.fixture
def quick_tools(tmp_path, monkeypatch, no_fresh_process):  # noqa: ARG001 - a fixture
    """Run the tools in an empty directory, without shrinking, and with placeholders for pages."""

    def save_page(failure, file, *_):
        return bool(file.with_suffix(".html").write_text(PAGE_START + failure.digest))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(FOUND))
    for module in ("cli.files", "testing.assertions"):
        monkeypatch.setattr(f"paxos_des.{module}.save_page", save_page)
    for module in ("search.fuzzing.worker", "cli.explore"):
        monkeypatch.setattr(f"paxos_des.{module}.shrink", shrink_nothing)


def _fuzz(*options):
    (FOUND / "journal.jsonl").unlink(missing_ok=True)  # so that it is another search
    words = "--protocol", NAME, "--strategy", "random-delays", "--seeds", "0:1", "--jobs", "1"
    code, printed, _ = in_process("fuzz", *words, *options)
    return code != 0 and "1 violated" in printed


def _explore():
    return in_process("explore", "--protocol", NAME, "--set=nodes=2", "--out", str(FOUND))[0] == 1


def _sweep():
    for point in FOUND.glob("points/*"):
        point.unlink()
    table = sweep({"nodes": [2]}, SCENARIO, replications=1, jobs=1, out=FOUND, diagnose=False)
    return list(table["verdict"]) == ["violated"]


def _is_reported_by(test):
    with pytest.raises(SafetyViolation) as raised:
        test()
    return "agreement is violated" in str(raised.value)


def _hypothesis():
    @settings(database=None, derandomize=True, deadline=None, phases=[Phase.generate])
    @given(runs(SCENARIO))
    def test(run):
        assert_safe(run)

    return _is_reported_by(test)


def _machine():
    class Machine(ClusterMachine):
        scenario = SCENARIO

    machine = Machine()
    machine.start()
    machine.advance(50)
    return _is_reported_by(machine.every_check_holds)


def save_run():
    run = simulate(SCENARIO, seed=0)
    with suppress(InputError):
        run.save(FOUND / "run.json")
    return run.verdict == "violated"


SEARCHES = {
    "fuzz --out": lambda: _fuzz("--out", str(FOUND)),
    "fuzz": _fuzz,
    "explore": _explore,
    "sweep": _sweep,
}
TESTS = {
    "assert_safe": lambda: _is_reported_by(lambda: assert_safe(simulate(SCENARIO, seed=0))),
    "hypothesis": _hypothesis,
    "state machine": _machine,
}
NAMING_TOOLS = SEARCHES | TESTS
"""The tools that choose the names of their files."""
