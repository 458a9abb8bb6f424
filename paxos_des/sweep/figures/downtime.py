"""The panel of the downtime per year, on a logarithmic scale.

Stacked bars would mislead on that scale, because the lowest part would look like most of the bar.
So each source stands at its own value, and the one closest to the total is the one that matters.
"""

from collections.abc import Mapping, Sequence
from typing import Any, override

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.ticker import FixedLocator, FuncFormatter, NullLocator

from paxos_des.sweep.figures.canvas import COLOURS, column_title
from paxos_des.sweep.figures.panel import CROSS, Panel
from paxos_des.sweep.intervals import estimates
from paxos_des.sweep.long_run.columns import DOWNTIME, PARTS

SECOND_US = 1_000_000
DAY_S = 86_400
TICKS_S = {
    0.01: "10 ms", 0.1: "100 ms", 1: "1 s", 10: "10 s", 60: "1 min", 600: "10 min", 3_600: "1 h",
    6 * 3_600: "6 h", DAY_S: "1 day", 7 * DAY_S: "1 week", 30 * DAY_S: "30 days",
    365 * DAY_S: "1 year",
}  # fmt: skip
NEGLIGIBLE = 0.001
"""A source is omitted if it is below this share of the total at every point."""
BELOW, NO_ESTIMATE = "▽ zero or negligible", "? no estimate"
_TOTAL = {"color": "black", "marker": "o", "mfc": "none", "markersize": 7, "label": "total"}
_SOURCES = {
    name: {"color": colour, "marker": marker, "markersize": 3.5, "label": column_title(name)}
    for name, colour, marker in zip(PARTS, COLOURS[1:], "osDPX", strict=False)
}
"""The other panels have the first colour, and a triangle would look like `BELOW`."""


class DowntimePanel(Panel):
    """The downtime with its interval. If the panel has one line, it also shows the sources."""

    def __init__(self, table: pd.DataFrame, by: Sequence[str]) -> None:
        super().__init__(table, DOWNTIME, "mean", by)
        self.unit, self.factor = "", SECOND_US
        # Without an upper bound, the estimate and its sources are guesses.
        is_open = self.points["high"] == float("inf")
        self.points.loc[is_open, "estimate"] = self.points["low"].fillna(0)
        self._totals_s = self.points["estimate"] / SECOND_US
        least_s = max(min(TICKS_S), NEGLIGIBLE * self._totals_s.min())
        self.shown = self._totals_s.where(self._totals_s >= least_s)
        self._sources_s = {}  # NaN where they are too small to draw
        for name in PARTS:
            times_s = estimates(table, name, by, "mean")["estimate"].mask(is_open) / SECOND_US
            is_visible = (times_s >= least_s) & self._totals_s.notna()
            if (is_visible & (times_s >= NEGLIGIBLE * self._totals_s)).any():
                self._sources_s[name] = times_s.where(is_visible)

    @override
    def draw(
        self,
        axes: Axes,
        lines: Sequence[tuple[pd.Series, dict[str, Any]]],
        *,
        may_shift: bool = True,
    ) -> None:
        _set_time_axis(axes)
        if len(lines) > 1:
            super().draw(axes, lines, may_shift=may_shift)
        else:
            ((places, look),) = lines
            linestyle = "none" if look["linestyle"] == "none" else ":"
            self._draw_line(axes, places, look | _TOTAL | {"linestyle": linestyle})
            for name, times_s in self._sources_s.items():
                own = _SOURCES[name] | {"linestyle": linestyle, "linewidth": 1}
                self._draw_times(axes, places, times_s, own)
        _reach_next_ticks(axes)

    @override
    def _draw_line(self, axes: Axes, places: pd.Series, look: Mapping[str, Any]) -> None:
        self._draw_times(axes, places, self.shown, look)
        axes.update_datalim([(place, 1) for place in places], updatey=False)
        found = self.points.loc[places.index, ["estimate", "low", "high"]] / SECOND_US
        is_open = found["high"] == float("inf")
        # A bar that begins at 0 leaves the panel at the bottom.
        highs = found["high"].mask(is_open, found["estimate"])
        errors = (found["estimate"] - found["low"]).abs(), (highs - found["estimate"]).abs()
        axes.errorbar(
            places, found["estimate"], errors, fmt="none", color=look["color"], linewidth=1
        )
        if is_open.any():
            starts = found["estimate"][is_open].clip(lower=min(TICKS_S))
            self._draw_arrows(axes, places[is_open], starts, 1, look["color"])
        for index, place in places[found["estimate"].isna()].items():
            note = f"{CROSS} violated" if self._is_violated[index] else NO_ESTIMATE
            above = axes.get_xaxis_transform()
            axes.annotate(note[0], (place, 1), xycoords=above, ha="center", color=look["color"])
            self._notes.add(note)

    def _draw_times(
        self, axes: Axes, places: pd.Series, times_s: pd.Series, look: Mapping[str, Any]
    ) -> None:
        """Draw a line. Times that are too small for the scale are marked at its lower edge."""
        axes.plot(places, times_s[places.index], **look)
        for place in places[times_s.isna() & self._totals_s.notna()]:
            edge = axes.get_xaxis_transform()
            axes.annotate(
                BELOW[0], (place, 0), xycoords=edge, ha="center", va="bottom", color=look["color"]
            )
            self._notes.add(BELOW)

    @override
    def label(self, axes: Axes) -> None:
        super().label(axes)
        axes.set_ylabel("downtime per year")

    @override
    def set_scale(self, axes: Axes) -> None:
        """Keep the scale that `draw` has set."""


def _set_time_axis(axes: Axes) -> None:
    axes.set_yscale("log")
    axes.yaxis.set_major_locator(FixedLocator(list(TICKS_S)))
    axes.yaxis.set_major_formatter(FuncFormatter(lambda time_s, _: TICKS_S.get(time_s, "")))
    axes.yaxis.set_minor_locator(NullLocator())


def _reach_next_ticks(axes: Axes) -> None:
    """Extend the axis so that every value lies between two ticks."""
    least_s, most_s = axes.dataLim.minposy, axes.dataLim.y1
    bottom_s = max((tick for tick in TICKS_S if tick <= least_s), default=min(TICKS_S))
    top_s = min((tick for tick in TICKS_S if tick >= most_s), default=max(TICKS_S))
    axes.update_datalim([(0, bottom_s), (0, top_s)], updatex=False)
    axes.autoscale(axis="y")
