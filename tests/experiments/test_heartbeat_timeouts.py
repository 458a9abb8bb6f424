"""`experiments/heartbeat-timeouts`: long timeouts delay elections, and short ones cause them."""

from math import sqrt

import numpy as np
import pandas as pd
import pytest

from experiments.leaders import false_elections, leaderless_us
from experiments.make import HERE
from paxos_des.sweep import read_plan, sweep

FOLDER = HERE / "heartbeat-timeouts"
TIMES = {"every_us": 100_000, "delay_us": 1_000}


def timeout_us(cell: str) -> int:
    return int(cell.removesuffix("ms")) * 1_000


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("rate", [1, 1.05, 1.5])
def test_a_crashed_leader_is_replaced_a_timeout_after_its_last_heartbeat(rate: float) -> None:
    """A fast clock makes the timeout shorter."""
    plan = read_plan(FOLDER / "crash.toml")
    plan["scenario"] = plan["scenario"].replace(clocks=[{"node": "leader-0", "rate": rate}])

    table = sweep(**plan | {"replications": 4})

    assert set(table["verdict"]) == {"ok"}
    for row in table.to_dict("records"):
        (found_us,) = row["leaderless_us"]
        latest_us = timeout_us(row["heartbeat_timeout"]) / rate + TIMES["delay_us"]
        assert latest_us - TIMES["every_us"] <= found_us <= latest_us + 1, row


def test_the_time_without_a_leader_is_as_expected() -> None:
    table = pd.read_parquet(FOLDER / "results" / "crash.parquet")
    for timeout, runs in table.groupby("heartbeat_timeout"):
        times_us = np.concatenate(list(runs["leaderless_us"]))
        expected_us = leaderless_us(timeout_us=timeout_us(timeout), **TIMES)
        assert len(times_us) == len(runs), timeout
        error_us = times_us.std() / sqrt(len(runs))
        assert times_us.mean() == pytest.approx(expected_us, abs=3 * error_us), timeout


def test_there_are_as_many_false_elections_as_expected() -> None:
    table = pd.read_parquet(FOLDER / "results" / "false-elections.parquet")
    for (timeout, drop), runs in table.groupby(["heartbeat_timeout", "drop"]):
        expected = len(runs) * false_elections(
            timeout_us=timeout_us(timeout), drop=drop, horizon_us=60_000_000, **TIMES
        )
        # They are rare and independent, so their number varies like a Poisson variable.
        found = runs["false_elections"].sum()
        assert abs(found - expected) < 4 * sqrt(expected), (timeout, drop)


def test_false_elections_cost_messages() -> None:
    plan = read_plan(FOLDER / "lossy.toml")
    plan["vary"] = {"heartbeat_timeout": ["150ms", "550ms"]}

    table = sweep(**plan | {"replications": 3})

    messages = (table["messages"] / table["chosen"]).groupby(table["heartbeat_timeout"]).mean()
    assert set(table["verdict"]) == {"ok"}
    assert messages["150ms"] > 1.1 * messages["550ms"]


def test_the_page_has_the_cost_of_false_elections_in_the_saved_table() -> None:
    table = pd.read_parquet(FOLDER / "results" / "lossy.parquet")
    sums = table.groupby("heartbeat_timeout")[["messages", "chosen"]].sum()
    short, long = (sums["messages"] / sums["chosen"])[["150ms", "450ms"]]

    page = (FOLDER / "README.md").read_text(encoding="utf-8")
    assert f"{short:.1f} messages instead of {long:.1f}" in page
