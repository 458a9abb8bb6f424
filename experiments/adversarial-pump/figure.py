"""Draws latencies as multiples of the mean delay."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from experiments.leaders import slowest_round_trip
from paxos_des.sweep import new_figure, plot_metric, save

RESULTS = Path(__file__).parent / "results"
REPLY_MS = 1


def expected(point: Mapping[str, Any]) -> float:
    """Return the mean latency of a request: it reaches the leader, which runs both phases."""
    if point["delivery"] == "adversarial":
        return float("nan")
    return 1 + 2 * slowest_round_trip(3, point["delivery"]) + REPLY_MS / point["mean_delay"]


table = pd.read_parquet(RESULTS / "plan.parquet")
table[["delivery", "mean_delay"]] = table["delivery"].str.split(expand=True)
table["mean_delay"] = table["mean_delay"].astype(int)
table["latency"] = table["latency_us"] / 1_000 / table["mean_delay"]
figure, (top, bottom) = new_figure(rows=2)
plot_metric(table, top, x="mean_delay", y="latency", by="delivery", theory=expected)
plot_metric(table, bottom, x="mean_delay", y="latency", by="delivery", statistic="p99")
top.set(xlabel="", ylabel="mean latency\n(mean delays)", xscale="log", ylim=(0, None))
bottom.set(xlabel="mean delay (ms)", ylabel="99th percentile\n(mean delays)", ylim=(0, None))
bottom.get_legend().remove()
save(figure, RESULTS / "latency", ["png"])
