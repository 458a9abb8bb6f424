"""Draws availability against the number of failed acceptors and the time they are up, and latency
against which ones have failed.
"""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any

import pandas as pd
from matplotlib.ticker import PercentFormatter

from experiments.quorums import answered, phase_2_mean, quorum_up
from experiments.regions import latencies_us
from paxos_des.sweep import new_figure, plot_metric, save

RESULTS = Path(__file__).parent / "results"
DELAY_US = 1_000
DOWN_S = 1
SENT_AT_S = (0, 0.2, 0.3, 0.4)
"""When acceptors get a request: see `at-random.toml`."""


def latency_us(point: Mapping[str, Any]) -> float:
    """Return the expected latency: to the leader and back, and a majority's votes in between."""
    acceptors = point["acceptors"]
    left = acceptors - point["failed_acceptors"]
    return DELAY_US * (2 + phase_2_mean(left, acceptors // 2 + 1))


def majority_up(point: Mapping[str, Any]) -> float:
    acceptors = point["acceptors"]
    return quorum_up(acceptors, acceptors // 2 + 1, point["mean_time_up_s"], DOWN_S)


def answered_in_time(point: Mapping[str, Any]) -> float:
    acceptors = point["acceptors"]
    return answered(acceptors, acceptors // 2 + 1, point["mean_time_up_s"], DOWN_S, SENT_AT_S)


def latency_in_regions_us(acceptors: int, point: Mapping[str, Any]) -> float:
    return fmean(latencies_us(acceptors, point["failed_acceptors"], point["failed_order"]))


table = pd.read_parquet(RESULTS / "at-start.parquet")
figure, (top, bottom) = new_figure(rows=2)
plot_metric(table, top, x="failed_acceptors", y="availability", by="acceptors", steps=True)
plot_metric(table, bottom, x="failed_acceptors", y="latency_us", by="acceptors", theory=latency_us)
top.set(xlabel="", ylabel="requests answered in 1 s")
top.get_legend().remove()
bottom.set(ylabel="mean latency (ms)", ylim=(0, None))
save(figure, RESULTS / "at-start", ["png"])

table = pd.read_parquet(RESULTS / "at-random.parquet")
table["mean_time_up_s"] = table["mean_time_up_ms"] / 1_000
table = table[table["acceptors"].isin([1, 3, 9])]  # 5 and 7 are in between
figure, (top, bottom) = new_figure(rows=2)
x = {"x": "mean_time_up_s", "by": "acceptors"}
plot_metric(table, top, **x, y="quorum_up", theory=majority_up)
plot_metric(table, bottom, **x, y="availability", theory=answered_in_time)
top.yaxis.set_major_formatter(PercentFormatter(1))
top.set(xlabel="", ylabel="time with a majority up", ylim=(0, 1.05))
top.get_legend().remove()
bottom.set(xlabel="mean time up (s)", ylabel="requests answered in 0.5 s", ylim=(0, 1.05))
save(figure, RESULTS / "at-random", ["png"])

table = pd.read_parquet(RESULTS / "in-regions.parquet")
figure, (top, bottom) = new_figure(rows=2)
for axes, acceptors in ((top, 5), (bottom, 7)):
    runs, theory = table[table["acceptors"] == acceptors], partial(latency_in_regions_us, acceptors)
    plot_metric(runs, axes, x="failed_acceptors", y="latency_us", by="failed_order", theory=theory)
    axes.set(ylabel=f"mean latency (ms),\n{acceptors} acceptors", ylim=(0, 240))
top.set(xlabel="")
top.get_legend().remove()
save(figure, RESULTS / "in-regions", ["png"])
