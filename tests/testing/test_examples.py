"""An example is the outcome of a short search, which keeps the keys of the test."""

import pytest

from paxos_des import Scenario, simulate
from paxos_des.testing.examples import Example, example_of

pytestmark = pytest.mark.smoke
DUEL = Scenario.named("duel")


def found_in(scenario, seeds):
    return [one for seed in range(seeds) if (one := example_of(scenario, seed)).seed is None]


def test_without_a_violation_it_is_the_plain_run():
    assert example_of(DUEL, 5) == Example(DUEL, 5)


def test_it_depends_only_on_the_scenario_and_the_seed():
    broken = DUEL.replace(protocol="accept-below-promise")
    first = found_in(broken, 2)

    assert first[0] != first[1]
    assert [example_of(broken, seed) for seed in (1, 0)] == first[::-1]


@pytest.mark.parametrize(
    "fixed",
    [
        {"pump": "adversarial", "drop": 0.15},
        {"requests": 7},
        {"nemesis": {"kinds": ["pause"], "every": "20ms", "until": "100ms"}},
    ],
    ids=",".join,
)
def test_a_violation_has_the_given_keys_and_needs_its_bug(fixed):
    found = found_in(DUEL.replace(protocol="ignores-accepted-values", **fixed), 8)

    assert found
    for scenario, _, schedule in found:
        assert scenario.replace(**fixed) == scenario
        assert simulate(scenario, schedule=schedule).verdict == "violated"
        twin = scenario.replace(protocol="multi-paxos")
        assert simulate(twin, schedule=schedule).verdict != "violated"


def test_the_search_goes_on_from_a_broken_rule_to_a_disagreement():
    found = found_in(DUEL.replace(protocol="accept-below-promise"), 4)
    done = [simulate(one.scenario, schedule=one.overrides, checks=["agreement"]) for one in found]

    assert [run.verdict for run in done] == ["violated"] * 4
