"""Draws what a longer timeout costs after a crash, and which elections it prevents."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from experiments.leaders import false_elections, leaderless_us
from paxos_des.sweep import new_figure, plot_metric, save

RESULTS = Path(__file__).parent / "results"
TIMES = {"every_us": 100_000, "delay_us": 1_000}
MINUTE_US = 60_000_000


def read(plan: str) -> pd.DataFrame:
    """Return a table in which the timeout is a number of heartbeat intervals."""
    table = pd.read_parquet(RESULTS / f"{plan}.parquet")
    timeout_us = table["heartbeat_timeout"].str.removesuffix("ms").astype(int) * 1_000
    return table.assign(timeout=timeout_us / TIMES["every_us"])


def after_crash_us(point: Mapping[str, Any]) -> float:
    return leaderless_us(timeout_us=point["timeout"] * TIMES["every_us"], **TIMES)


def per_minute(point: Mapping[str, Any]) -> float:
    timeout_us = point["timeout"] * TIMES["every_us"]
    return false_elections(timeout_us=timeout_us, drop=point["drop"], horizon_us=MINUTE_US, **TIMES)


figure, (top, bottom) = new_figure(rows=2)
plot_metric(read("crash"), top, x="timeout", y="leaderless_us", theory=after_crash_us)
elections = read("false-elections")
plot_metric(elections, bottom, x="timeout", y="false_elections", by="drop", theory=per_minute)
top.set(xlabel="", ylabel="without a leader\nafter a crash (ms)", ylim=(0, None))
bottom.set(xlabel="timeout (heartbeat intervals)", ylabel="false elections\nper minute")
bottom.set(yscale="log", ylim=(0.005, 200))
save(figure, RESULTS / "timeouts", ["png"])
