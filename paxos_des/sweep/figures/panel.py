"""One panel of a figure: a statistic of a column against a varied column."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import matplotlib as mpl
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.path import Path
from matplotlib.ticker import MaxNLocator, PercentFormatter

from paxos_des.errors import InputError
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.figures.canvas import (
    COLOURS,
    MARKERS,
    MOVABLE,
    STYLE,
    SweepFigure,
    as_typed,
    column_title,
)
from paxos_des.sweep.intervals import estimates, warn_of_unanswered
from paxos_des.sweep.provenance import ATTRIBUTE

TICKS_MAX = 8
FAR = 5
SHARES = ("availability", "quorum_up", "late_by_timeout", "utilisation", "violated")
ARROW = np.array([(0, 0), (0, 1), (-0.2, 0.72), (0, 1), (0.2, 0.72)])
OPEN = "↕ open interval"
CROSS = "\N{MULTIPLICATION SIGN}"

Theory = Callable[[Mapping[str, Any]], float]
"""Returns the expected value for the varied columns of a point."""


def plot_metric(
    table: pd.DataFrame,
    axes: Axes,
    *,
    x: str,
    y: str,
    by: str | None = None,
    statistic: str = "mean",
    theory: Theory | None = None,
    steps: bool = False,
) -> None:
    """Draw a statistic of a column against a varied column.

    Parameters
    ----------
    table
        The table of a sweep: see `sweep`.
    x, by
        The varied column on the horizontal axis, and the one that has a line for each value. Filter
        out other varied columns first, or their runs are mixed.
    y, statistic
        The measured column, and `mean` or a quantile such as `p99`: see `summarize`.
    theory
        A function that gets a dict with a point's values of `x` and `by`, among others, and returns
        the expected value. That is drawn as a line in the colour of its series, and the
        measurements as markers.
    steps
        Whether the quantity changes in steps, between two values of x.

    Raises
    ------
    InputError
        If there is no such column, or nothing was measured.
    """
    panel = Panel(table, y, statistic, [name for name in (by, x) if name])
    found = panel.points
    if panel.is_empty:
        message = f"figure: no run has a value of {y}"
        raise InputError(message)
    if statistic == "mean":
        warn_of_unanswered(table, y, is_figure=True)
    places, names = places_of(found[x])
    lines = list(found.groupby(by, sort=False)) if by else [(None, found)]
    # Solid lines say something: theory, or steps. Dotted ones only connect measurements.
    between = "none" if theory or names else "-" if steps else ":"
    with mpl.rc_context(STYLE):
        for number, (value, line) in enumerate(lines):
            look = line_look(number, len(lines))
            label = None if by is None else as_typed(f"{column_title(by)} = {value}")
            its = places[line.index].sort_values()
            panel.draw(axes, its, look | {"label": label, "linestyle": between})
            if theory is not None:
                expected = [
                    theory(row) / panel.factor for row in line.loc[its.index].to_dict("records")
                ]
                axes.plot(its, expected, color=look["color"], linewidth=look["linewidth"])
        panel.label(axes)
        set_ticks(axes, places, names)
        axes.set_xlabel(as_typed(column_title(x)))
        if axes.get_legend_handles_labels()[0]:
            axes.legend().set_gid(MOVABLE)


class Panel:
    """The estimates of one statistic, and how they are drawn.

    Attributes
    ----------
    points
        A row for each combination of the varied columns: see `estimates`.
    shown
        The estimates that are drawn at their values, in the unit of the axis.
    unit, factor
        That unit as the end of a title, and in the unit of the table.
    """

    def __init__(
        self,
        table: pd.DataFrame,
        column: str,
        statistic: str,
        by: Sequence[str],
        *,
        can_be_logarithmic: bool = False,
    ) -> None:
        self.column, self.statistic = column, statistic
        self._source = table.attrs.get(ATTRIBUTE)
        found = self.points = estimates(table, column, by, statistic)
        self.is_empty = bool(found["estimate"].isna().all())
        self._is_violated = pd.Series(data=False, index=found.index)
        if "verdict" in table and column != "violated":
            runs = (table["verdict"] == "violated").groupby(
                [table[name] for name in by], sort=False
            )
            self._is_violated = runs.any().reset_index(drop=True)
        values, is_bound = found["estimate"], found["is_lower_bound"]
        has_deadline = column == "latency_us" and "deadline_us" in table
        deadline_us = table["deadline_us"].astype(float).max() if has_deadline else np.inf
        # A lower bound far above all known latencies would flatten them: it stands at the edge.
        known_us = values.mask(is_bound).max()
        is_in_time = known_us < deadline_us
        self._is_at_edge = is_bound & (values >= (deadline_us if is_in_time else FAR * known_us))
        if can_be_logarithmic and self._is_at_edge.sum() > (values.notna() & ~is_bound).sum():
            self._is_at_edge &= False  # the panel would be nearly empty
        self._edge_us = deadline_us if is_in_time else values[self._is_at_edge].min()
        shown = values.mask(self._is_at_edge)
        in_time = shown[shown < deadline_us]
        self.unit, self.factor = unit_of(column, (in_time if len(in_time) else shown).max())
        self.shown = shown / self.factor
        self._notes: set[str] = set()

    def draw(self, axes: Axes, places: pd.Series, look: Mapping[str, Any]) -> None:
        """Draw a line. `places` says where its points stand, by their index in `points`."""
        values, is_bound = self.shown[places.index], self.points["is_lower_bound"][places.index]
        known = values.mask(is_bound)
        inner = known.ffill().notna() & known.bfill().notna()  # the line has a gap for the unknown
        style = {"drawstyle": "steps-mid"} if look["linestyle"] == "-" else {"linewidth": 1}
        axes.plot(places[inner], known[inner], **{**look, **style})
        self._draw_intervals(axes, places[known.notna()], look["color"])
        axes.update_datalim([(place, 0) for place in places], updatey=False)
        edges: dict[str, Any] = {
            "xycoords": axes.get_xaxis_transform(),
            "ha": "center",
            "va": "bottom",
        }
        for place in places[self._is_at_edge]:
            axes.annotate(
                "▲", (place, 1), color=look["color"], size=1 + 1.5 * look["markersize"], **edges
            )
            self._notes.add(f"▲ over {format_duration(int(self._edge_us))}")
        if (some := is_bound & values.notna()).any():
            size = look["markersize"] + 2
            axes.plot(places[some], values[some], "^", color=look["color"], ms=size, mfc="none")
            self._notes.add("△ at least")
        for index, place in places[self._is_violated].items():
            if np.isnan(values[index]):
                axes.annotate(
                    CROSS, (place, 1), color=look["color"], size=5 + look["markersize"], **edges
                )
            else:
                axes.plot(
                    place, values[index], "x", color="black", ms=look["markersize"] + 4, mew=0.7
                )
            self._notes.add(f"{CROSS} violated")

    def _draw_intervals(self, axes: Axes, places: pd.Series, colour: Any) -> None:  # noqa: ANN401
        found = self.points.loc[places.index, ["estimate", "low", "high"]] / self.factor
        values = found["estimate"]
        errors = np.abs([values - found["low"], found["high"] - values])
        is_open = np.isinf(errors)
        if self.statistic == "mean":  # all runs have the same value
            errors[:, errors.min(axis=0) == 0] = np.nan
        elif self.column.endswith("_us"):
            is_open[0] |= ((found["low"] == 0) & (values > 0)).to_numpy()
        errors[is_open] = 0
        axes.errorbar(places, values, errors, fmt="none", color=colour, linewidth=1)
        for sign, some in zip((-1, 1), is_open, strict=True):
            if some.any():
                arrow: dict[str, Any] = {
                    "marker": Path(sign * ARROW),
                    "ms": 20,
                    "mfc": "none",
                    "mew": 0.7,
                }
                axes.plot(
                    places[some], values[some], ls="none", color=colour, clip_on=False, **arrow
                )
                self._notes.add(OPEN)

    def label(self, axes: Axes) -> None:
        """Label the vertical axis, and explain the marks that were drawn since the last call."""
        title = column_title(self.column, "" if self.statistic == "mean" else self.statistic)
        axes.set_ylabel(as_typed(title) + self.unit)
        if self.column in SHARES:
            axes.yaxis.set_major_formatter(PercentFormatter(1))
        small: dict[str, Any] = {"size": "small", "pad": 13}
        if OPEN in self._notes:
            axes.set_title(OPEN, loc="left", **small)
        if marks := sorted(self._notes - {OPEN}):
            axes.set_title("  ".join(marks), loc="right", **small)
        self._notes.clear()
        figure = axes.figure
        if isinstance(figure, SweepFigure) and self._source not in (None, *figure.sources):
            figure.sources += (self._source,)


def line_look(number: int, lines: int) -> dict[str, Any]:
    """Return the colour and the marker of a line. No two lines of a panel have the same."""
    # Lines that lie on each other are nested: the first one is the widest.
    width = 1 + min(0.7, 1.8 / lines) * (lines - 1 - number)
    is_few = lines <= len(COLOURS)
    return {
        "color": COLOURS[number] if is_few else mpl.colormaps["viridis"](0.95 * number / lines),
        "marker": MARKERS[number % len(MARKERS)],
        "markersize": 2 + 2 * width if is_few else 2 + width,
        "linewidth": width,
    }


def set_ticks(axes: Axes, places: pd.Series, names: Sequence[str]) -> None:
    """Give the horizontal axis names, or whole numbers if its values are whole."""
    if names:
        axes.set_xticks(range(len(names)), list(map(as_typed, names)))
    elif pd.api.types.is_integer_dtype(places):
        ticks = sorted(set(places))
        if len(ticks) <= TICKS_MAX and ticks[-1] - ticks[0] <= 2 * TICKS_MAX:
            axes.set_xticks(ticks)
        elif axes.get_xscale() == "linear":
            axes.xaxis.set_major_locator(MaxNLocator("auto", steps=[1, 2, 5, 10], integer=True))


def unit_of(column: str, largest: float) -> tuple[str, int]:
    """Return the unit in which a column is shown, and its size in the unit of the table."""
    if not column.endswith("_us"):
        return "", 1
    units = ((" (s)", 1_000_000), (" (ms)", 1_000))
    return next(((unit, size) for unit, size in units if largest >= size), (" (µs)", 1))


def places_of(values: pd.Series) -> tuple[pd.Series, list[str]]:
    """Return where values stand on an axis, and their names if they are no numbers."""
    if pd.api.types.is_numeric_dtype(values) and not pd.api.types.is_bool_dtype(values):
        return values, []
    places, names = pd.factorize(values)
    return pd.Series(places, index=values.index), list(map(str, names))


plot = plot_metric  # as released; in `paxos_des.sweep`, a module has that name
