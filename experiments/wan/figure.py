"""Draws how long clients around the world wait, by the city of the leader."""

from pathlib import Path

import pandas as pd

from paxos_des.sweep import new_figure, plot_metric, save

RESULTS = Path(__file__).parent / "results"

table = pd.read_parquet(RESULTS / "plan.parquet")
figure, (mean, farthest) = new_figure(rows=2)
x = {"x": "leader_city", "by": "acceptors_around"}
plot_metric(table, mean, **x, y="latency_us")
plot_metric(table, farthest, **x, y="latency_us", statistic="p99")
mean.set(xlabel="", ylabel="mean of all cities (ms)", ylim=(0, None))
farthest.set(xlabel="city of the leader", ylabel="slowest city (ms)", ylim=(0, None))
mean.get_legend().remove()
for text in farthest.get_legend().get_texts():
    text.set_text(text.get_text().replace(" =", ""))
for label in farthest.get_xticklabels():
    label.set(rotation=45, ha="right", rotation_mode="anchor")
save(figure, RESULTS / "placement", ["png"])
