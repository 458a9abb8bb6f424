"""Lives: nodes fall and come back at random, each on its own, and again from a schedule."""

import json
from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec
import pytest
from garbage import garbage_of
from scipy.stats import gamma

from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import NEMESIS, NOTHING
from paxos_des.cluster.run import Run
from paxos_des.errors import FailureError, ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.sim.choices import Choice, ChoiceKey, canonical_json
from paxos_des.sim.describe import describe
from paxos_des.testing import UntestedWarning

ACCEPTORS = {
    "node": "acceptor-*",
    "time_to_failure": "exponential 400ms",
    "time_to_repair": "exponential 100ms",
}
SCENARIO = Scenario(
    requests=20, max_in_flight=2, horizon="3s", stop_when="horizon", request_timeout="200ms",
    heartbeat_interval="100ms", heartbeat_timeout="300ms", random_failures=[ACCEPTORS],
)  # fmt: skip
LEADERS_TOO = [
    ACCEPTORS,
    {
        "node": "leader-*",
        "time_to_failure": "exponential 1s",
        "time_to_repair": "exponential 200ms",
    },
]


def ends_of(run: Run) -> list[Choice]:
    """Return the interventions that end lives."""
    return [one for one in run.schedule if one.key.kind == "fault"]


def end_of(node: str, life: int) -> ChoiceKey:
    return ChoiceKey("fault", (NEMESIS,), canonical_json({"life": life, "node": node}), 1)


def befell(run: Run, *events: str) -> list[tuple[int, str, str]]:
    return [
        (one["time_us"], one["event"], one["node"]) for one in run.trace if one["event"] in events
    ]


@pytest.mark.parametrize("fault", ["crash", "fail", "pause"])
def test_a_schedule_replays_lives(fault: str) -> None:
    """Also where all times are whole milliseconds: so each end of a life has company."""
    scenario = SCENARIO.replace(random_failures=[{**rule, "fault": fault} for rule in LEADERS_TOO])
    together = SCENARIO.replace(
        delay="samples 1ms 2ms",
        random_failures=[{**ACCEPTORS, "time_to_failure": "samples 3ms 4ms 5ms",
        "time_to_repair": "samples 2ms 3ms", "fault": fault}],
        fsync="1ms", horizon="100ms", retransmit_timeout="5ms", request_timeout="20ms",
    )  # fmt: skip
    for one in (scenario, together):
        run = simulate(one, seed=1)

        again = simulate(one, schedule=run.schedule)

        assert len(ends_of(run)) > 10
        assert again.digest == run.digest
        assert again.unused_overrides == ()
        assert again.schedule == run.schedule
    assert befell(simulate(scenario, schedule=()), fault) == []  # by default, nobody falls


def test_one_life_more_of_a_node_leaves_all_others_as_they_were() -> None:
    run = simulate(SCENARIO, seed=5)
    key = end_of("acceptor-1", 1)
    mine = next(one for one in ends_of(run) if one.key == key)

    without = simulate(SCENARIO, seed=5, schedule=[Choice(key, NOTHING)])

    assert without.unused_overrides == ()
    assert set(befell(run, "crash")) - set(befell(without, "crash")) == {
        (at_us_of(mine), "crash", "acceptor-1")
    }
    assert set(befell(without, "crash")) < set(befell(run, "crash"))


def at_us_of(decision: Choice) -> int:
    return int(msgspec.json.decode(str(decision.answer))["at"].removesuffix("us"))


def test_a_node_is_down_while_any_of_its_causes_is() -> None:
    breaks = {"node": "acceptor-*", "time_to_failure": "30ms", "time_to_repair": "30ms"}
    reboots = {"node": "acceptor-0", "time_to_failure": "20ms", "time_to_repair": "5ms"}
    scenario = SCENARIO.replace(random_failures=[breaks, reboots], horizon="80ms")

    run = simulate(scenario, seed=0)

    times_us = [at_us for at_us, _, node in befell(run, "crash", "restart") if node == "acceptor-0"]
    assert times_us == [20_000, 25_000, 30_000, 60_000, 70_000, 75_000]
    assert simulate(scenario, schedule=run.schedule).digest == run.digest


def test_equal_entries_fail_a_node_at_different_times() -> None:
    once, twice = (
        {json.loads(one.answer)["at"] for one in ends_of(simulate(scenario, seed=0))}
        for scenario in (SCENARIO, SCENARIO.replace(random_failures=[ACCEPTORS] * 2))
    )

    assert once < twice
    assert len(twice) > 1.5 * len(once)


