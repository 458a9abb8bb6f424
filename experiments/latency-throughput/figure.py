"""Draws latency against throughput, beside the queueing model."""

from pathlib import Path

import matplotlib as mpl
import numpy as np
import pandas as pd

from experiments.queues import LeaderQueue
from paxos_des.sweep import COLOURS, MARKERS, STYLE, new_figure, save, summarize

RESULTS = Path(__file__).parent / "results"
SIZES, FAILED = (3, 5, 9), (0, 1, 2, 4)


def draw(plan: str, batch_size: int, title: str) -> None:
    table = pd.read_parquet(RESULTS / f"{plan}.parquet")
    figure, panels = new_figure(rows=len(SIZES), height_in=1.7)
    for cluster, runs in table.groupby("cluster"):
        failed, acceptors = map(int, str(cluster).split(" of "))
        axes, look = panels[SIZES.index(acceptors)], FAILED.index(failed)
        latency = summarize(runs, "latency_us", "arrival_rate")[["estimate", "low", "high"]] / 1000
        mean = latency["estimate"]
        axes.errorbar(
            summarize(runs, "throughput", "arrival_rate")["estimate"],
            mean,
            (mean - latency["low"], latency["high"] - mean),
            fmt=MARKERS[look],
            color=COLOURS[look],
            markersize=3,
            label=f"{failed} failed",
        )
        model = LeaderQueue(acceptors, failed, batch_size)
        rates = model.capacity * (1 - np.geomspace(0.9, 1e-5, 400))
        axes.plot(rates, [model.latency_us(one) / 1000 for one in rates], color=COLOURS[look])
    for acceptors, axes in zip(SIZES, panels, strict=True):
        axes.set(yscale="log", ylim=(0.9, 900), xlim=(0, None), ylabel="mean latency (ms)")
        axes.set_title(f"{acceptors} acceptors, {title}")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.legend(loc="upper left", handletextpad=0, borderaxespad=0)
    panels[-1].set_xlabel("answers per second")
    save(figure, RESULTS / plan, ["png"])


with mpl.rc_context(STYLE):
    draw("single", 1, "no batches")
    draw("batched", 8, "batches of 8")
