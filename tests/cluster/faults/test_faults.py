"""Nodes that fail and heal, and links that are cut and mended, as in 2009 and beyond."""

from collections.abc import Iterable, Mapping
from typing import Any

import pytest

from paxos_des import Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.report.timeline import with_deliveries

SCENARIO = Scenario(
    requests=20,
    max_in_flight=2,
    delay="10ms",
    initial_primaries="highest",
    stop_when="horizon",
    horizon="10s",
)
"""Two at a time, some 40 ms each: half of them are chosen by 200 ms."""

PHASES = pytest.mark.parametrize("phase1", ["stable", "per-slot"])


def test_a_minority_that_is_failed_from_the_start_says_nothing_and_costs_nothing() -> None:
    run = simulate(SCENARIO.replace(failed_acceptors=2), seed=1)

    assert all_is_chosen(run)
    for name in ("acceptor-0", "acceptor-1"):
        assert events(run, name)[0] == "fail"
        assert set(events(run, name)[1:]) == {"drop"}
    assert run.stats.reply_us == simulate(SCENARIO, seed=1).stats.reply_us


def test_an_acceptor_is_deaf_from_the_time_it_fails_to_the_time_it_heals() -> None:
    faults = [*fails("acceptor-0", "100ms"), *heals("acceptor-0", "250ms")]
    run = simulate(SCENARIO.replace(faults=faults), seed=1)

    heard = [(one["time_us"], one.get("reason")) for one in of_node(run, "acceptor-0")
             if one["event"] in ("deliver", "drop")]  # fmt: skip
    assert {reason for at_us, reason in heard if 100_000 <= at_us < 250_000} == {"stopped"}
    assert {reason for at_us, reason in heard if not 100_000 <= at_us < 250_000} == {None}
    assert all_is_chosen(run)


def test_failing_twice_is_failing_once_and_so_is_healing() -> None:
    faults = [
        *fails("acceptor-0", "100ms"), *fails("acceptor-0", "110ms"),
        *heals("acceptor-0", "200ms"), *heals("acceptor-0", "210ms"), *heals("leader-0", "1s"),
    ]  # fmt: skip
    run = simulate(SCENARIO.replace(faults=faults), seed=1)

    noted = [(one["node"], one["event"], one["time_us"]) for one in run.trace
             if one["event"] in ("fail", "heal")]  # fmt: skip
    assert noted == [("acceptor-0", "fail", 100_000), ("acceptor-0", "heal", 200_000)]


def test_a_healed_acceptor_remembers_its_votes() -> None:
    """Leader-0 has learned nothing when it takes over, and hears of them all from acceptor-0.

    It cannot ask leader-1, or that would tell it before.
    """
    deaf = [{"at": "0s", "cut": [f"acceptor-{n}", "leader-0"]} for n in range(5)]
    deaf.append({"at": "0s", "cut": ["leader-0", "leader-1"]})
    open_again = [{"at": "3s", "heal": [f"acceptor-{n}", "leader-0"]} for n in range(5)]
    faults = [*deaf, *fails("acceptor-0", "1s"), *heals("acceptor-0", "2s"), *open_again,
              *fails("leader-1", "3s")]  # fmt: skip
    run = simulate(SCENARIO.replace(faults=faults, phase1="stable"), seed=1)

    promises = [entry["message"] for entry in of_node(run, "acceptor-0")
                if entry["event"] == "send" and entry["message"]["type"] == "Promise"]  # fmt: skip
    assert [(one["ballot"][1], len(one["votes"])) for one in promises] == [(1, 0), (0, 20)]
    assert len(run.leader_histories["leader-0"]) == 20
    assert run.verdict == "ok"


@PHASES
def test_the_other_leader_takes_over_after_the_silence_until_the_first_heals(phase1: str) -> None:
    """Its beat was due while it was failed, and comes as soon as it heals."""
    faults = [*fails("leader-1", "100ms"), *heals("leader-1", "3s")]
    run = simulate(SCENARIO.replace(phase1=phase1, faults=faults), seed=1)

    assert believed(run)[2:] == [
        (2_000_000, "leader-0", "leader-0"),
        (3_010_000, "leader-0", "leader-1"),
    ]
    assert run.stats.elections == 2
    assert all_is_chosen(run)


def test_timers_that_come_due_in_a_failed_node_wait_until_it_heals() -> None:
    faults = [*fails("leader-1", "600ms"), *heals("leader-1", "1700ms")]
    run = simulate(SCENARIO.replace(faults=faults), seed=1)

    rung = [(one["time_us"], one["timer"]["name"]) for one in of_node(run, "leader-1")
            if one["event"] == "timer" and one["time_us"] < 2_000_000]  # fmt: skip

    assert rung[0] == (500_000, "resend")
    assert sorted(rung[1:]) == [(1_700_000, name) for name in ("beat", "fill", "resend")]


def test_a_leader_that_failed_from_the_start_does_nothing_until_it_heals() -> None:
    scenario = Scenario(
        requests=3, leaders=1, failed_leaders=1, faults=[{"at": "1s", "heal": "leader-0"}],
        request_timeout="400ms",
    )  # fmt: skip

    run = simulate(scenario, seed=1)

    own = [entry for entry in run.trace if entry["node"] == "leader-0"]
    assert {entry["event"] for entry in own if entry["time_us"] < 1_000_000} == {"fail", "drop"}
    assert next(entry for entry in own if entry["event"] == "primary")["time_us"] == 1_000_000
    assert run.stats.chosen == 3


