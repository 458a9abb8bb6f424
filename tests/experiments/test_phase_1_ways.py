"""`experiments/phase-1-ways`: phase 1 for each slot, compared with one for all slots."""

import numpy as np
import pandas as pd
import pytest

from experiments.leaders import messages_per_command
from experiments.make import HERE
from paxos_des.sweep import read_plan, sweep

FOLDER = HERE / "phase-1-ways"


def assert_expected_messages(table: pd.DataFrame) -> None:
    """Assert that each run sends exactly as many messages as expected."""
    assert len(table) > 0
    for row in table.to_dict("records"):
        keys = {key: row[key] for key in ("phase1", "acceptors", "requests")}
        assert row["verdict"] == "ok"
        assert row["messages"] / row["chosen"] == messages_per_command(**keys), keys


def test_each_run_sends_the_expected_number_of_messages() -> None:
    plan = read_plan(FOLDER / "one-leader.toml")

    assert_expected_messages(sweep(**plan | {"replications": 1}))
    assert_expected_messages(pd.read_parquet(FOLDER / "results" / "one-leader.parquet"))


def test_a_stable_leader_needs_one_round_trip_instead_of_two() -> None:
    table = pd.read_parquet(FOLDER / "results" / "one-leader.parquet")
    table["phases_us"] = (table["phase_1_us"] + table["phase_2_us"]).map(np.mean)
    long = table[table["requests"] == 100]
    means_us = long.pivot_table("phases_us", "acceptors", "phase1")

    for acceptors, row in means_us.iterrows():
        assert row["per-slot"] / row["stable"] == pytest.approx(2, abs=0.05), acceptors


@pytest.mark.quality
def test_competing_stable_leaders_are_slower() -> None:
    plan = read_plan(FOLDER / "two-leaders.toml")
    plan["vary"]["requests_per_second"] = {
        rate: keys
        for rate, keys in plan["vary"]["requests_per_second"].items()
        if rate in ("20", "1000")
    }

    table = sweep(**plan | {"replications": 2})

    assert set(table["verdict"]) == {"ok"}
    table["mean_us"] = table["latency_us"].map(np.mean)
    means_us = table.pivot_table("mean_us", "requests_per_second", "phase1")
    assert (means_us["stable"] > 1.5 * means_us["per-slot"]).all()
    for phase1, group in table.groupby("phase1"):
        alone = messages_per_command(phase1=phase1, requests=100, acceptors=5, leaders=2)
        assert (group["messages"] / group["chosen"] > alone).all(), phase1
