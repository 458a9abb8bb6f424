"""`plot_metric`: one panel whose column, lines and axes the caller chooses."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import matplotlib as mpl
import pandas as pd
from matplotlib.axes import Axes

from paxos_des.errors import InputError
from paxos_des.sweep.figures.canvas import (
    MOVABLE,
    STYLE,
    as_typed,
    column_title,
    legend_above,
    pyplot_axes,
)
from paxos_des.sweep.figures.downtime import DowntimePanel
from paxos_des.sweep.figures.panel import (
    Horizontal,
    Panel,
    changing,
    connected,
    line_looks,
    line_name,
    places_of,
    set_ticks,
    with_cluster_names,
)
from paxos_des.sweep.intervals import (
    check_columns,
    column_and_statistic,
    is_downtime,
    warn_of_unanswered,
)
from paxos_des.sweep.provenance import (
    point_keys,
    varied_columns,
)

Theory = Callable[[Mapping[str, Any]], float]
"""Returns the expected value for the varied columns of a point."""


def plot_metric(  # noqa: PLR0913
    table: pd.DataFrame,
    axes: Axes | str | None = None,
    *,
    x: str | None = None,
    y: str = "availability",
    by: str | Sequence[str] | None = None,
    statistic: str = "mean",
    theory: Theory | None = None,
    steps: bool = False,
    ax: Axes | None = None,
    hue: str | None = None,
) -> Axes:
    """Draw a statistic of a column against a varied column, and return the axes.

    Parameters
    ----------
    table
        The result of `sweep`.
    axes
        Where to draw; defaults to a new pyplot figure.

        A string here is interpreted as `y`.
    x
        The key on the x-axis; by default, the last varied key.
    by
        The keys whose values get separate lines; by default, the other varied keys. Passing both
        `axes` and `x` without `by` pools all runs into one line.
    y, statistic
        The measured column and its statistic, as for `summarize`. A single line of `downtime_us`
        is split by source.
    theory
        A function returning the expected value, which is drawn as a line. It receives a dict that
        includes the point's `x` and `by` values.
    steps
        Whether the quantity changes in steps, between two values of x.
    ax, hue
        seaborn-style aliases for `axes` and `by`.

    Raises
    ------
    InputError
        If there is no such column, or nothing was measured.
    """
    if isinstance(axes, str):
        y = axes
        axes = None
    x, keys = _axis_and_lines(table, x, hue or by or (() if axes and x else by))
    y, statistic = column_and_statistic(table, y, statistic)
    is_yearly = statistic == "mean" and is_downtime(table, y)
    panel = (
        DowntimePanel(table, [*keys, x]) if is_yearly else Panel(table, y, statistic, [*keys, x])
    )
    found = panel.points
    if panel.is_empty:
        message = f"figure: no run has a value of {y}"
        raise InputError(message)
    if statistic == "mean":
        warn_of_unanswered(table, y, is_figure=True)
    named = with_cluster_names(found, table)
    own = None if axes or ax else Horizontal(named[x])  # given axes keep their scales
    places, names = (own.places, own.names) if own else places_of(named[x])
    lines = list(iter(named.groupby(keys, sort=False, dropna=False))) if keys else [((), named)]
    axes = axes or ax or pyplot_axes()
    looks, drawn = line_looks([values for values, _ in lines]), []
    for (values, line), look in zip(lines, looks, strict=True):
        style = connected(look, steps=steps) | {"label": as_typed(line_name(keys, values)) or None}
        if theory or names:
            style["linestyle"] = "none"
        drawn.append((places[line.index].sort_values(), style))
    with mpl.rc_context(STYLE):
        panel.draw(axes, drawn, may_shift=theory is None)
        if theory is not None:
            for (its, _), look in zip(drawn, looks, strict=True):
                expected = [
                    theory(row) / panel.factor for row in found.loc[its.index].to_dict("records")
                ]
                del look["marker"]
                axes.plot(its, expected, **look)
        panel.label(axes)
        if axes.get_legend_handles_labels()[0]:
            axes.legend().set_gid(MOVABLE)
        if own:
            own.label(axes, is_lowest=True)
            panel.set_scale(axes)
            legend_above(axes)
        else:
            set_ticks(axes, places, names)
            axes.set_xlabel(as_typed(column_title(x)))
    return axes


def _axis_and_lines(
    table: pd.DataFrame, x: str | None, by: str | Sequence[str] | None
) -> tuple[str, list[str]]:
    keys = [by] if isinstance(by, str) else list(by or ())
    check_columns(table, *filter(None, (x, *keys)))
    further = varied_columns(table) if x is None or by is None else []
    if x is None:
        varied = further if keys else point_keys(table, "x= and by=")
        x = changing(table, [key for key in varied if key not in keys] or keys)[-1]
    for key in further:
        if table.groupby(list({*keys, x}), dropna=False)[key].nunique(dropna=False).max() > 1:
            keys.append(key)
    return x, [key for key in keys if key != x]
