"""Draws how long servers are without a leader, as Figure 16 of the Raft paper does."""

from pathlib import Path

import matplotlib as mpl
import numpy as np
import pandas as pd

from paxos_des.sweep import COLOURS, STYLE, new_figure, save

RESULTS = Path(__file__).parent / "results"
PUBLISHED = {"150-155 ms": (287, 0.5), "150-200 ms": (513, 1), "12-24 ms": (152, 1)}
"""The time in ms, and the share of trials that took no longer (section 9.3)."""

figure, panels = new_figure(rows=2)
with mpl.rc_context(STYLE):
    for axes, name in zip(panels, ("randomness", "scale"), strict=True):
        table = pd.read_parquet(RESULTS / f"{name}.parquet")
        trials = table.groupby("election_timeout", sort=False)["leaderless_us"]
        colours = COLOURS if name == "randomness" else (*COLOURS[:4], COLOURS[5])
        for colour, (timeout, times_us) in zip(colours, trials, strict=False):
            # A new leader may be deposed at once, which gives its trial a second time.
            times_ms = np.concatenate([one[:1] for one in times_us]) / 1_000
            axes.ecdf(times_ms, color=colour, label=timeout, linewidth=1.2)
            if timeout in PUBLISHED:
                axes.plot(*PUBLISHED[timeout], "x", color=colour, clip_on=False)
        axes.plot([], "x", color="black", label="published")
        axes.set(xscale="log", xlim=(8, 9_000), ylim=(0, 1), ylabel="share of trials")
        axes.legend(loc="upper left" if name == "randomness" else "upper right")
panels[1].set_xlabel("time without a leader (ms)")
save(figure, RESULTS / "elections", ["png"])
