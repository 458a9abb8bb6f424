"""Elections after a primary has crashed: random timeouts, and whom leaders follow."""

from typing import Any

import pytest

from paxos_des import Scenario, simulate

SCENARIO = Scenario(
    leaders=2, acceptors=3, heartbeat_interval="20ms", heartbeat_timeout="uniform 60ms 120ms",
    requests=20, max_in_flight=1, think_max="20ms", request_timeout="50ms", delay="1ms",
    faults=[{"at": "90ms", "crash": "leader-1"}], horizon="600ms", stop_when="horizon",
)  # fmt: skip


def patience_us(scenario: Scenario, seed: int) -> int:
    """Return how long leader-0 has waited after the last heartbeat of leader-1."""
    trace = simulate(scenario, seed=seed).trace
    waited = {"node": "leader-0", "timer": {"name": "silence"}}
    first = next(event for event in trace if waited.items() <= event.items())
    return int(first["time_us"]) - 81_000  # it left at 80 ms, and took 1 ms


def test_a_heartbeat_timeout_may_be_random() -> None:
    drawn = {patience_us(SCENARIO, seed) for seed in range(20)}
    same = {patience_us(SCENARIO.replace(heartbeat_timeout="60ms"), seed) for seed in range(2)}

    assert same == {60_000}
    assert len(drawn) == 20
    assert 60_000 <= min(drawn) <= max(drawn) <= 120_000


def test_random_timeouts_are_choices_of_the_schedule() -> None:
    for timeout in ("uniform 60ms 120ms", "exponential 50ms 60ms"):
        scenario = SCENARIO.replace(heartbeat_timeout=timeout)
        run = simulate(scenario, seed=3)

        assert any('"silence"' in override.key.what for override in run.schedule)
        assert simulate(scenario, schedule=run.schedule).digest == run.digest


FIVE = SCENARIO.replace(
    leaders=5, elections="highest-ballot", faults=[{"at": "90ms", "crash": "leader-4"}]
)


def beliefs(scenario: Scenario, seed: int) -> list[dict[str, Any]]:
    """Return what leaders came to believe after the crash, in order: who is primary."""
    run = simulate(scenario, seed=seed)
    assert run.verdict == "ok"
    assert run.stats.answered == scenario.requests
    return [one for one in run.trace if one["event"] == "primary" and one["time_us"] > 90_000]


def test_with_highest_ballot_all_follow_the_leader_whose_timeout_ends_first() -> None:
    elected = set()
    for seed in range(20):
        first, *others = beliefs(FIVE, seed)
        assert first["node"] == first["primary"]
        elected.add(first["primary"])
        if len(others) == 3:  # no other timeout ended within a millisecond
            assert {one["primary"] for one in others} == {first["primary"]}
            assert others[-1]["time_us"] == first["time_us"] + 1_000

    assert elected == {"leader-0", "leader-1", "leader-2", "leader-3"}


@pytest.mark.parametrize("phase1", ["stable", "per-slot"])
def test_of_leaders_that_try_at_once_the_one_with_the_highest_ballot_stays(phase1: str) -> None:
    found = beliefs(FIVE.replace(heartbeat_timeout="60ms", phase1=phase1), seed=1)

    last = {one["node"]: one["primary"] for one in found}
    assert last == dict.fromkeys(("leader-0", "leader-1", "leader-2", "leader-3"), "leader-3")
    assert found[-1]["time_us"] <= 145_000


def test_a_primary_that_comes_back_follows_the_later_one() -> None:
    cut = {"at": "90ms", "fail": "leader-4", "duration": "200ms"}
    found = beliefs(FIVE.replace(faults=[cut]), seed=2)

    assert found[-1]["node"] == "leader-4"
    assert found[-1]["primary"] != "leader-4"
    assert found[-1]["time_us"] > 290_000
