"""The failures of PySyncObj, raftos and pyraftlog."""

import os
import shutil
import subprocess
import sys
from contextlib import closing
from importlib.util import find_spec
from pathlib import Path

import pytest
from pages import ROOT

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures import Failure
from paxos_des.search.failures.fresh_process import FreshProcess, RunRequest

needs_pyraftlog = pytest.mark.skipif(not find_spec("pyraftlog"), reason="make extras installs it")


@pytest.fixture(autouse=True)
def in_repository(monkeypatch):
    monkeypatch.chdir(ROOT)


@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("pysyncobj/partial-snapshot", "next_node_idx"),
        ("pysyncobj/interrupted-compaction", "next_node_idx"),
        pytest.param("raftos/lost-entry", "request_vote", marks=pytest.mark.extras),
        pytest.param(
            "pyraftlog/lost-entry", "append_response", marks=(pytest.mark.extras, needs_pyraftlog)
        ),
    ],
)
def test_a_saved_failure_occurs_again_and_shows_the_messages_of_its_library(name, message):
    failure = Failure.load(f"experiments/{name}.json")
    run = failure.replay()
    assert run.first_violation.message == failure.message
    assert run.stats.messages[message] > 0


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    "name",
    [
        "pysyncobj/snapshots",
        "pysyncobj/compaction",
        pytest.param("raftos/faults", marks=pytest.mark.extras),
        pytest.param("pyraftlog/faults", marks=needs_pyraftlog),
    ],
)
def test_a_schedule_replays_in_a_process_with_another_hash_seed(name):
    scenario = Scenario.load(f"experiments/{name}.toml")
    with closing(FreshProcess(scenario.protocol)) as process:
        for seed in range(2):
            run = simulate(scenario, seed=seed)
            request = RunRequest.of(scenario, schedule=run.schedule, checks=CHECKS)
            assert process.repeat(request).digest == run.digest


def test_pysyncobj_survives_crashes_without_snapshots():
    scenario = Scenario.load("experiments/pysyncobj/crashes.toml")
    assert {simulate(scenario, seed=seed).verdict for seed in range(8)} == {"ok"}


@pytest.mark.nightly
def test_both_writes_are_lost_without_the_simulator():
    command = [sys.executable, "experiments/pysyncobj/confirm.py"]
    assert subprocess.check_output(command, text=True, timeout=600).count("missing ['lost']") == 2


def test_pysyncobj_answers_requests_with_its_own_thread():
    scenario = Scenario.load("experiments/pysyncobj/crashes.toml")
    run = simulate(scenario.replace(protocol=f"{scenario.protocol}WithThread"), seed=0)
    assert run.verdict == "ok"
    assert run.stats.answered > 0


REPAIRS = {
    "log.py": ("entry.__dict__", "entry"),
    "state.py": ("index(), self.next_index[msg.sender])", "index(), data['last_appended'])"),
}


SNAPSHOT_INSTALLED = "self.__sendNextNodeIdx(node, success=True)\n\n            # If the log"
REPAIRS_OF_PYSYNCOBJ = {
    # Only a message that has checked or replaced the log may move the commit index.
    "A": (
        SNAPSHOT_INSTALLED,
        SNAPSHOT_INSTALLED.replace(
            "\n", "\n                else: return\n            else: return\n", 1
        ),
    ),
    # A journal that has the last entry of the snapshot is kept.
    "B": (
        "self.__raftLog[0] != data[2] or \\\n                    self.__raftLog[1] != data[1]:",
        "data[1] not in self.__raftLog[:]:",
    ),
}


@pytest.fixture
def repaired(tmp_path):
    return with_repairs(tmp_path, "pyraftlog", REPAIRS.items())


def with_repairs(tmp_path, package, repairs):
    """Return the environment of a process that imports a repaired copy of a package."""
    copy = shutil.copytree(Path(find_spec(package).origin).parent, tmp_path / package)
    for name, (old, new) in repairs:
        source = (copy / name).read_text()
        assert source.count(old) == 1
        (copy / name).write_text(source.replace(old, new))
    return os.environ | {"PYTHONPATH": os.pathsep.join((str(tmp_path), *sys.path))}


def output_of(*arguments, env=None):
    return subprocess.check_output([sys.executable, *arguments], text=True, timeout=600, env=env)


@needs_pyraftlog
def test_a_repaired_pyraftlog_passes_the_saved_failure(repaired):
    source = (
        "from paxos_des.search.failures import Failure\n"
        "print(Failure.load('experiments/pyraftlog/lost-entry.json').replay().verdict)"
    )
    assert output_of("-c", source, env=repaired) == "ok\n"


@pytest.mark.nightly
@needs_pyraftlog
def test_pyraftlog_loses_an_entry_without_the_simulator_until_it_is_repaired(repaired):
    assert "missing ['lost']" in output_of("experiments/pyraftlog/confirm.py")
    assert "missing []" in output_of("experiments/pyraftlog/confirm.py", env=repaired)


@pytest.mark.unbudgeted("main use")
@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("bugs", "verdicts"), [("A", "ok violated"), ("AB", "ok ok")])
def test_each_failure_of_pysyncobj_passes_once_its_bug_is_repaired(tmp_path, bugs, verdicts):
    repairs = [("syncobj.py", REPAIRS_OF_PYSYNCOBJ[bug]) for bug in bugs]
    source = (
        "from paxos_des.search.failures import Failure\n"
        "for name in ('partial-snapshot', 'interrupted-compaction'):\n"
        "    print(Failure.load(f'experiments/pysyncobj/{name}.json').replay().verdict)"
    )
    printed = output_of("-c", source, env=with_repairs(tmp_path, "pysyncobj", repairs))
    assert printed.split() == verdicts.split()
