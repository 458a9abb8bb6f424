"""A scenario keeps the class that it was given, and `replay_failure` uses the current one."""

import sys
from copy import deepcopy
from random import Random
from types import ModuleType

import pytest
from hypothesis import Phase, given, settings
from projects import project  # noqa: F401 - a fixture

from paxos_des import Scenario, simulate
from paxos_des.scenario import own_protocol
from paxos_des.search import Failure, fuzz, replay_failure, shrink
from paxos_des.sweep import sweep
from paxos_des.testing import assert_fixed, runs, scenarios

pytestmark = [
    pytest.mark.usefixtures("few_similar_runs", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
CELL = """
from paxos_des import Node
class Member(Node):
    def on_start(self):
        self.learned(0, {})
    def on_request(self, request):
        self.reply(request)
"""
VALUES = {"ok": "1", "violated": "self.name"}


@pytest.fixture
def define(monkeypatch):
    """A function that defines the class again, as a notebook cell would."""
    monkeypatch.setitem(sys.modules, "cells", module := ModuleType("cells"))

    def run_cell(verdict):
        exec(CELL.format(VALUES[verdict]), vars(module))  # noqa: S102 - our own code
        return module.Member

    return run_cell


@pytest.mark.parametrize("seed", range(4))
def test_each_scenario_and_its_copies_keep_their_class(define, seed):
    choose, classes, expected = Random(seed).choice, {}, {}  # noqa: S311 - it is seeded
    for _ in range(6):
        verdict = choose(list(VALUES))
        classes[define(verdict)] = verdict
        kind = choose(list(classes))
        scenario = Scenario(protocol=kind, requests=1)
        expected[choose([scenario, deepcopy(scenario), scenario.replace(nodes=2)])] = classes[kind]
        for scenario in expected:  # noqa: PLC0206 - a scenario stays usable as a key
            assert simulate(scenario).verdict == expected[scenario]


def test_only_a_check_of_a_fix_uses_the_new_class(define):
    scenario = Scenario(protocol=define("violated"), requests=1)
    run, failure = simulate(scenario), Failure.of(scenario, (), "agreement")
    failure.save("failure.json")

    for expected in ("ok", "violated", "ok"):
        define(expected)
        for saved in (failure, "failure.json", run, shrink(failure)):
            assert replay_failure(saved).verdict == expected
        assert failure.replay().verdict == fuzz(scenario, 1, jobs=1).verdict == "violated"
        assert "agreement is violated" in run.explain()
    assert_fixed(failure)


def test_a_failure_file_finds_its_class_after_a_restart(define):
    simulate(Scenario(protocol=define("violated"))).save("failure.json")
    own_protocol._KINDS.clear()

    assert replay_failure("failure.json").verdict == "violated"


def test_a_class_that_was_already_superseded_is_not_taken_for_fixed(define):
    old, _ = define("violated"), define("ok")

    assert replay_failure(simulate(Scenario(protocol=old))).verdict == "violated"


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("jobs", [1, 2])
def test_a_sweep_tells_an_old_class_from_the_new_one(define, jobs):
    cases = {verdict: {"protocol": define(verdict)} for verdict in VALUES}
    table = sweep({"code": cases}, replications=1, requests=5, jobs=jobs)

    assert list(table["verdict"]) == list(VALUES)


@pytest.mark.parametrize("make", [Scenario, scenarios])
def test_a_strategy_keeps_its_class(define, make):
    @settings(max_examples=2, phases=[Phase.generate])
    @given(runs(make(protocol=(old := define("ok")), requests=1)))
    def test(run):
        assert run.scenario.definition.classes == (old,)

    test()
    simulate(Scenario(protocol=define("violated")))
    test()