@pytest.mark.parametrize("time", ["exponential 8760000h", "8760000h", "lognormal 48h 1.5"])
def test_a_life_may_be_longer_than_any_other_delay(time: str) -> None:
    for key in ("time_to_failure", "time_to_repair"):
        scenario = SCENARIO.replace(random_failures=[ACCEPTORS | {key: time}], horizon="1s")
        run = simulate(scenario, seed=0)

        assert bool(ends_of(run)) == (key == "time_to_repair")
        assert Scenario.from_dict(scenario.to_dict(), where="") == scenario
        assert simulate(scenario, schedule=run.schedule).digest == run.digest
    for key in ("delay", "fsync", "heartbeat_timeout"):
        with pytest.raises(ScenarioError):
            SCENARIO.replace(**{key: time})


def test_a_life_of_over_a_thousand_years_is_refused() -> None:
    with pytest.raises(ScenarioError):
        SCENARIO.replace(random_failures=[ACCEPTORS | {"time_to_failure": "exponential 8760001h"}])


def test_a_zone_fails_as_one_without_a_latency_matrix() -> None:
    outage = {"node": "zone-a", "time_to_failure": "30ms", "time_to_repair": "1s"}
    plain = SCENARIO.replace(random_failures=[], horizon="80ms")
    zones = plain.replace(regions={"acceptor-[01]": "zone-a"}, random_failures=[outage])

    crashes = befell(simulate(zones, seed=0), "crash")

    assert crashes == [(30_000, "crash", "acceptor-0"), (30_000, "crash", "acceptor-1")]
    assert zones.link_model("leader-0", "acceptor-0") == plain.link_model("leader-0", "acceptor-0")


def test_no_life_ends_after_until_and_all_come_back() -> None:
    run = simulate(SCENARIO.replace(random_failures=[{**ACCEPTORS, "until": "1s"}]), seed=3)
    whole = simulate(SCENARIO, seed=3)

    crashes, restarts = befell(run, "crash"), befell(run, "restart")

    assert crashes == [one for one in befell(whole, "crash") if one[0] <= 1_000_000]
    assert len(restarts) == len(crashes)


def test_times_have_the_means_that_the_scenario_states() -> None:
    """A sum of exponential times is gamma, exactly. Means 15 % longer do not pass."""
    scenario = Scenario(
        requests=0, clients=0, leaders=1, heartbeats="off", stop_when="horizon", horizon="200s",
        random_failures=[{"node": "acceptor-*", "time_to_failure": "exponential 300ms",
        "time_to_repair": "exponential 100ms"}],
    )  # fmt: skip
    changes: dict[str, list[int]] = {name: [0] for name in scenario.acceptor_names}
    for at_us, _, node in befell(simulate(scenario, seed=11), "crash", "restart"):
        changes[node].append(at_us)
    spans = [[later - sooner for sooner, later in pairwise(times)] for times in changes.values()]

    for first, mean_us in ((0, 300_000), (1, 100_000)):
        times_us = [time_us for one in spans for time_us in one[first::2]]
        assert p_of(times_us, mean_us) > 0.001
        assert p_of(times_us, 1.15 * mean_us) < 0.001


def p_of(spans: list[int], mean_us: float) -> float:
    share = float(gamma.cdf(sum(spans), len(spans), scale=mean_us))
    return 2 * min(share, 1 - share)


def test_the_end_of_a_life_is_said_in_words() -> None:
    crash = Choice(
        end_of("acceptor-1", 2), '{"at":"7250ms","crash":"acceptor-1","duration":"310ms"}'
    )

    assert describe(crash) == ("at 7250 ms, crash acceptor-1 for 310 ms")
    assert describe(Choice(crash.key, NOTHING)) == "let acceptor-1's life 2 go on"


def test_lives_leave_no_garbage() -> None:
    assert garbage_with([ACCEPTORS]) == garbage_with([])


def garbage_with(lives: list[dict[str, Any]]) -> int:
    scenario = SCENARIO.replace(random_failures=lives, disks="on", heartbeats="off")
    simulate(scenario, seed=1)
    return garbage_of(scenario)


