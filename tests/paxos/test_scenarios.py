"""The shipped scenarios, and variations of the protocol, are safe and choose every value."""

from collections import Counter
from typing import Any

import pytest
from sizes import sized

from experiments.seeds.run import Outcome, outcome_of, outcomes_of
from paxos_des import Scenario, simulate
from paxos_des.paxos.types import NOOP

DUEL = Scenario.named("duel")
ADVERSARIAL = Scenario.named("2009-adversarial")
ON_LOSSY_LINKS = Scenario.named("lossy")


def test_duels_choose_something_by_either_leader_under_every_fault_of_their_network() -> None:
    """A check in whose runs nothing is chosen, lost or refused proves nothing."""
    seen: Counter[str] = Counter()
    for seed in range(100):
        run = simulate(DUEL, seed=seed, record="trace")
        assert (run.verdict, run.stats.chosen_slots, run.finished) == ("ok", 1, True), seed

        seen["drop"] += sum(one["event"] == "drop" for one in run.trace)
        seen["duplicate"] += sum(one["event"] == "duplicate" for one in run.trace)
        seen["nack"] += run.stats.messages["Nack"]
        seen[getattr(run.leader_histories["leader-0"][0], "client", "noop")] += 1

    assert set(seen) == {"drop", "duplicate", "nack", "client-0", "client-1"}
    assert min(seen.values()) > 3, seen


def test_under_adversarial_pumps_all_values_are_chosen_and_both_histories_agree() -> None:
    for seed in range(3):
        outcome = outcome_of(ADVERSARIAL, seed)
        assert outcome == Outcome("ok", 200, 200, is_done=True, is_same=True), seed


def test_on_lossy_links_and_under_faults_all_values_are_chosen() -> None:
    for seed in range(10):
        run = simulate(ON_LOSSY_LINKS, seed=seed, record="trace")
        assert (run.verdict, run.stats.chosen, run.stats.answered) == ("ok", 60, 60), seed
        assert run.finished, seed

        events = Counter(entry.get("reason", entry["event"]) for entry in run.trace)
        assert min(events[event] for event in ("fail", "heal", "stopped", "loss")) > 3, seed
        assert run.stats.messages["Nack"] > 0, seed


def test_with_many_seeds_all_choose_all_values() -> None:
    seeds = sized(ci=20, full=2_000)

    assert {outcome[:2] for outcome in outcomes_of(DUEL, seeds)} == {("ok", 1)}
    assert outcomes_of(ADVERSARIAL, seeds) == {
        Outcome("ok", 200, 200, is_done=True, is_same=True): seeds
    }
    lossy = Counter(outcome[:4] for outcome in outcomes_of(ON_LOSSY_LINKS, seeds).elements())
    assert lossy == {("ok", 60, 60, True): seeds}


def test_the_demonstration_chooses_a_thousand_values_with_nineteen_messages_each() -> None:
    """5 prepares, 3 promises, 5 accepts and 6 accepteds, as the original sent."""
    run = simulate(Scenario.named("2009"), seed=0)

    paxos = ("Prepare", "Promise", "Accept", "Accepted", "Nack")
    first, second = run.leader_histories.values()
    assert [run.stats.messages[kind] for kind in paxos] == [5_000, 3_000, 5_000, 6_000, 0]
    assert run.stats.chosen == run.stats.answered == 1_000
    assert first == second
    assert len(first) == len({getattr(value, "operation", None) for value in first}) == 1_000
    assert NOOP not in first
    assert (run.verdict, run.finished) == ("ok", True)


LOSSY: dict[str, Any] = {"leaders": 3, "initial_primaries": "all", "drop": 0.1, "duplicate": 0.1}
PATIENT: dict[str, Any] = {
    "pump": "adversarial", "retransmit_timeout": "5s", "request_timeout": "5s", "gap_timeout": "5s",
    "backoff_min": "100ms", "backoff_max": "1s", "horizon": "3600s",
}  # fmt: skip
VARIATIONS: tuple[dict[str, Any], ...] = (
    LOSSY,
    {**LOSSY, "phase1": "per-slot"},
    {**LOSSY, "failed_acceptors": 2},
    {**LOSSY, "quorums": "flexible 4 2"},
    {**LOSSY, "quorums": "flexible 2 4"},
    {**LOSSY, "acceptors": 6, "quorums": "grid 2 3"},
    {"delay": "1ms", "initial_primaries": "all"},
    {**LOSSY, "delay": "1ms"},
    {**LOSSY, "acceptors": 4, "failed_acceptors": 1},
    {**LOSSY, "acceptors": 1},
    {**PATIENT, "initial_primaries": "all"},
    {**PATIENT, **LOSSY},
    {"heartbeats": "off", "initial_primaries": "all", "first_contact": "spread"},
    {**LOSSY, "heartbeats": "off", "first_contact": "spread"},
    {**LOSSY, "clients": 3, "max_in_flight": 2, "window": 2, "first_contact": "own"},
    {**LOSSY, "delay": "lognormal 5ms 1.5"},
    {**LOSSY, "initial_primaries": "none"},
)


def test_variations_are_safe_and_have_every_value_chosen_and_answered() -> None:
    for variation in VARIATIONS:
        scenario = Scenario(**{"requests": 30, "horizon": "300s", **variation})
        for seed in range(3):
            assert outcome_of(scenario, seed)[:4] == ("ok", 30, 30, True), (variation, seed)


@pytest.mark.parametrize("role", ["leaders", "acceptors"])
def test_all_nodes_of_a_role_may_fail_but_no_more(role):
    key = f"failed_{role}"

    assert getattr(Scenario(**{role: 3, key: 3}), key) == 3
    with pytest.raises(ValueError, match="0 to 3"):
        Scenario(**{role: 3, key: 4})
