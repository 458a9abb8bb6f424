"""Draws what smaller phase-2 quorums save and cost, and how fast others measured them to be."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from experiments.quorums import phase_2_mean, phase_2_quantile
from paxos_des.sweep import COLOURS, new_figure, plot_metric, save

HERE = Path(__file__).parent
RESULTS = HERE / "results"
ACCEPTORS = 7
DELAY_US = 20_000


def mean_us(point: Mapping[str, Any]) -> float:
    return DELAY_US * phase_2_mean(ACCEPTORS, point["phase_2_quorum"])


def p99_us(point: Mapping[str, Any]) -> float:
    return DELAY_US * phase_2_quantile(ACCEPTORS, point["phase_2_quorum"], 0.99)


table = pd.read_parquet(RESULTS / "phase-2.parquet")
figure, (top, bottom) = new_figure(rows=2, height_in=1.8)
plot_metric(table, top, x="phase_2_quorum", y="phase_2_us", theory=mean_us)
plot_metric(table, bottom, x="phase_2_quorum", y="phase_2_us", statistic="p99", theory=p99_us)
top.set(xlabel="", ylabel="mean of phase 2 (ms)", ylim=(0, None))
bottom.set(xlabel="size of a phase-2 quorum", ylabel="its 99th percentile (ms)", ylim=(0, None))
save(figure, RESULTS / "phase-2", ["png"])

table = pd.read_parquet(RESULTS / "failures.parquet")
figure, axes = new_figure()
plot_metric(table, axes, x="phase_2_quorum", y="availability", by="leader")
axes.set(xlabel="size of a phase-2 quorum", ylabel="requests answered in 3 s", ylim=(0, 1.05))
stays, crashes = axes.get_legend().get_texts()
stays.set_text("leader stays up")
crashes.set_text("leaders crash too")
save(figure, RESULTS / "failures", ["png"])

measured = pd.read_csv(HERE / "howard-2016.csv", comment="#").query("system == 'FPaxos'")
table = pd.read_parquet(RESULTS / "howard-2016.parquet")
figure, axes = new_figure()
plot_metric(table, axes, x="phase_2_quorum", y="latency_us")
axes.plot(measured["phase_2_quorum"], measured["latency_ms"], "s-", color=COLOURS[1], ms=4, lw=1)
axes.annotate("measured by Howard et al.", (3.5, 40), ha="center", color=COLOURS[1], size=8)
axes.annotate("simulated", (3.5, 26), ha="center", color=COLOURS[0], size=8)
axes.set(xlabel="size of a phase-2 quorum", ylabel="mean latency (ms)", ylim=(0, 50))
save(figure, RESULTS / "howard-2016", ["png"])