def test_safety_holds_over_many_lives() -> None:
    scenario = SCENARIO.replace(
        random_failures=[{**rule, "until": "1s"} for rule in LEADERS_TOO], horizon="8s",
        requests=10,
        liveness_deadline="3s", stop_when="learned",
    )  # fmt: skip

    runs = [simulate(scenario, seed=seed, record="nothing") for seed in range(40)]

    assert {(run.verdict, run.verdicts["liveness"]) for run in runs} == {("ok", "ok")}
    assert sum(run.stats.chosen for run in runs) == 400


def test_refuses_what_cannot_be() -> None:
    for says_so, changes in (
        (
            "random_failures: expected a list of tables",
            {"random_failures": "acceptor-0"},
        ),
        (
            "did you mean 'time_to_repair'",
            {
                "random_failures": [
                    {"node": "acceptor-0", "time_to_failure": "1s", "time_to_repare": "1s"}
                ]
            },
        ),
        ("random_failures: expected a pattern", {"node": "acceptr-*"}),
        (
            "random_failures: expected one of",
            {"node": "client-0", "fault": "fail"},
        ),
        (
            "random_failures, item 0, time_to_repair: expected a delay",
            {"time_to_repair": "0us"},
        ),
        ("random_failures, until: expected a time", {"liveness_deadline": "1s"}),
        (
            "horizon: expected 3700ms or later",
            {"until": "1s", "time_to_repair": "1700ms", "liveness_deadline": "1s"},
        ),
    ):
        keys: dict[str, Any] = dict(changes)
        of_scenario = {
            key: keys.pop(key) for key in ("random_failures", "liveness_deadline") if key in keys
        }
        with pytest.raises(ScenarioError) as refused:
            SCENARIO.replace(**{"random_failures": [{**ACCEPTORS, **keys}], **of_scenario})

        assert says_so in str(refused.value)


def test_a_failure_file_may_have_lives_but_name_no_other_file(tmp_path: Path) -> None:
    run = simulate(SCENARIO, seed=5)
    assert run.digest is not None
    failure = Failure(
        scenario=SCENARIO, check="agreement", message="supposed", time_us=1, schedule=run.schedule,
        digest=run.digest, found={"seed": 5},
    )  # fmt: skip
    failure.save(tmp_path / "failure.json")
    document = json.loads((tmp_path / "failure.json").read_text())
    document["scenario"]["random_failures"][0]["time_to_failure"] = {
        "kind": "samples",
        "file": "up.txt",
    }
    (tmp_path / "bad.json").write_text(json.dumps(document))

    assert Failure.load(tmp_path / "failure.json") == failure
    with pytest.raises(FailureError, match="got the file 'up"):
        Failure.load(tmp_path / "bad.json")


DALLAS = {"node": "dallas", "time_to_failure": "exponential 700ms", "time_to_repair": "200ms"}
REGIONAL = SCENARIO.replace(
    latency_matrix="ibm-cloud-2024-08-25",
    regions={"*": "Washington DC", "*-0": "Dallas"},
    random_failures=[DALLAS],
)


def test_the_servers_of_a_region_fail_and_return_together() -> None:
    events = befell(simulate(REGIONAL, seed=1), "crash", "restart")

    by_node = {node: [one[:2] for one in events if one[2] == node] for _, _, node in events}
    assert by_node.keys() == {"leader-0", "acceptor-0"}
    assert by_node["leader-0"] == by_node["acceptor-0"]


def test_a_node_in_a_failing_region_keeps_its_own_failures_and_both_replay() -> None:
    def faults(*rules: dict[str, str]) -> set[Choice]:
        return set(ends_of(simulate(REGIONAL.replace(random_failures=list(rules)), seed=1)))

    both = simulate(REGIONAL.replace(random_failures=[ACCEPTORS, DALLAS]), seed=1)

    assert set(ends_of(both)) == faults(ACCEPTORS) | faults(DALLAS)
    assert simulate(both.scenario, schedule=both.schedule).digest == both.digest


@pytest.mark.parametrize("name", ["Dalas", "primary"])
def test_a_name_that_is_no_node_or_region_is_refused(name: str) -> None:
    with pytest.raises(ScenarioError, match="random_failures"):
        REGIONAL.replace(random_failures=[DALLAS | {"node": name}])


def test_a_region_without_servers_fails_nothing_and_says_so() -> None:
    with pytest.warns(UntestedWarning, match="Tokyo"):
        run = simulate(REGIONAL.replace(random_failures=[DALLAS | {"node": "Tokyo"}]), seed=1)

    assert befell(run, "crash") == []
