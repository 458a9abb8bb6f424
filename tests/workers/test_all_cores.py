"""Long searches and sweeps use all cores, and their results are those of one process."""

import json
import multiprocessing
import os

import pytest
from fuzzing import BROKEN, shrink_nothing, summary
from shell import ROOT, in_process

from paxos_des.fuzz.fuzz import fuzz
from paxos_des.sweep.runner import sweep


@pytest.fixture
def forked_workers():
    """Only forked workers have the constants that a test has patched."""
    before = multiprocessing.get_start_method(allow_none=True)
    multiprocessing.set_start_method("fork", force=True)
    yield
    multiprocessing.set_start_method(before, force=True)


@pytest.mark.usefixtures("forked_workers")
@pytest.mark.lengthy
def test_guided_search_does_not_depend_on_processes_or_interruptions(monkeypatch, tmp_path):
    monkeypatch.setattr("paxos_des.fuzz.worker.shrink", shrink_nothing)
    monkeypatch.setattr("paxos_des.fuzz.strategies.coverage_guided.ROUND_MAX", 15)
    monkeypatch.setattr("paxos_des.fuzz.fuzz.usable_cores", lambda: 3)
    scenario, seeds = BROKEN.replace(drop=0.1), range(3, 55)
    alone = fuzz(scenario, seeds, jobs=None, checks=["agreement"])
    monkeypatch.setattr("paxos_des.fuzz.fuzz.ALONE_S", 0)
    fuzz(scenario, seeds[:22], folder=tmp_path, checks=["agreement"])
    others = [
        fuzz(scenario, seeds, checks=["agreement"], **keys)
        for keys in ({"jobs": 2}, {"jobs": None}, {"folder": tmp_path})
    ]

    assert [one.jobs for one in (alone, *others)] == [1, 2, 3, 1]
    assert [summary(one) for one in others] == [summary(alone)] * 3


@pytest.mark.slow
def test_workers_join_a_long_sweep(monkeypatch):
    monkeypatch.setattr("paxos_des.sweep.runner.usable_cores", lambda: 2)
    monkeypatch.setattr("paxos_des.sweep.runner.ALONE_S", 0.001)
    keys = {"replications": 1, "metrics": {"pid": lambda _: os.getpid()}}
    alone, joined = (sweep({"drop": [0, 0.1, 0.2, 0.3]}, jobs=jobs, **keys) for jobs in (1, None))

    assert joined["pid"].iloc[-1] != os.getpid()
    assert joined.drop(columns="pid").equals(alone.drop(columns="pid"))


@pytest.mark.slow
def test_fuzz_on_dask_has_the_results_of_one_process():
    protocol = f"{ROOT}/experiments/primary_backup.py:Register"
    command = ("fuzz", "--protocol", protocol, "--seeds", "0:20", "--set", "drop=0.01", "--json")
    here, there = (
        json.loads(in_process(*command, "--jobs", "1", *more)[1]) | {"wall_s": 0}
        for more in ((), ("--dask", "local"))
    )

    assert here["schedules"] == 20
    assert there == here
