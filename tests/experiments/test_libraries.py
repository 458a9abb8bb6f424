"""The failures of PySyncObj and raftos."""

import subprocess
import sys
from contextlib import closing

import pytest
from pages import ROOT

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.failure import Failure
from paxos_des.failure.fresh_process import FreshProcess, RunRequest


@pytest.fixture(autouse=True)
def in_repository(monkeypatch):
    monkeypatch.chdir(ROOT)


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("pysyncobj/partial-snapshot", "next_node_idx"),
        ("pysyncobj/interrupted-compaction", "next_node_idx"),
        pytest.param("raftos/lost-entry", "request_vote", marks=pytest.mark.slow),
    ],
)
@pytest.mark.lengthy
def test_a_saved_failure_occurs_again_and_shows_the_messages_of_its_library(name, message):
    failure = Failure.load(f"experiments/{name}.json")
    run = failure.replay()
    assert run.first_violation.message == failure.message
    assert run.stats.messages[message] > 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["pysyncobj/snapshots", "pysyncobj/compaction", "raftos/faults"])
def test_a_schedule_replays_in_a_process_with_another_hash_seed(name):
    scenario = Scenario.load(f"experiments/{name}.toml")
    with closing(FreshProcess(scenario.protocol)) as process:
        for seed in range(2):
            run = simulate(scenario, seed=seed)
            request = RunRequest.of(scenario, schedule=run.schedule, checks=CHECKS)
            assert process.repeat(request).digest == run.digest


@pytest.mark.slow
def test_pysyncobj_survives_crashes_without_snapshots():
    scenario = Scenario.load("experiments/pysyncobj/crashes.toml")
    assert {simulate(scenario, seed=seed).verdict for seed in range(8)} == {"ok"}


@pytest.mark.deep
def test_both_writes_are_lost_without_the_simulator():
    command = [sys.executable, "experiments/pysyncobj/confirm.py"]
    assert subprocess.check_output(command, text=True, timeout=600).count("missing ['lost']") == 2
