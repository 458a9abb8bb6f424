"""Every strategy finds a simple bug, passes a correct protocol, and depends on the seed alone."""

from hashlib import sha256

import pytest
from failures import violated_by

from paxos_des.errors import InputError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies import DEFAULT, STRATEGIES, make_strategy

pytestmark = pytest.mark.smoke
CHECKS = ("agreement",)
DUEL = Scenario.named("duel")
BROKEN = DUEL.replace(protocol="accept-below-promise")
LEASES = DUEL.replace(reads="lease", phase1="stable", state_machine="kv", max_slots="unbounded")

BEHAVIOURS = {
    "random-delays": "11da0d8b6b96cf8b",
    "pct": "485132d8e623806d",
    "coverage-guided": "657b95520e7dafd5",
}
"""Digests of what the first seeds do. Reports and journals identify failures by strategy and
seed.
"""


def test_each_strategy_has_a_name_and_a_description_of_one_line() -> None:
    assert DEFAULT in STRATEGIES
    for name, strategy in STRATEGIES.items():
        assert strategy.__doc__, name
        assert "\n" not in strategy.__doc__, name
    with pytest.raises(InputError, match=r"unknown strategy 'pc' \(did you mean 'pct'\?\)"):
        make_strategy("pc", DUEL, CHECKS)


def test_each_seed_has_a_fixed_behaviour_and_passes_a_correct_protocol() -> None:
    found = {}
    for name in STRATEGIES:
        strategy = make_strategy(name, DUEL, CHECKS)
        attempts = [strategy.attempt(seed) for seed in range(40)]

        assert "violated" not in {one.verdict for one in attempts}, name
        behaviour = [(one.steps, one.behaviour) for one in attempts]
        found[name] = sha256(repr(behaviour).encode()).hexdigest()[:16]
    assert found == BEHAVIOURS


def test_each_strategy_finds_an_acceptor_that_ignores_its_promise() -> None:
    """A schedule that fails with controlled scheduling also fails in the timed network."""
    for name in STRATEGIES:
        strategy = make_strategy(name, BROKEN, CHECKS)
        attempts = map(strategy.attempt, range(600))
        failing = next(attempt for attempt in attempts if attempt.verdict == "violated")
        violation = violated_by(failing.scenario, failing.schedule(), "agreement")

        assert failing.violation is not None
        assert violation is not None, name
        assert violation.message == failing.violation.message, name


def test_the_schedule_of_a_seed_does_not_depend_on_earlier_runs() -> None:
    for name in ("random-delays", "pct"):  # the other one learns
        one, other = (make_strategy(name, BROKEN, CHECKS) for _ in range(2))
        for seed in range(3):
            one.attempt(seed)

        assert one.attempt(17).schedule() == other.attempt(17).schedule(), name


def test_coverage_guided_search_has_random_delays_in_every_other_run() -> None:
    """Controlled scheduling ignores faults and cannot run leases, so others are needed."""
    lossy = Scenario.named("lossy")
    for scenario, own_seeds in (
        (DUEL, {0: 0, 2: 1, 4: 2, 20: 10}),
        (lossy, {0: 0, 2: 1, 4: 2, 20: 10}),
        (LEASES, {0: 0, 2: 2, 4: 4, 20: 20}),
    ):
        fixed = scenario.with_given_keys(scenario.to_dict())
        guided = make_strategy("coverage-guided", fixed, CHECKS)
        random_delays = make_strategy("random-delays", scenario, CHECKS)
        for seed, own_seed in own_seeds.items():
            attempt, expected = guided.attempt(seed), random_delays.attempt(own_seed)
            found = attempt.behaviour, attempt.steps
            assert found == (expected.behaviour, expected.steps), (scenario.name, seed)


def test_requests_are_drawn_from_the_seed_with_controlled_scheduling() -> None:
    scenario = DUEL.replace(
        state_machine="kv",
        operations={"get": 1, "put": 1},
        key_count=3,
        max_slots="unbounded",
        requests=4,
    )
    strategy = make_strategy("pct", scenario, CHECKS)

    operations = {
        tuple(one for one in strategy.attempt(seed).schedule() if one.key.kind == "operation")
        for seed in range(6)
    }

    assert len(operations) > 1
