"""Long searches and sweeps use all cores, and their results are those of one process."""

import json
import multiprocessing
import os
from concurrent.futures import Executor, Future
from functools import partial

import pytest
from fuzzing import BROKEN, shrink_nothing, summary
from shell import ROOT, in_process

from paxos_des import Node, Scenario
from paxos_des.checks.suite import CHECKS
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker
from paxos_des.sweep.runner import sweep

pytestmark = pytest.mark.spawn


class FailsRarely(Node):
    def on_start(self):
        assert self.random.random() > 0.05


@pytest.fixture
def forked_workers():
    """Only forked workers have the constants that a test has patched."""
    before = multiprocessing.get_start_method(allow_none=True)
    multiprocessing.set_start_method("fork", force=True)
    yield
    multiprocessing.set_start_method(before, force=True)


@pytest.mark.usefixtures("forked_workers")
def test_guided_search_does_not_depend_on_processes_or_interruptions(monkeypatch, tmp_path):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    monkeypatch.setattr("paxos_des.search.fuzzing.strategies.random_runs.ROUND_MAX", 15)
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.FIRST_ROUND", 3)
    monkeypatch.setattr("os.process_cpu_count", lambda: 3)
    scenario, seeds = BROKEN.replace(drop=0.1), range(3, 55)
    alone = fuzz(scenario, seeds, jobs=1, checks=["agreement"])
    monkeypatch.setattr("paxos_des.search.fuzzing.dispatcher.SAMPLE_S", 0)
    monkeypatch.setattr("paxos_des.search.fuzzing.dispatcher.WORTH_SHARING_S", {"fork": 0})
    fuzz(scenario, seeds[:22], folder=tmp_path, checks=["agreement"])
    others = [
        fuzz(scenario, seeds, checks=["agreement"], **keys)
        for keys in ({"jobs": 2}, {"jobs": None}, {"folder": tmp_path})
    ]

    assert [one.jobs for one in (alone, *others)] == [1, 2, 3, 1]
    assert [summary(one) for one in others] == [summary(alone)] * 3


def rounds_of(scenario, seeds, strategy="coverage-guided"):
    config = FuzzConfig(scenario=scenario, strategy=strategy, checks=CHECKS, first_seed=seeds[0])
    rounds = list(dict.fromkeys(map(Worker(config).round_of, seeds)))
    assert [seed for one in rounds for seed in one][: len(seeds)] == list(seeds)
    return [len(range(one.start, min(one.stop, seeds.stop))) for one in rounds]


@pytest.mark.smoke
@pytest.mark.parametrize("requests", [2, 7, 13, 30, 100])
def test_two_processes_get_about_half_of_a_thousand_seeds_each(requests):
    loads = [0, 0]
    for size in rounds_of(Scenario.named("duel").replace(requests=requests), range(77, 1077)):
        loads[loads.index(min(loads))] += size

    assert max(loads) <= 550


def test_rounds_grow_in_pairs_up_to_the_limit_of_the_strategy():
    duel = Scenario.named("duel")
    pairs = [128, 128, 256, 512, 1024, 2048, 4096, 4096]

    assert rounds_of(duel, range(5, 5 + 2 * sum(pairs))) == sorted(2 * pairs)
    assert rounds_of(duel, range(5, 600), "random-delays") == [1] * 595


@pytest.mark.usefixtures("forked_workers")
@pytest.mark.parametrize(("max_failures", "jobs"), [(None, 2), (1, 1)])
def test_workers_join_at_once_unless_a_failure_may_end_the_search(monkeypatch, max_failures, jobs):
    tried = []

    def try_seeds(self, seeds, real=Worker.try_seeds):
        tried.extend(seeds)
        return real(self, seeds)

    monkeypatch.setattr("time.process_time", lambda: len(tried) * 0.06)
    monkeypatch.setattr(Worker, "try_seeds", try_seeds)
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.FIRST_ROUND", 8)
    monkeypatch.setattr("os.process_cpu_count", lambda: 2)
    report = fuzz(Scenario.named("duel"), range(24), jobs=None, max_failures=max_failures)

    assert (report.jobs, report.schedules) == (jobs, 24)


@pytest.mark.usefixtures("forked_workers")
def test_workers_end_before_the_only_wanted_failure_is_shrunk(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    monkeypatch.setattr("paxos_des.search.fuzzing.dispatcher.ALONE_S", 0)
    monkeypatch.setattr("paxos_des.search.fuzzing.dispatcher.WORTH_SHARING_S", {"fork": 0})
    monkeypatch.setattr("os.process_cpu_count", lambda: 2)
    scenario = Scenario(protocol=FailsRarely, requests=0, nodes=1)
    search = partial(fuzz, scenario, strategy="random-delays", max_failures=1)
    seeds, children = range(1000), []
    report = search(
        seeds, jobs=None, on_bug=lambda _: children.extend(multiprocessing.active_children())
    )

    assert (report.jobs, children) == (2, [])
    assert summary(report) == summary(search(seeds))


def test_a_search_for_one_failure_does_not_wait_for_a_whole_round():
    told = []
    fuzz(Scenario.named("duel"), range(130), jobs=2, max_failures=1, on_progress=told.append)

    assert (told[0].schedules, told[-1].schedules) == (1, 130)


def test_no_more_rounds_than_jobs_are_tried_at_a_time_while_this_process_has_one(monkeypatch):
    sent, counts = [], {}

    class Inline(Executor):
        def submit(self, function, seeds):
            sent.append(seeds)
            future = Future()
            future.set_result(function(seeds))
            return future

    monkeypatch.setattr("paxos_des.search.fuzzing.worker.FIRST_ROUND", 4)
    fuzz(
        Scenario.named("duel"), range(16), jobs=2, executor=Inline(), max_seconds=1e6,
        on_progress=lambda progress: counts.setdefault(progress.schedules, len(sent)),
    )  # fmt: skip

    assert sent == [range(4, 8), range(8, 12), range(12, 16)]
    assert (counts[4], counts[8]) == (1, 3)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize(
    ("run_s", "replications", "shared_rows"),
    [(0.1, 4, 0), (10, 1, 2), pytest.param(10, 4, 12, marks=pytest.mark.quality)],
)
def test_workers_join_a_sweep_if_enough_work_is_left(monkeypatch, run_s, replications, shared_rows):
    runs = []
    monkeypatch.setattr("os.process_cpu_count", lambda: 2)
    monkeypatch.setattr("time.process_time", lambda: len(runs) * run_s)

    def pid(_):
        runs.append(None)
        return os.getpid()

    keys = {"replications": replications, "metrics": {"pid": pid}, "diagnose": False}
    vary = {"drop": [0, 0.1, 0.2]}
    alone, joined = (sweep(vary, jobs=jobs, horizon="2s", **keys) for jobs in (1, None))

    assert sum(joined["pid"] != os.getpid()) == shared_rows
    assert joined.drop(columns="pid").equals(alone.drop(columns="pid"))


@pytest.mark.extras
def test_fuzz_on_dask_has_the_results_of_one_process():
    protocol = f"{ROOT}/experiments/primary_backup.py:Register"
    command = ("fuzz", "--protocol", protocol, "--seeds", "0:20", "--set", "drop=0.01", "--json")
    here, there = (
        json.loads(in_process(*command, "--jobs", "1", *more)[1]) | {"wall_s": 0}
        for more in ((), ("--dask", "local"))
    )

    assert here["schedules"] == 20
    assert there == here
