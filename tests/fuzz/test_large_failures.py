"""Failures with hundreds of overrides become small, and limits hold."""

from itertools import count

import pytest
from pages import ROOT

from paxos_des import Scenario, simulate
from paxos_des.failure import Failure
from paxos_des.failure.possible_runs import WatchedChoices, is_possible
from paxos_des.shrink.alignment import Aligner
from paxos_des.shrink.cuts import cut_run, replace_nemesis
from paxos_des.shrink.oracle import BudgetExhaustedError, Oracle
from paxos_des.shrink.shrink import shrink


def raft_failure(mistake, seed):
    protocol = f"{ROOT}/experiments/raft/mistakes.py:{mistake}"
    run = simulate(Scenario.named("own").replace(protocol=protocol), seed=seed)
    return Failure.of(run.scenario, run.schedule, run.first_violation.check)


@pytest.mark.slow
def test_aligned_cuts_shrink_the_run_that_was_found():
    oracle = Oracle(raft_failure("StaleTruncation", 1))
    large = cut_run(oracle, replace_nemesis(oracle, oracle.best))

    small = oracle.run_pass("it", Aligner(oracle).shrink, large, 60_000)

    assert len(large.schedule) > 200
    assert len(small.schedule) <= 12


@pytest.mark.slow
def test_a_failure_of_raft_gets_few_overrides_and_a_causal_core():
    shrunk = shrink(raft_failure("ForgottenVote", 3))
    small, passes = shrunk.failure, shrunk.statistics.values()

    assert shrunk.before > 800
    assert len(small.schedule) <= 12
    assert is_possible(small)
    assert {"crash", "restart"} <= {event["event"] for event in small.core}
    assert sum(one.runs for one in passes) + 1 == shrunk.runs
    assert sum(one.removed for one in passes) == shrunk.before - len(small.schedule)


@pytest.mark.lengthy
def test_shrinking_ends_when_its_runs_have_had_so_many_events():
    shrunk = shrink(raft_failure("StaleTruncation", 1), events_max=2_000)

    assert not shrunk.is_minimal
    assert 1_000 < sum(one.events for one in shrunk.statistics.values()) < 4_000


def test_a_run_ends_when_it_is_too_long_or_the_time_is_up(monkeypatch):
    failure = raft_failure("StaleTruncation", 1)
    oracle = Oracle(failure)

    assert oracle.random_failure(failure.scenario, 1, 50) is None
    assert oracle.events < oracle.best.events * 2 / 3

    oracle.ends_at_s = 5
    monkeypatch.setattr("time.process_time", count().__next__)
    with pytest.raises(BudgetExhaustedError):
        oracle.sample(failure.scenario, WatchedChoices(1), 10_000)
