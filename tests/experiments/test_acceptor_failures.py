"""`experiments/acceptor-failures`: who is served while acceptors are down, against closed forms."""

from collections.abc import Callable
from functools import partial
from math import inf, sqrt
from pathlib import Path

import pandas as pd
import pytest
from scipy.stats import t
from sizes import sized
from theory.independent import sweep_independently

from experiments.quorums import answered, quorum_up
from experiments.regions import ACCEPTORS, LEADER, latencies_us, latency_us, round_trip_us
from paxos_des import Scenario, simulate
from paxos_des.sweep import read_plan, sweep

pytestmark = pytest.mark.quality
FOLDER = Path(__file__).parents[2] / "experiments" / "acceptor-failures"
SENT_AT_MS = (0, 200, 300, 400)
MISSES_MAX = 6
"""Of 30 independent 95 % intervals, more miss the true value in one of a thousand sweeps."""


def misses(table: pd.DataFrame, column: str, theory: Callable[[int, int, int], float]) -> int:
    """Return at how many points the expected value is not in the 95 % interval of the mean.

    `theory` returns it from the number of acceptors, a majority of them, and their mean time up.
    """
    count = 0
    for (acceptors, mean_up_ms), runs in table.groupby(["acceptors", "mean_time_up_ms"]):
        shares = runs[column]
        half = t.ppf(0.975, len(shares) - 1) * shares.std() / sqrt(len(shares))
        expected = theory(acceptors, acceptors // 2 + 1, mean_up_ms)
        count += abs(shares.mean() - expected) > half
    return count


def test_all_requests_are_answered_while_a_majority_is_up_and_none_otherwise() -> None:
    table = pd.read_parquet(FOLDER / "results" / "at-start.parquet")

    assert len(table) == 50 * 22
    assert (table["availability"] == (2 * table["failed_acceptors"] < table["acceptors"])).all()
    assert "violated" not in set(table["verdict"])


def test_requests_are_answered_exactly_where_a_quorum_is_left() -> None:
    for keys, needed in (
        ({}, 3), ({"phase1": "per-slot"}, 3), ({"quorums": "flexible 4 2"}, 4), ({"clients": 3}, 3),
    ):  # fmt: skip
        for failed in range(6):
            scenario = Scenario(requests=30, horizon="5s", failed_acceptors=failed, **keys)
            run = simulate(scenario, seed=failed, record="nothing", checks=())
            assert run.stats.answered == 30 * (5 - failed >= needed), (keys, failed)


def test_a_small_version_of_the_plans_runs() -> None:
    plan = read_plan(FOLDER / "at-random.toml") | {"replications": 1}
    failures = {500: plan["vary"]["mean_time_up_ms"]["500"]}
    table = sweep(**plan | {"vary": {"acceptors": [1, 3], "mean_time_up_ms": failures}})

    assert list(table["verdict"]) == ["ok", "ok"]
    assert table["quorum_up"].between(0.05, 0.6).all()


def test_waiting_requests_are_answered_when_the_leader_sends_them_again() -> None:
    """A majority is back at 15.1 s. The leader resends every 200 ms, so at 15.2 s."""
    crash = {"at": "5s", "crash": "acceptor-[0-2]", "duration": "10.1s"}
    scenario = Scenario(
        faults=[crash], delay="exponential 1ms", retransmit_timeout="200ms", horizon="30s",
        arrivals="open", interarrival_min="100ms", interarrival_max="100ms", requests=80,
    )  # fmt: skip
    table = sweep({}, scenario, replications=2, deadline="30s")

    assert (table["availability"] == 1).all()
    assert table["simulated_us"].between(15_200_000, 15_250_000).all()


def latencies_of(run):
    return set(run.latency_us) if not run.unanswered else {inf}


def test_stored_latencies_in_regions_are_the_order_statistic():
    table = pd.read_parquet(FOLDER / "results" / "in-regions.parquet")

    assert len(table) == 50 * 30
    for point, runs in table.groupby(["acceptors", "failed_acceptors", "failed_order"]):
        assert set().union(*map(latencies_of, runs.itertuples())) == set(latencies_us(*point))


def test_each_latency_in_regions_is_the_order_statistic_of_the_acceptors_that_are_left():
    def left(run):
        failed = {one["node"] for one in run.trace if one["event"] == "fail"}
        cities = ACCEPTORS[: run.scenario.acceptors]
        trips_us = (round_trip_us(LEADER, city) for city in cities)
        return [one for at, one in enumerate(trips_us) if f"acceptor-{at}" not in failed]

    plan = read_plan(FOLDER / "in-regions.toml") | {"replications": 1}
    for run in sweep(**plan).itertuples():
        expected = latencies_us(run.acceptors, run.failed_acceptors, run.failed_order)
        if run.failed_order == "random":
            keys = plan["vary"]["acceptors"][str(run.acceptors)] | {"failed_order": "random"}
            scenario = plan["scenario"].replace(**keys, failed_acceptors=run.failed_acceptors)
            expected = [latency_us(left(simulate(scenario, seed=run.seed)), run.acceptors)]
        assert latencies_of(run) == set(expected)


def test_availability_at_random_is_that_of_the_markov_chain_jointly_at_30_points() -> None:
    replications, wrong_ms = sized(ci=(4, (600, 1_500)), full=(40, (900, 1_100)))
    plan = read_plan(FOLDER / "at-random.toml") | {"replications": replications}
    table = sweep_independently(plan, first_seed=1_000)

    assert table.groupby(["acceptors", "mean_time_up_ms"]).ngroups == 30
    for column, theory in (
        ("quorum_up", quorum_up),
        ("availability", partial(answered, sent_at=SENT_AT_MS)),
    ):
        assert misses(table, column, partial(theory, mean_down=1_000)) <= MISSES_MAX
        for other in wrong_ms:
            assert misses(table, column, partial(theory, mean_down=other)) > 2 * MISSES_MAX
