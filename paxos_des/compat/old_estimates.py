"""Estimates and differences of the points of an old plan, with 95 % confidence intervals."""

from typing import NamedTuple

import pandas as pd
from scipy import stats

from paxos_des.compat.old_plans import PlanPoint
from paxos_des.compat.old_sweeps import Results
from paxos_des.sweep.intervals import check_columns, summarize


class PointEstimate(NamedTuple):
    """The mean of a column over the runs of a point; None without runs."""

    value: float | None
    low: float | None
    high: float | None
    runs: int


def estimates_by_point(results: Results, column: str) -> dict[int, PointEstimate]:
    found = summarize(results.table, column, ["point"])
    found = found.astype(object).where(pd.notna(found), None)
    return {
        one.point: PointEstimate(one.estimate, one.low, one.high, one.runs)
        for one in found.itertuples()
    }


class _Interval(NamedTuple):
    low: float
    high: float

    @property
    def width(self) -> float:
        return self.high - self.low


class PointDifference(NamedTuple):
    """The mean difference, with its interval for paired runs and for independent ones."""

    value: float | None
    paired: _Interval | None
    unpaired: _Interval | None
    runs: int

    @property
    def ratio(self) -> float | None:
        if self.paired is None or self.unpaired is None or not self.unpaired.width:
            return None
        return self.paired.width / self.unpaired.width


def compare_points(
    results: Results, column: str, *, point: PlanPoint, base: PlanPoint
) -> PointDifference:
    check_columns(results.table, column)
    cells = results.table.set_index(["point", "replication"])[column].astype(float)
    pairs = pd.DataFrame({"point": cells[point.number], "base": cells[base.number]}).dropna()
    if len(pairs) <= 1:
        return PointDifference(None, None, None, len(pairs))
    first, second = pairs["point"], pairs["base"]
    value = float((first - second).mean())
    paired = unpaired = _Interval(value, value)
    if (first - second).std():
        paired = _Interval(*stats.ttest_rel(first, second).confidence_interval())
    if first.std() or second.std():
        unpaired = _Interval(*stats.ttest_ind(first, second, equal_var=False).confidence_interval())
    return PointDifference(value, paired, unpaired, len(pairs))
