"""Failures of progress with a hundred faults become small in few events, and stay the same bug."""

from dataclasses import replace
from functools import cache

import pytest
from fixes import assert_needs_its_bug
from sizes import sized

from experiments.shrinking.protocols import AcknowledgesOnce, NeverCatchesUp
from experiments.viewstamped.vr import Replica
from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure
from paxos_des.search.failures.failure import with_default_seed
from paxos_des.search.shrinking.oracle import BudgetExhaustedError, Oracle
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.search.shrinking.stall_cuts import StallCutter
from paxos_des.search.shrinking.stall_resampling import closer_together

pytestmark = pytest.mark.usefixtures("no_fresh_process")


@cache
def stall_of(protocol, seed):
    scenario = Scenario.named("lasting").replace(protocol=protocol)
    run = simulate(scenario, seed=seed, checks=("liveness",))
    return with_default_seed(Failure.of(scenario, run.schedule, "liveness", {"seed": seed}))


@pytest.mark.quality
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize(
    ("protocol", "seed"), [(NeverCatchesUp, 4), *sized(ci=[], full=[(AcknowledgesOnce, 2)])]
)
def test_a_stall_that_hardly_any_cut_keeps_is_found_again_in_a_short_run(protocol, seed):
    shrunk = shrink(stall_of(protocol, seed), events_max=200_000)

    assert shrunk.before > 1_000
    assert len(shrunk.failure.schedule) <= 12
    assert_needs_its_bug(shrunk.failure, Replica)


@pytest.mark.quality
def test_a_gain_with_a_short_deadline_is_told_while_shrinking_goes_on():
    failure, runs, told = stall_of(AcknowledgesOnce, 2), [], []

    def on_progress(best):
        told.append((runs[-1], best))

    shrunk = shrink(failure, runs_max=90, on_progress=on_progress, on_run=runs.append)

    told_at, first = told[0]
    assert told_at < shrunk.runs - 20
    assert len(first.schedule) < shrunk.before / 10
    assert first.scenario.liveness_deadline_us == failure.scenario.liveness_deadline_us
    assert shrunk.runs <= 90


def test_a_gain_with_a_short_deadline_is_kept_when_the_budget_ends():
    shrunk = shrink(stall_of(AcknowledgesOnce, 2), runs_max=15)

    assert not shrunk.is_minimal
    assert len(shrunk.failure.schedule) < shrunk.before / 10


@pytest.mark.quality
def test_a_slow_pass_removes_short_faults_first_and_keeps_its_gains_when_the_budget_ends():
    small = shrink(stall_of(AcknowledgesOnce, 2)).failure
    needless = [
        injection(1_000 + step, Fault(1_001 * step, "cut", ("node-0", "node-1"), 1).to_text())
        for step in range(1, 160)
    ]
    schedule = tuple(needless)
    for number, needed in enumerate(small.schedule):
        schedule = (*schedule[: 16 * number], needed, *schedule[16 * number :])
    oracle = Oracle(replace(small, schedule=schedule), runs_max=20)
    oracle.begin()
    assert oracle.best.size >= len(schedule)

    with pytest.raises(BudgetExhaustedError):
        oracle.run_pass("faults", StallCutter(oracle).remove_faults, oracle.best)

    assert oracle.best.size < len(schedule) / 3


class NeverCounts(Replica):
    def count(self, replica, length):
        pass


def test_a_cluster_that_never_answers_loses_all_its_faults_in_few_runs():
    assert shrink(stall_of(NeverCounts, 0), runs_max=40).failure.schedule == ()


def starts_after_cut(*faults):
    return [one.at_us for one in closer_together(faults, first_us=100, gap_us=50)]


def fault(kind, at_us):
    return Fault(at_us, kind, ("node-0",))


def test_only_long_gaps_between_faults_are_cut():
    faults = fault("crash", 1_000), fault("pause", 1_020), fault("crash", 5_000)

    assert starts_after_cut(*faults) == [150, 170, 220]


def test_a_node_keeps_its_time_to_recover_from_a_damage():
    assert starts_after_cut(fault("wipe", 1_000), fault("wipe", 5_000)) == [150, 4_150]
