"""`experiments/latency-throughput`: the saved results, against the model and against new runs."""

import numpy as np
import pandas as pd
import pytest

from experiments.make import HERE
from experiments.queues import LeaderQueue
from paxos_des.sweep import read_plan, sweep

FOLDER = HERE / "latency-throughput"
BATCH_SIZES = {"single": 1, "batched": 8}


@pytest.mark.parametrize("plan", BATCH_SIZES)
def test_the_model_gives_the_capacity_and_the_latency_at_a_low_load(plan):
    table = pd.read_parquet(FOLDER / "results" / f"{plan}.parquet")
    table["mean_us"] = table["latency_us"].map(np.mean)

    assert set(table["verdict"]) == {"ok"}
    for cluster, runs in table.groupby("cluster"):
        failed, acceptors = map(int, cluster.split(" of "))
        model = LeaderQueue(acceptors, failed, BATCH_SIZES[plan])
        low, *_, high = runs.groupby("arrival_rate")[["mean_us", "throughput"]].mean().itertuples()
        assert high.throughput == pytest.approx(model.capacity, rel=0.03)
        assert low.mean_us == pytest.approx(model.latency_us(low.Index), rel=0.1)


@pytest.mark.parametrize("plan", BATCH_SIZES)
def test_a_new_run_gives_the_saved_result(plan):
    wanted = read_plan(FOLDER / f"{plan}.toml")
    rates, clusters = wanted["vary"].values()
    first = {"arrival_rate": rates[:1], "cluster": {"0 of 3": clusters["0 of 3"]}}

    table = sweep(**wanted | {"vary": first, "replications": 1})

    saved = pd.read_parquet(FOLDER / "results" / f"{plan}.parquet")
    assert list(table["latency_us"][0]) == list(saved["latency_us"][0])
