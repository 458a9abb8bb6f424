"""Each phase gets a different quorum, in runs that the scenario allows and a schedule repeats."""

from dataclasses import replace
from itertools import pairwise

import pytest
from hypothesis import Phase, given, seed, settings
from search.fuzzing.strategies import synod
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.fuzzing.default_search import planned_kinds
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import shifting_quorums
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults, quick_run
from paxos_des.testing import runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process")


def scenario_of(acceptor=synod.Acceptor, proposer=synod.Proposer, **keys):
    protocol = {"acceptor": acceptor, "proposer": proposer}
    return Scenario.named("own").replace(protocol=protocol, **keys)


@pytest.fixture
def shifted_runs():
    def generate(scenario, seeds):
        search = StepFaults(scenario, CHECKS)
        for number in range(seeds):
            if "shifting quorums" in planned_kinds(
                scenario
            ) and shifting_quorums.shifting_quorums_target(search):
                yield number, shifting_quorums.run_shifting_quorums(search, number)
            else:
                quick_run(search, number)

    return generate


@pytest.fixture
def all_overrides(monkeypatch):
    """Make passing runs keep their overrides, too."""
    attempt = RandomDelays.attempt
    monkeypatch.setattr(
        RandomDelays, "attempt", lambda *given: replace(attempt(*given), verdict="unknown")
    )


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    ("bug", "proposer"),
    [
        (synod.VoteKeepsPromise, synod.Proposer),
        (synod.VoteKeepsPromise, synod.SendsOneByOne),
        (synod.LosesPromise, synod.Proposer),
    ],
)
def test_a_textbook_bug_is_found_in_a_run_that_its_fix_passes(shifted_runs, bug, proposer):
    tried = shifted_runs(scenario_of(bug, proposer), 200)
    number, short = next((number, short) for number, short in tried if short.attempt.violation)

    fixed = short.scenario.replace(protocol=scenario_of(proposer=proposer).protocol)
    assert simulate(short.scenario, seed=number, schedule=short.overrides).verdict == "violated"
    assert simulate(fixed, seed=number, schedule=short.overrides).verdict == "ok"


@pytest.mark.quality
def test_the_default_search_finds_a_vote_that_does_not_raise_the_promise():
    report = fuzz(scenario_of(synod.VoteKeepsPromise), 1_000, max_failures=1, shrink=False)

    assert [bug.as_found.check for bug in report.bugs] == ["agreement"]


@pytest.mark.quality
def test_hypothesis_finds_a_vote_that_does_not_raise_the_promise():
    class Found(BaseException):
        """Ends the test without shrinking."""

    @seed(1)
    @settings(max_examples=100, database=None, phases=[Phase.generate])
    @given(runs(scenarios(protocol=scenario_of(synod.VoteKeepsPromise).protocol)))
    def search(run):
        if run.first_violation:
            raise Found(run.first_violation.check)

    with pytest.raises(Found, match=r"agreement|stable-history"):
        search()


def delays_of(short):
    return [one for one in short.overrides if one.key.kind == "delay"]


@pytest.mark.usefixtures("all_overrides")
@pytest.mark.parametrize(
    "keys",
    [{}, {"duplicate": 0.2, "drop": 0.05}, {"nodes": {"acceptor": 4, "proposer": 1}}],
    ids=str,
)
def test_correct_paxos_passes_runs_that_its_scenario_allows(shifted_runs, keys):
    scenario = scenario_of(**keys)
    shorts = [short for _, short in shifted_runs(scenario, sized(ci=20, full=2_000))]

    assert any(map(delays_of, shorts))
    for short in shorts:
        assert short.attempt.violation is None
        assert could_be_drawn(scenario, short.overrides)
        faults = list(map(fault_of, short.faults))
        shortest_us, longest_us = short.scenario.nemesis.lasts_us
        assert all(shortest_us <= fault.duration_us <= longest_us for fault in faults)
        crashes = [fault for fault in faults if fault.kind == "crash"]
        assert all(one.at_us + one.duration_us < later.at_us for one, later in pairwise(crashes))


@pytest.mark.usefixtures("all_overrides")
def test_the_overrides_repeat_the_run(shifted_runs):
    is_same = []
    for number, short in shifted_runs(scenario_of(), 30):
        again = RandomDelays(short.scenario, CHECKS, short.overrides).attempt(number)
        is_same.append(again.sent == short.attempt.sent)

    # Messages that arrive in the same microsecond may swap, and the repetition runs for longer.
    assert sum(is_same) > 0.8 * len(is_same)


@pytest.mark.usefixtures("all_overrides")
@pytest.mark.parametrize("keys", [{"transport": "ordered"}, {"delay": "5ms"}], ids=str)
def test_no_message_is_overtaken_if_the_links_rule_it_out(shifted_runs, keys):
    assert not any(delays_of(short) for _, short in shifted_runs(scenario_of(**keys), 8))


def test_paxos_gets_these_runs_but_the_users_shorter_faults_are_left_alone(shifted_runs):
    assert list(shifted_runs(Scenario.named("partitions"), 4))
    assert not list(shifted_runs(scenario_of(**{"nemesis.lasts": ["1ms", "400ms"]}), 4))


def test_the_users_fault_rate_is_kept(shifted_runs):
    shorts = [short for _, short in shifted_runs(scenario_of(**{"nemesis.every": "100ms"}), 4)]

    assert {short.scenario.nemesis.every_us for short in shorts} == {100_000}


def test_without_clients_most_runs_have_a_fault_before_the_first_decision():
    search, early = StepFaults(scenario_of(), CHECKS), 0
    for number in range(50):
        early += any(fault_of(one).at_us < 150_000 for one in quick_run(search, number).faults)

    assert early > 30
