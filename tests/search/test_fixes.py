"""Find, fix, green: a shrunk failure needs its bug, and passes with the correct twin."""

import re
from dataclasses import replace
from typing import NamedTuple

import pytest
import stalls
from fixes import (
    MISTAKES,
    STALLS,
    assert_needs_its_bug,
    fixed,
    mistake,
    mutant,
    saved_and_searched,
    stall,
)
from hypothesis import given, settings
from sizes import one_per, one_per_check, sized

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.shrinking.choice_passes import simpler_faults
from paxos_des.search.shrinking.scenario_passes import other_numbers
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.testing import runs, strategies

FIRST_SEEDS = {"truncation-lost-in-crash": 236}
"""CI starts there: from seed 0, these bugs are found late, or in runs that take long to shrink."""
MISTAKES_OF_EACH_PROTOCOL = [
    "ForgottenVote", "RetryAppliesTwice", "ReadsCommittedPrefix", "AckCommitsAll", "BuggyPaxos",
    "FastRegister", "HastyCoordinator", "ImpatientParticipant",
]  # fmt: skip
OWN = Scenario.named("own").replace(requests=3, horizon="6s", **{"nemesis.until": "1s"})
RESTARTS = OWN.replace(
    protocol=stalls.SilentAfterRestart, liveness_deadline="4s", **{"nemesis.kinds": ["crash"]}
)


@pytest.mark.sampled(every=6)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("name", one_per_check(MUTANTS))
def test_a_stored_failure_is_explained_and_passes_with_its_twin(name):
    failure = Failure.load(saved_schedule(name))
    run = failure.replay("trace")

    told = assert_needs_its_bug(failure, mutant(name).twin)

    every_cause = explanation_of(run, causes=len(run.trace)).to_json()["why"]
    shown = {(one["node"], one["time_us"]) for one in every_cause}
    sent = {one["time_us"] for one in run.trace if one["event"] == "send"}
    delays = (one for one in told.to_json()["faults"] if re.search("from .* take ", one["text"]))
    assert set(steps_that_get_delayed_messages(run)) <= shown
    assert {one["time_us"] for one in delays} <= sent
    steps = {str(one["step"]) for one in told.to_json()["why"]}
    assert set(re.findall(r"step=(\d+)", told.with_next_step())) <= steps
    assert "It drops" not in told.with_next_step()


def test_the_stored_failures_have_delayed_messages_to_compare():
    stored = (Failure.load(saved_schedule(name)).replay("trace") for name in MUTANTS)

    assert sum(len(set(steps_that_get_delayed_messages(run))) for run in stored) > 10


def steps_that_get_delayed_messages(run):
    """Return the node and the time of each delivery that an override has delayed, by the trace."""
    delays = {(one.key.place, one.answer) for one in run.overrides if one.key.kind == "delay"}
    deliveries = {(one["node"], one["time_us"]) for one in run.trace if one["event"] == "deliver"}
    for sent in (one for one in run.trace if one["event"] == "send"):
        for target, delay_us in zip(sent["to"], sent["delays_us"], strict=False):
            arrival = target, sent["time_us"] + (delay_us if type(delay_us) is int else 0)
            is_in_time = arrival[1] < run.first_violation.time_us
            if (
                ((sent["node"], target), delay_us) in delays
                and arrival in deliveries
                and is_in_time
            ):
                yield arrival


@pytest.mark.sampled(every=16)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("name", one_per_check(MUTANTS))
@saved_and_searched
def test_a_mutant_is_found_and_passes_after_its_fix(find, name):
    bug, first_seed = mutant(name), sized(ci=FIRST_SEEDS.get(name, 0), full=0)

    assert_needs_its_bug(find(bug, first_seed), bug.twin)


@pytest.mark.sampled(every=9)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("name", sized(ci=MISTAKES_OF_EACH_PROTOCOL, full=MISTAKES))
@saved_and_searched
def test_a_mistake_is_found_and_passes_after_its_fix(find, name):
    bug = mistake(name)

    assert_needs_its_bug(find(bug), bug.twin)


@pytest.mark.unbudgeted("main use")
@pytest.mark.sampled(every=6)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("first_seed", sized(ci=[0], full=[0, 1_000_000, 2_000_000]))
@pytest.mark.parametrize("kind", one_per(lambda kind: kind.__base__, STALLS))
@saved_and_searched
def test_a_stall_is_found_and_passes_after_its_fix(find, kind, first_seed):
    bug = stall(kind)

    assert_needs_its_bug(find(bug, first_seed), bug.twin)


def first_failure(scenario, check="liveness"):
    found = (simulate(scenario, seed=seed, checks=(check,)) for seed in range(200))
    run = next(run for run in found if run.first_violation is not None)
    failure = Failure.of(scenario, run.schedule, check, {"seed": run.seed})
    assert failure.digest == run.digest
    return failure


def faults_of(failure):
    return [fault for fault in map(fault_of, failure.schedule) if fault is not None]


@pytest.mark.usefixtures("few_similar_runs")
def test_a_stall_keeps_its_crashes_and_their_ends_and_its_random_timers(tmp_path):
    scenario = RESTARTS
    shrink(first_failure(scenario)).failure.save(tmp_path / "stall.json")
    small = Failure.load(tmp_path / "stall.json")

    assert {(one.kind, bool(one.duration_us)) for one in faults_of(small)} == {("crash", True)}
    assert len(small.schedule) <= 3
    assert_needs_its_bug(small, stalls.Election)


