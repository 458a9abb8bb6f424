"""Draws which requests are answered in time, and what clients wait for."""

from pathlib import Path

import numpy as np
import pandas as pd

from paxos_des.sweep import COLOURS, new_figure, plot_metric, save, summarize

RESULTS = Path(__file__).parent / "results"
CAUSES = {
    "network_us": "request and reply",
    "phase_2_us": "phase 2",
    "resend_us": "until the leader resends",
    "client_retry_us": "until the client asks again",
}
"""The parts of the latencies that occur, from the bottom to the top."""

table = pd.read_parquet(RESULTS / "plan.parquet")
figure, axes = new_figure()
plot_metric(table, axes, x="drop", y="availability", by="mean_delay")
drops = np.linspace(0, 0.2)
axes.plot(drops, (1 - drops) ** 2, color="black", linewidth=1, label="neither way lost", zorder=0)
axes.set(xlabel="share of messages lost", ylabel="answered within 400 ms", ylim=(0, 1.05))
axes.legend(fontsize=8, frameon=False)
save(figure, RESULTS / "in-time", ["png"])

figure, panels = new_figure(rows=2)
for axes, delay in zip(panels, ("5 ms", "50 ms"), strict=True):
    runs = table[table["mean_delay"] == delay]
    parts = runs[list(CAUSES)].map(np.mean).groupby(runs["drop"]).mean() / 1_000
    axes.stackplot(parts.index, parts.T, labels=CAUSES.values(), colors=COLOURS, alpha=0.6)
    total = summarize(runs, "latency_us", by=["drop"]).set_index("drop") / 1_000
    errors = total["estimate"] - total["low"], total["high"] - total["estimate"]
    axes.errorbar(total.index, total["estimate"], errors, color="black", linewidth=1, capsize=2)
    axes.set_title(f"mean delay {delay}", fontsize=8)
    axes.set(ylabel="mean latency (ms)", ylim=(0, 850))
panels[0].legend(reverse=True, loc="upper left", fontsize=8, frameon=False)
panels[1].set(xlabel="share of messages lost")
save(figure, RESULTS / "causes", ["png"])
