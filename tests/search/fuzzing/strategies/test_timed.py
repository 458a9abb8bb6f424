"""Guidance and priorities in the timed network give runs that replay, for any protocol."""

from functools import partial
from statistics import mean

import pytest

from experiments.primary_backup import FastRegister
from experiments.time_to_failure.caspaxos import CasPaxos
from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.signature import TraceSignature
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import make_strategy
from paxos_des.search.fuzzing.strategies.branching import Branching
from paxos_des.search.fuzzing.strategies.timed_pct import prioritize

OWN = Scenario.named("own").replace(protocol=CasPaxos, requests=3)
LEASES = Scenario.named("everything").replace(requests=6)


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize("name", ["coverage-guided", "pct"])
@pytest.mark.parametrize("scenario", [OWN, LEASES])
def test_each_run_replays_from_its_schedule(name, scenario):
    for attempt in map(make_strategy(name, scenario, CHECKS).attempt, range(10)):
        behaviour = TraceSignature()
        run = simulate(attempt.scenario, schedule=attempt.schedule(), extend=behaviour.observe)

        assert attempt.verdict != "violated"
        assert behaviour.digest() == attempt.behaviour
        assert not run.unused_overrides


def test_a_branch_has_the_start_of_its_run_and_another_end():
    traces = [
        simulate(OWN, schedule=Branching(CHECKS).attempt(OWN, 1, branches).schedule()).trace
        for branches in ((), ((40_000, 7),))
    ]

    first = next(one for one, other in zip(*traces, strict=False) if one != other)
    assert first["time_us"] >= 40_000


def test_messages_to_one_node_are_slow_and_within_the_range():
    scenario = OWN.replace(delay="uniform 1ms 17ms", nemesis=None)
    run = simulate(scenario, seed=0, extend=partial(prioritize, 0, 1))
    delays = [one for one in run.decisions if one.key.kind == "delay"][OWN.clients :]
    delays = [one for one in delays if len(set(one.key.place)) == 2]
    by_node = ([one.answer for one in delays if one.key.place[1] == to] for to in OWN.leader_names)

    fast, _, slow = sorted(by_node, key=mean)
    assert 1_000 <= min(fast) <= max(fast) <= 9_000
    assert 16_000 <= min(slow) <= max(slow) <= 17_000


def test_pct_finds_a_stale_read_and_claims_no_bound():
    scenario = OWN.replace(protocol=FastRegister, requests=9)
    report = fuzz(scenario, range(100), strategy="pct", max_failures=1)

    assert [bug.failure.check for bug in report.bugs] == ["linearizability"]
    assert report.depths == ()
