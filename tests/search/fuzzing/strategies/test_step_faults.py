import gc
from itertools import pairwise

import pytest
from garbage import only_new_garbage
from hypothesis import Phase, given, seed, settings
from search.fuzzing.strategies import long_timeouts, synod
from shell import ROOT
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import varied_keys
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults, quick_run
from paxos_des.search.fuzzing.variation import step_kinds
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.testing import runs
from paxos_des.testing.examples import example_of

pytestmark = pytest.mark.usefixtures("no_fresh_process")

OWN = Scenario.named("own")
RAFT = OWN.replace(protocol=f"{ROOT}/experiments/raft/raft.py:Raft")
OLD_TERM = OWN.replace(protocol=f"{ROOT}/experiments/raft/mistakes.py:OldTermCommitted")
NEMESIS = {"every": "20ms", "lasts": ["2ms", "60ms"], "from": "10ms", "until": "400ms"}


def paxos(*kinds, nemesis=(), **keys):
    nemesis = {**NEMESIS, "kinds": list(kinds), **dict(nemesis)}
    return Scenario.named("crashes").replace(nemesis=nemesis, **keys)


def short_runs(scenario, count):
    search = StepFaults(scenario, CHECKS)
    return [quick_run(search, one) for one in range(count)]


def spans(short, kinds=None):
    faults = [one for one in map(fault_of, short.faults) if kinds is None or one.kind in kinds]
    return sorted((one.at_us, one.at_us + (one.duration_us or 0)) for one in faults)


def test_only_kinds_of_the_nemesis_begin_at_steps():
    assert set(step_kinds(paxos("cut", "latency", "pause"))) == {"cut", "pause"}
    assert set(step_kinds(paxos("cut", "pause", nemesis={"without": ["cut"]}))) == {"pause"}
    assert not step_kinds(paxos("latency"))
    assert not step_kinds(Scenario.named("duel"))


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("kinds", [("partition",), ("cut", "hold"), ("crash", "pause", "fail")])
def test_a_nemesis_of_the_user_keeps_its_kinds_period_durations_and_rate(kinds):
    shorts = short_runs(paxos(*kinds), 12)
    assert {fault_of(one).kind for short in shorts for one in short.faults} <= set(kinds)
    assert sum(len(short.faults) for short in shorts) > 12
    for found in map(spans, shorts):
        assert all(10_000 <= start < end <= min(400_000, start + 60_000) for start, end in found)
        intervals = [(start - 10_000) // 20_000 for start, _ in found]
        assert len(set(intervals)) == len(intervals)


def test_the_heartbeat_of_a_single_leader_goes_to_nobody_and_is_no_step():
    scenario = paxos("cut", leaders=1, requests=6, heartbeat_interval="15ms")

    assert any(short.faults for short in short_runs(scenario, 40))


def test_a_short_run_leaves_no_garbage():
    search = StepFaults(Scenario.named("partitions"), CHECKS)
    for number in range(3):  # the first runs prepare their variants
        quick_run(search, number)
    with only_new_garbage():
        assert sum(len(quick_run(search, number).faults) for number in range(3))
        assert gc.collect() == 0


def test_fsync_is_among_the_varied_keys_unless_it_is_set():
    assert "fsync" in varied_keys(RAFT, "coverage-guided")
    assert "fsync" not in varied_keys(RAFT.replace(fsync="uniform 1ms 2ms"), "coverage-guided")


def test_keys_of_the_user_are_not_varied():
    scenario = RAFT.replace(requests=7, drop=0.02, think_max="20ms")
    for short in short_runs(scenario, 8):
        found = short.scenario
        assert (found.requests, found.drop, found.think_max_us) == (7, 0.02, 20_000)


def test_one_node_is_stopped_at_a_time():
    found = [spans(short, ("crash", "pause")) for short in short_runs(RAFT, 80)]
    assert sum(map(len, found)) > 20
    assert all(end < start for some in found for (_, end), (start, _) in pairwise(some))


def test_a_leader_is_mostly_cut_off_with_one_acceptor():
    scenario = OWN.replace(protocol={"acceptor": synod.Acceptor, "proposer": synod.Proposer})
    search, companions = StepFaults(scenario, CHECKS), []
    for number in range(60):
        for fault in map(fault_of, quick_run(search, number).faults):
            if fault.kind == "partition" and fault.groups[0][0].startswith("proposer"):
                _, *others = fault.groups[0]
                companions.append([name.partition("-")[0] for name in others])

    assert companions.count(["acceptor"]) > 0.7 * len(companions)


@pytest.mark.quality
def test_a_node_is_often_cut_off_with_the_one_before_it():
    with_rival = []
    for short in short_runs(RAFT.replace(nodes=5), 60):
        sides = [one.groups[0] for one in map(fault_of, short.faults) if one.kind == "partition"]
        with_rival += [before[0] in after[1:] for before, after in pairwise(sides)]

    assert sum(with_rival) > len(with_rival) / 4  # by chance, it is an eighth


def test_without_clients_most_runs_have_a_fault_before_the_first_decision():
    scenario = OWN.replace(protocol={"acceptor": synod.Acceptor, "proposer": synod.Proposer})
    first_us = [min(spans(short), default=(10**9,))[0] for short in short_runs(scenario, 50)]

    assert sum(at_us < 150_000 for at_us in first_us) > 30


def test_no_voter_stops_if_the_bound_is_used_up():
    scenario = paxos("crash", "pause", acceptors=3, failed_acceptors=1)
    stopped = {fault_of(one).nodes[0] for it in short_runs(scenario, 12) for one in it.faults}
    assert stopped
    assert stopped <= set(scenario.leader_names)


def test_faults_begin_also_if_the_nemesis_starts_after_the_last_answer():
    nemesis = {"kinds": ["partition"], "from": "2s", "until": "3s"}
    shorts = short_runs(RAFT.replace(nemesis=nemesis, requests=2), 5)
    assert any(short.faults for short in shorts)


@pytest.mark.parametrize("delay", ["1ms", "exponential 2ms"])
def test_the_faults_as_overrides_give_the_same_run_with_the_nemesis(delay):
    scenario = paxos("partition", "crash", "pause", delay=delay, liveness_deadline="5s")
    scenario = scenario.replace(horizon="20s", requests=8)
    for number, short in enumerate(short_runs(scenario, 8)):
        with_nemesis = simulate(short.scenario, seed=number, schedule=short.overrides)
        calm = short.scenario.replace(nemesis=None, disks="on")
        alone = simulate(calm, seed=number, schedule=short.faults)
        assert not with_nemesis.nemesis.happened
        assert with_nemesis.client_history == alone.client_history


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("protocol", "nodes"), [(long_timeouts.Leased, 3), (long_timeouts.Removing, 5)]
)
def test_correct_protocols_with_long_timeouts_pass_a_search(protocol, nodes):
    seeds = range(sized(ci=30, full=5_000))

    assert not fuzz(OWN.replace(protocol=protocol, nodes=nodes), seeds).bugs