def test_without_heartbeats_nobody_is_elected() -> None:
    run = simulate(SCENARIO.replace(heartbeats="off", faults=fails("leader-1", "100ms")), seed=1)

    assert believed(run) == [(0, "leader-0", "leader-1"), (0, "leader-1", "leader-1")]
    assert run.stats.messages["Heartbeat"] == 0
    assert 0 < run.stats.chosen < 20


@PHASES
def test_under_a_failed_majority_nothing_is_chosen_until_it_heals(phase1: str) -> None:
    scenario = SCENARIO.replace(phase1=phase1, failed_acceptors=3, stop_when="answered")

    run = simulate(scenario, seed=1)
    healed = simulate(scenario.replace(faults=heals("acceptor-1", "3s")), seed=1)

    assert run.stats.chosen == 0
    assert run.verdict == run.verdicts["something-chosen"] == "unknown"
    assert {record.type for record in run.client_history} == {"invoke", "info"}
    assert all_is_chosen(healed)
    assert healed.finished
    assert 3_000_000 < healed.stats.simulated_us < 5_000_000


def test_a_leader_that_is_cut_off_from_a_majority_chooses_once_it_is_mended() -> None:
    """A cut is directed: the other way, all arrives."""
    ends = [["leader-1", f"acceptor-{n}"] for n in range(3)]
    cuts = [{"at": "0s", "cut": pair} for pair in ends]
    mends = [{"at": "3s", "heal": pair} for pair in ends]
    run = simulate(SCENARIO.replace(faults=[*cuts, *mends]), seed=1)

    noted = [(one["time_us"], [one["node"], one["peer"]], one["action"]) for one in run.trace
             if one["event"] == "nemesis"]  # fmt: skip
    assert noted == [(at_us, pair, action) for at_us, action in ((0, "cut"), (3_000_000, "heal"))
                     for pair in ends]  # fmt: skip
    lost = {(one["peer"], one["node"]) for one in with_deliveries(run.trace)
            if one.get("reason") == "partition"}  # fmt: skip
    assert lost == {tuple(pair) for pair in ends}
    assert min(one["time_us"] for one in run.trace if one["event"] == "learn") > 3_000_000
    assert all_is_chosen(run)


def test_leaders_that_do_not_hear_each_other_are_both_primary_and_agree() -> None:
    ends = (["leader-0", "leader-1"], ["leader-1", "leader-0"])
    faults = [{"at": "0s", "cut": pair} for pair in ends]
    run = simulate(SCENARIO.replace(faults=faults, requests=200, first_contact="spread"), seed=1)

    assert run.stats.elections == 2
    assert run.stats.answered == 200
    assert run.verdict == "ok"


def test_the_run_does_not_wait_for_a_failed_leader() -> None:
    scenario = SCENARIO.replace(stop_when="learned", failed_leaders=1)

    run = simulate(scenario, seed=1)

    assert run.finished
    assert len(run.leader_histories["leader-0"]) == 0


def fails(name: str, at: str) -> list[dict[str, Any]]:
    return [{"at": at, "fail": name}]


def heals(name: str, at: str) -> list[dict[str, Any]]:
    return [{"at": at, "heal": name}]


def all_is_chosen(run: Run) -> bool:
    """Whether every value is chosen and answered, and all checks are content."""
    values = run.scenario.requests
    return run.verdict == "ok" and run.stats.chosen == run.stats.answered == values


def of_node(run: Run, name: str) -> Iterable[Mapping[str, Any]]:
    return (event for event in with_deliveries(run.trace) if event["node"] == name)


def events(run: Run, name: str) -> list[str]:
    return [entry["event"] for entry in of_node(run, name)]


def believed(run: Run) -> list[tuple[int, str, str]]:
    """Return who came to take whom for the primary, and when."""
    return [
        (entry["time_us"], entry["node"], entry["primary"])
        for entry in run.trace
        if entry["event"] == "primary"
    ]


@pytest.mark.parametrize(("grace_period", "at"), [("0us", "0us"), ("0us", "3ms"), ("20ms", "23ms")])
def test_a_run_ends_after_the_answer_to_a_request_that_a_fault_adds(
    grace_period: str, at: str
) -> None:
    """Also if it arrives while the client waits for another answer, or in the grace period."""
    scenario = Scenario.named("duel").replace(
        leaders=1, clients=1, requests=1, max_in_flight=1, delay="1ms", drop=0.0, duplicate=0.0,
        liveness_deadline="500ms", grace_period=grace_period, max_slots="unbounded",
        faults=[{"at": at, "request": "client-0"}],
    )  # fmt: skip

    run = simulate(scenario, seed=1)

    assert (run.finished, run.stats.answered, run.stats.unanswered) == (True, 2, 0)
    assert run.verdicts["liveness"] == "ok"


def test_a_run_without_requests_ends_after_the_answer_to_one_that_a_fault_adds() -> None:
    run = simulate(SCENARIO.replace(
        requests=0, stop_when="answered", faults=[{"at": "0us", "request": "client-0"}],
    ))  # fmt: skip

    assert (run.finished, run.stats.answered) == (True, 1)


def test_a_leader_that_begins_late_finds_values_that_all_others_have_forgotten() -> None:
    """leader-1 learns a value and crashes, while leader-0 is failed. Nobody asks for more."""
    scenario = SCENARIO.replace(
        requests=1, failed_leaders=1, initial_primaries="all", heartbeats="on", phase1="per-slot",
        disks="on", liveness_deadline="5s", first_contact="highest",
        faults=[{"at": "500ms", "crash": "leader-1", "duration": "50ms"},
                {"at": "520ms", "heal": "leader-0"}],
    )  # fmt: skip

    run = simulate(scenario)

    assert run.verdicts["liveness"] == "ok"
    assert [history.length for history in run.leader_histories.values()] == [1, 1]
