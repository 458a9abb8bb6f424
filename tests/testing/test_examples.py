"""An example is the outcome of a short search, which keeps the keys of the test."""

from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.long_pauses import LongPauses
from paxos_des.testing.examples import Example, example_of

pytestmark = pytest.mark.smoke
RAFT = f"{Path(__file__).parents[2]}/experiments/raft/raft.py:Raft"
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


def test_examples_get_every_aimed_kind_of_fuzz_and_the_heavy_ones_more_often(monkeypatch):
    scenario, made = Scenario.named("own").replace(protocol=RAFT), []
    passing = CoverageGuided(scenario, CHECKS).attempt_kind("random", 0)

    def attempt_kind(_search, kind, _seed):
        made.append(kind)
        return replace(passing, steps=1_800)

    monkeypatch.setattr(CoverageGuided, "attempt_kind", attempt_kind)
    monkeypatch.setattr(LongPauses, "is_ready", lambda _: False)
    weights = CoverageGuided(scenario, CHECKS).ready("aimed")
    drawn = Counter()
    for seed in (one for one in range(180) if one % 3):  # the others end with deposed leaders
        example_of(scenario, seed)
        drawn[made[-1]] += 1

    assert {"takeovers", "comebacks", "old answers"} <= drawn.keys()
    for kind, weight in weights.items():
        share = (weight / sum(weights.values()) + 1 / len(weights)) / 2
        assert drawn[kind] / 120 == pytest.approx(share, abs=0.1), kind