@pytest.mark.quality
def test_the_default_search_finds_a_bug_at_steps_and_its_twin_passes():
    (bug,) = fuzz(OLD_TERM, range(200), max_failures=1, shrink=False).bugs
    failure = bug.as_found
    fixed = failure.scenario.replace(protocol=RAFT.protocol)
    assert simulate(fixed, schedule=failure.schedule).verdict == "ok"


def failures_with_rules(scenario):
    search = CoverageGuided(scenario, CHECKS)
    attempts = (search.attempt_kind("faults at steps", seed) for seed in range(300))
    return (attempt for attempt in attempts if attempt.violation)


@pytest.mark.quality
def test_a_failure_at_steps_lists_its_faults():
    found = next(failures_with_rules(OLD_TERM))
    failure = Failure.of(found.scenario, found.schedule(), found.violation.check)
    assert any(one.key.kind == "fault" for one in failure.schedule)
    assert any(", isolate " in one for one in failure.words().overrides)


@pytest.mark.quality
def test_a_shrunk_failure_at_steps_passes_with_its_twin():
    repeated = (it.replayable() for it in failures_with_rules(OLD_TERM))
    found = next(it for it in repeated if it.steps > 400)
    shrunk = shrink(
        Failure.of(found.scenario, found.schedule(), found.violation.check), runs_max=300
    )
    assert len(shrunk.failure.schedule) < shrunk.before / 4
    fixed = shrunk.failure.scenario.replace(protocol=RAFT.protocol)
    assert simulate(fixed, schedule=shrunk.failure.schedule).verdict != "violated"


def test_an_example_that_passes_has_the_scenario_of_the_test():
    scenario = paxos("partition", requests=6)
    examples = [example_of(scenario, one) for one in range(2)]
    assert all(one.scenario is scenario for one in examples)
    assert not any(one.overrides for one in examples)


@pytest.mark.quality
def test_hypothesis_finds_a_bug_at_steps_and_its_twin_passes():
    failing = []

    @seed(0)
    @settings(max_examples=20, database=None, phases=[Phase.generate])
    @given(runs(OLD_TERM, may_violate="all"))
    def collect(run):
        if run.first_violation and any(one.key.kind == "fault" for one in run.overrides):
            failing.append(run)

    collect()
    assert failing
    for run in failing:
        fixed = run.scenario.replace(protocol=RAFT.protocol)
        assert simulate(fixed, seed=run.seed, schedule=run.overrides).verdict == "ok"
