"""Runs that hide decisions are ordinary schedules, which the scenario allows."""

from itertools import pairwise

import pytest
from hypothesis import Phase, given, seed, settings
from sizes import sized

from experiments.detection.bugs import BUGS
from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.faults.steps import watch_steps
from paxos_des.cluster.signature import TraceSignature
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import could_be_drawn, keeps_bound
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import held_messages
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults
from paxos_des.testing import runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")

FIGURE_8 = BUGS["raft.on_appended.11"]
OLD_VIEW = BUGS["viewstamped.on_message.23"]
OLD_VOTE = BUGS["pipelined.stale-accepted"]


def scenario_of(bug_keys, **keys):
    keys = bug_keys | keys
    return Unnamed(keys.pop("protocol"), keys).scenario()


def held_runs(scenario, count):
    """Yield runs with held messages, each with its seed and its search."""
    search = StepFaults(scenario, CHECKS)
    for number in range(count):
        yield held_messages.run_held_messages(search, number), number, search


@pytest.mark.parametrize("bug", [FIGURE_8, OLD_VIEW], ids=lambda bug: bug.name)
def test_a_premature_decision_fails_in_a_schedule_that_the_twin_passes(bug):
    scenario = scenario_of(bug.buggy_keys())
    short, number, search = next(run for run in held_runs(scenario, 99) if run[0].attempt.violation)

    found = search.repeat(short, number)

    schedule = found.schedule()
    assert found.violation.time_us == short.attempt.violation.time_us
    assert could_be_drawn(found.scenario, schedule)
    assert simulate(found.scenario, schedule=schedule).verdict == "violated"
    assert simulate(found.scenario.replace(**bug.twin_keys()), schedule=schedule).verdict == "ok"


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    "keys",
    [{}, {"duplicate": 0}, {"duplicate": 0.2, "drop": 0.05}, {"delay": "uniform 1ms 40ms"}],
    ids=str,
)
def test_correct_paxos_passes_runs_that_its_scenario_allows(keys):
    scenario, kinds = scenario_of(OLD_VOTE.twin_keys(), **keys), set()
    for short, _, _ in held_runs(scenario, sized(ci=8, full=500)):
        assert short.attempt.violation is None
        assert could_be_drawn(scenario, short.overrides)
        assert keeps_bound(scenario, scenario.nemesis, short.faults)
        crashes = list(map(fault_of, short.faults))
        assert all(one.at_us + one.duration_us < later.at_us for one, later in pairwise(crashes))
        kinds |= {override.key.kind for override in short.overrides if override.answer}

    assert {"drop", "delay"} <= kinds
    assert ("duplicate" in kinds) == (scenario.duplicate > 0)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("keys", [{}, {"duplicate": 0.2, "drop": 0.05}], ids=str)
def test_the_overrides_repeat_the_run(keys, monkeypatch):
    sent, observe = [], TraceSignature.observe

    def observe_sends(signature, cluster):
        observe(signature, cluster)
        sent.append(steps := [])
        machines = map(cluster.machines.get, cluster.scenario.roles.servers)
        watch_steps(machines, lambda it: steps.append((cluster.env.now, it.node, it.message)))

    monkeypatch.setattr(TraceSignature, "observe", observe_sends)
    is_same = []
    for short, number, search in held_runs(scenario_of(OLD_VOTE.twin_keys(), **keys), 10):
        search.repeat(short, number)
        first, again = sent[-2:]
        is_same.append(first and first == again[: len(first)])

    assert all(is_same)


def test_no_node_restarts_if_the_scenario_has_no_crashes():
    own = scenario_of(OLD_VOTE.twin_keys())
    without = own.replace(**{"nemesis.kinds": ["partition"]}).with_given_keys(own.given_keys)

    assert any(short.faults for short, _, _ in held_runs(own, 6))
    assert not any(short.faults for short, _, _ in held_runs(without, 6))


@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"drop": 0},
        {"transport": "ordered"},
        {"delay": "5ms"},
        {"nemesis.kinds": ["crash"]},
        {"nemesis.every": "1s"},
        {"links": [{"from": "node-0", "to": "node-1", "drop": 0}]},
    ],
    ids=str,
)
def test_settings_can_rule_held_messages_out(keys):
    scenario = scenario_of(OLD_VOTE.twin_keys(), **keys)

    assert ("held messages" in planned_kinds(scenario)) == (not keys)


def test_the_built_in_paxos_gets_no_held_messages():
    assert "held messages" not in planned_kinds(Scenario.named("partitions"))


@pytest.mark.quality
@pytest.mark.parametrize("bug", [OLD_VIEW, FIGURE_8], ids=lambda bug: bug.name)
def test_the_default_search_finds_the_bug_and_its_twin_passes_the_shrunk_failure(bug):
    [found] = fuzz(seeds=1_000, max_failures=1, **bug.buggy_keys()).bugs

    fixed = found.failure.scenario.replace(**bug.twin_keys())
    assert simulate(fixed, schedule=found.failure.schedule).first_violation is None


@pytest.mark.quality
def test_hypothesis_finds_a_replica_that_joins_an_older_view():
    class Found(BaseException):
        """Ends the test without shrinking."""

    @seed(0)
    @settings(max_examples=100, database=None, phases=[Phase.generate])
    @given(runs(scenarios(**OLD_VIEW.buggy_keys())))
    def search(run):
        if run.first_violation:
            raise Found

    with pytest.raises(Found):
        search()
