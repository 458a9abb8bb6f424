"""Draws what it saves to run phase 1 once, and what it costs if two leaders compete."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from experiments.leaders import messages_per_command
from paxos_des.sweep import new_figure, plot_metric, save

RESULTS = Path(__file__).parent / "results"
ACCEPTORS = 5


def read(plan: str) -> pd.DataFrame:
    table = pd.read_parquet(RESULTS / f"{plan}.parquet")
    return table.assign(
        messages_per_command=table["messages"] / table["chosen"],
        phase_1=table["phase1"].map({"per-slot": "for each slot", "stable": "once"}),
    )


def expected(point: Mapping[str, Any]) -> float:
    phase1 = "stable" if point["phase_1"] == "once" else "per-slot"
    return messages_per_command(phase1=phase1, requests=point["requests"], acceptors=ACCEPTORS)


table = read("one-leader").query("acceptors == @ACCEPTORS")
figure, axes = new_figure()
plot_metric(table, axes, x="requests", y="messages_per_command", by="phase_1", theory=expected)
axes.set(xscale="log", ylim=(0, 21), xlabel="number of commands")
save(figure, RESULTS / "one-leader", ["png"])

table = read("two-leaders")
figure, (top, bottom) = new_figure(rows=2)
plot_metric(table, top, x="requests_per_second", y="latency_us", by="phase_1")
plot_metric(table, bottom, x="requests_per_second", y="messages_per_command", by="phase_1")
top.set(xlabel="", ylabel="mean latency (ms)", xscale="log", ylim=(0, None))
bottom.set(ylim=(0, None))
bottom.get_legend().remove()
save(figure, RESULTS / "two-leaders", ["png"])
