"""Combines the long-run estimates of a point's runs into one, with a 95 % interval."""

from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd

from paxos_des.sweep.long_run.columns import (
    DOUBT,
    DOWNTIME,
    DOWNTIME_HIGH,
    DOWNTIME_LOW,
    PARTS,
    PER_FAILOVER,
    STALLED,
    UNSEEN_BRIEF,
    UNSEEN_STALL,
)

_TAIL = 0.025

MeanInterval = Callable[[Any], tuple[float, float]]
"""Returns the 95 % interval of the mean of an array with at least two values."""


def has_long_run(table: pd.DataFrame) -> bool:
    """Return whether some run has an estimate. A custom metric may have any one column's name."""
    return {DOWNTIME, UNSEEN_BRIEF} <= set(table) and bool(table[UNSEEN_BRIEF].notna().any())


def long_run_summary(runs: pd.DataFrame, interval_of: MeanInterval) -> dict[str, float]:
    """Return the long-run fields of a point. They are NaN if it has no estimate."""
    means = {name: runs[name].astype(float).mean() for name in (DOWNTIME, *PARTS, PER_FAILOVER)}
    runs = runs[runs[DOWNTIME].notna()]
    low = high = np.nan
    unseen = 1 - _TAIL ** (1 / len(runs)) if len(runs) else np.nan
    if len(runs) > 1:
        total = runs[DOWNTIME].to_numpy(float)
        low = max(interval_of(total - runs[STALLED].to_numpy(float).clip(min=0))[0], 0)
        high = interval_of(total)[1] + unseen * runs[UNSEEN_BRIEF].mean()
    if runs[DOUBT].notna().any():
        high = np.inf
    ends = {DOWNTIME: means[DOWNTIME], DOWNTIME_LOW: low, DOWNTIME_HIGH: high}
    return ends | means | {UNSEEN_STALL: unseen * runs[UNSEEN_STALL].astype(float).mean()}