def test_the_drift_of_clocks_stays_within_what_leases_assume():
    fast = Fault(1, "clock-rate", ("leader-0",), rate_ppm=1_190_000)
    scenario = MUTANTS["lease-without-drift"].scenario

    assert max(one.rate_ppm for one in simpler_faults(fast, scenario.roles)) == fast.rate_ppm
    assert list(other_numbers(scenario, "max_clock_drift")) == []


@pytest.mark.usefixtures("few_similar_runs")
def test_a_variant_of_paxos_keeps_its_heartbeats():
    bug = stall(stalls.MuteSuccessor)
    small = shrink(first_failure(bug.scenario)).failure

    assert (small.scenario.heartbeats, small.scenario.leaders) == ("on", 2)
    assert_needs_its_bug(small, bug.twin)


class Pairs(Node):
    """Answers requests in pairs, so it needs an even number of them."""

    def on_start(self):
        self.waiting = self.storage.get("waiting")

    def on_request(self, request):
        if self.waiting not in (None, request):
            self.reply(self.waiting)
            self.reply(request)
            request = None
        self.storage["waiting"] = self.waiting = request


class PairsUntilCrash(Pairs):
    def on_restart(self):
        self.on_request = lambda _: None


@pytest.mark.usefixtures("few_similar_runs")
def test_a_stall_keeps_the_requests_that_progress_needs():
    scenario = Scenario(
        protocol=PairsUntilCrash, nodes=1, requests=4, request_timeout="300ms",
        liveness_deadline="2s", horizon="4s",
        faults=[{"at": "0s", "crash": "node-0", "duration": "10ms"}],
    )  # fmt: skip
    small = shrink(first_failure(scenario)).failure

    assert small.scenario.requests == 2
    assert replay_failure(fixed(small, Pairs)).verdict == "ok"


class News(NamedTuple):
    latest: int


def converged(nodes):
    assert len({node.latest for node in nodes if node.now > 2}) <= 1


class Gossip(Node):
    invariants = (converged,)

    def on_start(self):
        self.latest = int(self.name == "node-0")
        self.set_timer("gossip", 0.1)

    def on_timer(self, _):
        self.send(self.peers, News(self.latest))
        self.set_timer("gossip", 0.1)

    def on_message(self, _, news):
        self.latest = max(self.latest, news.latest)


class GossipsOnce(Gossip):
    def on_timer(self, _):
        self.send(self.peers, News(self.latest))


@pytest.mark.usefixtures("few_similar_runs")
def test_an_invariant_that_waits_for_a_time_keeps_the_ends_of_faults():
    scenario = OWN.replace(
        protocol=GossipsOnce, requests=0, drop=0, stop_when="horizon", horizon="3s",
        **{"nemesis.kinds": ["cut"]},
    )  # fmt: skip
    small = shrink(first_failure(scenario, "converged")).failure

    assert faults_of(small)
    assert_needs_its_bug(small, Gossip)


@pytest.mark.unbudgeted("main use")
def test_hypothesis_shows_a_stall_that_passes_after_the_fix(monkeypatch):
    # In CI, Hypothesis does not shrink first. The example that it shows is still shrunk by us.
    monkeypatch.setattr(strategies, "SHRINK_SECONDS", sized(ci=0, full=strategies.SHRINK_SECONDS))
    # A client finds the leader by chance, so the twin itself misses 4 s in one of twenty runs.
    # At its measured time scale, clients retry a third as often, and it also misses 12 s.
    scenario = RESTARTS.replace(liveness_deadline="12s", horizon="14s", time_scale=1)
    shown = []

    @settings(derandomize=True, database=None, max_examples=300, report_multiple_bugs=False)
    @given(runs(scenario, may_violate="all"))
    def is_live(run):
        verdict = run.verdicts["liveness"]
        shown.append(run)
        assert verdict != "violated"

    with pytest.raises(AssertionError):
        is_live()

    run = shown[-1]
    twin = run.scenario.replace(protocol=stalls.Election)
    assert run.seed is None
    assert simulate(twin, schedule=run.overrides).verdict == "ok"


@pytest.mark.usefixtures("few_similar_runs")
def test_a_stall_that_an_earlier_version_has_shrunk_is_judged_by_the_run_that_was_found():
    scenario = RESTARTS
    run = simulate(scenario, seed=first_failure(scenario).found["seed"], checks=("liveness",))
    lockstep = simulate(scenario, schedule=(), checks=("liveness",))

    def old(run, original=None):
        violation = run.first_violation
        return Failure(
            scenario=scenario, check="liveness", message=violation.message, digest=run.digest,
            time_us=violation.time_us, schedule=run.schedule, original=original,
        )  # fmt: skip

    failure = old(lockstep, old(run))

    assert replay_failure(failure).has_same_digest
    assert_needs_its_bug(failure, stalls.Election)
    assert faults_of(shrink(failure, runs_max=50).failure)
    keys = {"horizon": "4900ms", "stop_when": "horizon", "nemesis.until": "900ms"}
    short = scenario.replace(protocol=stalls.Election, **keys)
    cut = replace(failure, scenario=short, original=replace(failure.original, scenario=short))
    assert replay_failure(cut, keeps_horizon=True).verdict == "unknown"  # the stall was at 5 s
