"""The figure of a whole sweep. It chooses its panels, lines and scales from the table.

With `--plot` and `plot_service`, the last varied key is the x-axis, and each combination of the
others is a line. However, if any key has more than seven values, the key with the most becomes the
x-axis. Axes that span a wide range are logarithmic. The lines of the downtime per year are its
sources, so each combination of the other keys gets its own panels.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import ceil, sqrt
from pathlib import PurePath
from textwrap import fill
from typing import Any

import matplotlib as mpl
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from paxos_des.scenario.key_roles import Role
from paxos_des.scenario.keys import keys_with
from paxos_des.scenario.own_protocol import short_name
from paxos_des.scenario.parse import duration_us
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.cautions import OVERLOADED_MIN, has_clients_share, spares_primary
from paxos_des.sweep.client_downtime import (
    NO_CLIENT,
)
from paxos_des.sweep.decisions import (
    DECIDED,
    FIRST_DECISION,
)
from paxos_des.sweep.figures.canvas import (
    COLOURS,
    MOVABLE,
    STYLE,
    SweepFigure,
    as_typed,
    column_title,
)
from paxos_des.sweep.figures.downtime import DowntimePanel
from paxos_des.sweep.figures.panel import (
    LETTER_IN,
    Horizontal,
    Panel,
    changing,
    connected,
    folded,
    line_looks,
    line_name,
    with_cluster_names,
)
from paxos_des.sweep.intervals import check_columns
from paxos_des.sweep.long_run.columns import OUTAGES
from paxos_des.sweep.long_run.point_estimate import has_long_run
from paxos_des.sweep.measured_time import measured_time
from paxos_des.sweep.outages import NO_ANSWER
from paxos_des.sweep.overload import QUEUE_GROWS
from paxos_des.sweep.provenance import (
    FAILED,
    cluster_sizes,
    has_values,
    is_closed_loop,
    is_measured,
    measured_numbers,
    point_keys,
    protocol_names,
    provenance_of,
    scenarios_of,
)

PANEL_IN, LINE_IN = 1.8, 0.17
"""The height of a panel and of a line of text."""
SLIDE_IN = 4.5
"""The least height of a wide figure."""
FACETS_MAX, FACETS_ACROSS, LEGEND_MAX = 12, 4, 16
LOAD = frozenset(keys_with(Role.VOLUME | Role.PACE)) - {"requests"}
"""Keys that change how many requests there are in a second."""
SETTINGS_MAX, SETTING_LETTERS_MAX = 8, 24
BESIDE_LETTERS = 34
SOURCES_ACROSS = 3
_DECISION_TITLES = {DECIDED: "runs that decide", FIRST_DECISION: "mean time to the\nfirst decision"}
_MARKS = {"↕": "too few runs or answers for a bound", "△": "a lower bound"}


def plot_service(
    table: pd.DataFrame, varied: Sequence[str] | None = None, *, details: bool = False
) -> Figure:
    """Return a figure of what clients see: availability, and the 99th percentile of the latency.
    If failures are rare, the downtime per year and its sources replace both.

    Extra panels show violations, custom metrics and, for a protocol without clients, decisions.
    Empty panels are omitted.

    Parameters
    ----------
    varied
        By default, the varied keys. The last one is the horizontal axis, and the others name the
        lines.
    details
        Whether to draw the wide `--plot` figure, with a title and extra panels. Otherwise, the
        figure fits one column of a paper.
    """
    varied = [varied] if isinstance(varied, str) else varied
    check_columns(table, *(varied or ()))
    varied = point_keys(table, "varied=") if varied is None else varied
    if not varied and (origin := provenance_of(table)):  # an axis needs a value
        table, varied = table.assign(scenario=origin["scenario"]["name"]), ["scenario"]
    x, line_keys, facet_keys = _roles(table, varied)
    panels = _panels(table, varied, details=details)
    points = with_cluster_names(panels[0].points, table)
    lines, facets = _groups(points, line_keys), _groups(points, facet_keys)
    horizontal = Horizontal(points[x])
    shown = list(facets)[:FACETS_MAX]
    cells = _cells(len(panels), len(shown), is_wide=details)
    rows, columns = (1 + max(one) for one in zip(*cells.values(), strict=True))
    with mpl.rc_context(STYLE):
        labelled = 1 if details else rows // len(panels)
        height_in = rows * PANEL_IN + labelled * horizontal.height_in
        figure = SweepFigure(figsize=(0.6 + columns * horizontal.width_in, height_in))
        grid = figure.add_gridspec(rows, columns)
        for place, panel in enumerate(panels):
            alike: list[Axes] = []
            for number, facet in enumerate(shown):
                row, column = cells[place, number]
                axes = figure.add_subplot(grid[row, column], sharey=alike[0] if alike else None)
                alike.append(axes)
                in_facet = {values: line & facets[facet] for values, line in lines.items()}
                _draw(axes, panel, horizontal, in_facet)
                is_last = panel is panels[-1] or (row + 1, column) not in cells.values()
                horizontal.label(axes, is_lowest=is_last)
                title = _title(panel, table) or fill(axes.get_ylabel(), 28)
                axes.set_ylabel("" if column and number else title)
                if place == 0 and facet:
                    _name_facet(axes, facet_keys, facet)
            panel.set_scale(alike[0])
            if isinstance(panel, DowntimePanel):
                _name_sources(figure, alike[-1], is_wide=details)
        figure.align_ylabels()
        if details:
            height_in = max(height_in + 0.6, SLIDE_IN)
            figure.set_size_inches(max(figure.get_figwidth(), height_in * 16 / 9), height_in)
            _add_title(figure, table, [x, *line_keys, *facet_keys])
        if line_keys:
            _add_legend(figure, line_keys, list(lines), is_beside=details)
        _add_caption(figure, table, varied, len(facets) - len(shown))
    return figure


def _cells(panels: int, facets: int, *, is_wide: bool) -> dict[tuple[int, int], tuple[int, int]]:
    """Return the row and the column of each panel of each facet."""
    if is_wide and facets == 1:
        across = ceil(panels / round(sqrt(panels / 1.5)))
        return {(panel, 0): divmod(panel, across) for panel in range(panels)}
    across = facets if is_wide else ceil(facets / ceil(facets / FACETS_ACROSS))
    return {
        (panel, facet): (facet // across * panels + panel, facet % across)
        for panel in range(panels)
        for facet in range(facets)
    }


def _roles(table: pd.DataFrame, varied: Sequence[str]) -> tuple[str, list[str], list[str]]:
    """Return the column of the horizontal axis, those of the lines, and those of the facets."""
    names = changing(table, varied)
    sizes = {name: table[name].nunique(dropna=False) for name in varied}
    if max(sizes.values()) > len(COLOURS):  # an axis has more room than a legend
        names.sort(key=sizes.__getitem__)
    *others, x = names
    if has_long_run(table):
        return x, [], others
    if not others or len(table[others].drop_duplicates()) <= len(COLOURS):
        return x, others, []
    return x, others[-1:], others[:-1]


def _groups(points: pd.DataFrame, keys: list[str]) -> dict[tuple[Any, ...], pd.Series]:
    """Return, for each combination of values in some columns, which points have it."""
    values = dict.fromkeys(zip(*(points[key] for key in keys), strict=True)) if keys else [()]
    return {one: (points[keys] == list(one)).all(axis=1) for one in values}


def _panels(table: pd.DataFrame, varied: Sequence[str], *, details: bool) -> list[Panel]:
    origin = provenance_of(table)
    table = table.assign(violated=table.get("verdict") == "violated")

    def measured(*wanted: str, statistic: str = "mean") -> list[Panel]:
        found = (
            Panel(table, one, statistic, varied, can_be_logarithmic=True)
            for one in wanted
            if one in table and one not in varied
        )
        return [one for one in found if not one.is_empty]

    panels, is_yearly = measured("availability"), False
    if has_long_run(table):
        downtime = DowntimePanel(table, varied)
        is_yearly = downtime.points["estimate"].notna().all()
        panels = [downtime] if is_yearly else [downtime, *panels]
        details = False  # they are about the runs without a failure
    if details:
        if has_clients_share(table):
            panels += measured("late_by_timeout")
        lacks_clients = measured_numbers(table, NO_CLIENT).any()
        if lacks_clients or any(one["random_failures"] for one in scenarios_of(origin)):
            panels += measured("quorum_up")
        if any(map(is_closed_loop, scenarios_of(origin))) or LOAD & _changed_keys(origin):
            panels += measured("throughput")
        panels += measured("utilisation")
        panels += measured("latency_us", statistic="p50")
    if not is_yearly:  # over a year, other nodes lead than in the short runs
        panels += measured("latency_us", statistic="p99")
    metrics = origin.get("metrics", ())
    if details and NO_ANSWER not in metrics:
        panels += measured(NO_ANSWER, statistic="max")
    panels += measured(*metrics)
    if not panels:  # no client hears an answer
        panels = measured("chosen", "leader_changes", "leaderless_us")
    decisions = measured(*(name for name in _DECISION_TITLES if is_measured(table, name)))
    panels = panels + decisions if has_values(table, "availability") else decisions + panels
    return measured("violated") + panels if table["violated"].any() or not panels else panels


def _changed_keys(origin: Mapping[str, Any]) -> set[str]:
    return {key for point in origin.get("points", ()) for key in point["changes"]}


def _draw(
    axes: Axes, panel: Panel, horizontal: Horizontal, lines: Mapping[tuple[Any, ...], pd.Series]
) -> None:
    is_all_or_none = panel.is_share and panel.shown.dropna().isin((0, 1)).all()
    looks, drawn = line_looks(list(lines)), []
    for number, is_in_line in enumerate(lines.values()):
        places = horizontal.places[is_in_line].sort_values()
        look = connected(looks[number], steps=is_all_or_none and horizontal.is_count)
        if horizontal.names:  # side by side, so that no interval hides another
            places = places + 0.6 * ((number + 0.5) / len(lines) - 0.5)
            look |= {"linestyle": "none", "markersize": 4}
        drawn.append((places, look))
    panel.draw(axes, drawn)
    panel.label(axes)


def _title(panel: Panel, table: pd.DataFrame) -> str | None:
    if panel.column == "availability" and "deadline_us" in table:
        return f"requests answered\nin {format_duration(int(table['deadline_us'].max()))}"
    if (panel.column, panel.statistic) == (NO_ANSWER, "max"):
        return f"longest time without\nan answer{panel.unit}"
    if panel.column in _DECISION_TITLES and is_measured(table, panel.column):
        return _DECISION_TITLES[panel.column] + panel.unit
    return {
        "late_by_timeout": "requests in time only\nwith a short timeout",
        "quorum_up": "time with a quorum",
        "violated": "runs that violate a check",
        "throughput": "answers per second",
        "utilisation": "utilisation of the\nbusiest processor",
        "chosen": "chosen commands",
    }.get(panel.column)


def _name_facet(axes: Axes, keys: Sequence[str], values: Sequence[object]) -> None:
    name = as_typed(folded(line_name(keys, values), 36))
    offset = 0, 24 if axes.get_title("left") or axes.get_title("right") else 6
    axes.annotate(
        name, (0.5, 1), offset, "axes fraction", "offset points", ha="center", weight="bold"
    )


def _add_legend(
    figure: Figure, keys: Sequence[str], lines: Sequence[tuple[Any, ...]], *, is_beside: bool
) -> None:
    """Name the lines above or beside all panels; of very many, some that are evenly spaced."""
    numbers = np.unique(np.linspace(0, len(lines) - 1, LEGEND_MAX).round().astype(int))
    room = BESIDE_LETTERS if is_beside else int(figure.get_figwidth() / LETTER_IN)
    labels = [folded(", ".join(map(str, lines[one])), room - 10) for one in numbers]
    handle_length = 4 if len(keys) > 1 else 2  # in font sizes; a line style needs more room
    across = 1 if is_beside else max(room // (max(map(len, labels)) + 3 + 2 * handle_length), 1)
    rows = ceil(len(labels) / across)
    looks: list[dict[str, Any]] = [{"linestyle": "none"} | look for look in line_looks(lines)]
    figure.legend(
        [Line2D([], [], **looks[number]) for number in numbers],
        [f" {as_typed(one)}" for one in labels],  # Matplotlib hides what starts with "_"
        title=as_typed(folded(", ".join(map(column_title, keys)), room)),
        loc="outside center right" if is_beside else "outside upper center",
        ncols=ceil(len(labels) / rows), handletextpad=0, columnspacing=1,
        handlelength=handle_length,
    )  # fmt: skip
    if not is_beside:
        figure.set_figheight(
            figure.get_figheight() + LINE_IN * (rows + 1 + "".join(labels).count("\n"))
        )


def _name_sources(figure: Figure, axes: Axes, *, is_wide: bool) -> None:
    """Name the sources of downtime in their panel, or above it if a column has no room for that."""
    if is_wide:
        axes.legend().set_gid(MOVABLE)
        return
    handles, labels = axes.get_legend_handles_labels()
    figure.legend(handles, labels, loc="outside upper center", ncols=SOURCES_ACROSS)
    figure.set_figheight(figure.get_figheight() + LINE_IN * ceil(len(labels) / SOURCES_ACROSS))


def _add_title(figure: Figure, table: pd.DataFrame, keys: Sequence[str]) -> None:
    """Say what was varied, and when nodes failed."""
    *others, last = map(column_title, keys)
    is_clientless = has_values(table, DECIDED) and not has_values(table, "availability")
    subject = "Decisions" if is_clientless else "What clients see"
    by = " and ".join(filter(None, (", ".join(others), last)))
    said = "; ".join((f"{subject}, by {by}", *_when_failed(provenance_of(table))))
    if has_long_run(table):
        said = f"Downtime per year, by {by}"
    room = int(figure.get_figwidth() / LETTER_IN / 1.5)
    figure.suptitle(as_typed(folded(said, room)), size=11, weight="bold")


def _when_failed(origin: Mapping[str, Any]) -> Iterator[str]:
    scenarios = scenarios_of(origin)
    failed_us, faults_us = set[int](), set[int]()
    for keys in scenarios:
        jitter_us = duration_us(keys.get("fault_jitter", "0us"), "title")
        if any(map(keys.get, (*FAILED, "failure_probability"))):
            at_us = duration_us(keys.get("failed_at", "0us"), "title")
            failed_us |= {at_us, at_us + jitter_us if at_us else 0}
        if times := [fault["at"] for fault in keys["faults"] if fault.get("at")]:
            at_us = min(duration_us(time, "title") for time in times)
            faults_us |= {at_us, at_us + jitter_us if at_us else 0}
    for what, starts_us in (("nodes fail", failed_us), ("faults begin", faults_us)):
        if times_us := sorted(starts_us):
            first, last = map(format_duration, (times_us[0], times_us[-1]))
            when = f"at {first}" if first == last else f"at {first} to {last}"
            yield f"{what} {when if times_us[-1] else 'at the start'}"
    if any(one["random_failures"] or one["nemesis"] != "none" for one in scenarios):
        yield "faults come at random times"


def _scope_of_intervals(table: pd.DataFrame) -> str:
    if not has_long_run(table):
        return "unless all runs agree"
    if not has_values(table, OUTAGES):  # version 0.17 listed none
        return "without stalls that no run met"
    return "including untried outages"


def _add_caption(figure: Figure, table: pd.DataFrame, varied: Sequence[str], hidden: int) -> None:
    said = []
    if (origin := provenance_of(table)) and "seed" in table:
        scenario, seeds = origin["scenario"], table["seed"]
        facts = [f"Scenario {scenario['name']}"]
        if len(protocols := {one["protocol"] for one in scenarios_of(origin)}) == 1:
            facts.append(PurePath(short_name(*protocols)).name)
        facts += _changes_of_preset(origin, varied)
        fixed = (name for name in varied if len(set(table[name])) == 1 and name != "protocol")
        facts += [line_name([name], [table[name].iloc[0]]) for name in fixed]
        facts += [f"seeds {seeds.min()} to {seeds.max()}", f"paxos_des {origin['version']}"]
        said.append(", ".join(facts) + ".")
        sizes = cluster_sizes(table, ["protocol"])
        names = protocol_names(one for (one,) in sizes)
        said += [f"{names[one]} has {size}." for (one,), size in sizes.items()]
    if spares_primary(table):
        said.append("The primary never failed.")
    if has_long_run(table):
        said.append("The time per year in which requests are late, if failures are independent.")
    elif measured := measured_time(table):
        said.append(measured)
    if table.duplicated(list(varied)).any():
        said.append(f"Bars: 95% confidence, {_scope_of_intervals(table)}.")
    else:
        said.append("One run for each point, so there are no intervals.")
    if has_long_run(table):
        said.append("The sources of downtime are not stacked, and negligible ones are omitted.")
    marks = "".join(one.get_title("left") + one.get_title("right") for one in figure.axes)
    said += [f"{mark}: {meaning}." for mark, meaning in _MARKS.items() if mark in marks]
    said += _remarks_on_load(table, varied)
    if "violated" in set(table.get("verdict", ())):
        said.append("Violated runs are not measured.")
    if hidden:
        said.append(f"{hidden:,} more groups of panels are only in the table.")
    text = fill(" ".join(said), int(figure.get_figwidth() / LETTER_IN * 1.25))
    figure.supxlabel(as_typed(text), size=6, color="0.3")
    figure.set_figheight(figure.get_figheight() + LINE_IN * text.count("\n"))


def _remarks_on_load(table: pd.DataFrame, varied: Sequence[str]) -> Iterator[str]:
    if measured_numbers(table, NO_CLIENT).any():
        yield "Where no client was up for a time, latencies omit that time."
    growing = measured_numbers(table, QUEUE_GROWS).groupby(
        [table[key] for key in varied], dropna=False
    )
    if (growing.mean() >= OVERLOADED_MIN).any():
        yield "At some points the queue grows, so their results depend on the length of the run."


def _changes_of_preset(origin: Mapping[str, Any], varied: Sequence[str]) -> list[str]:
    """Return how all runs differ from the shipped scenario whose name they have."""
    scenario = origin["scenario"]
    if scenario["name"] not in Scenario.names():
        return []
    told = {"protocol", *varied, *_changed_keys(origin)}
    found = []
    for key, shipped in Scenario.named(scenario["name"]).to_full_dict().items():
        value, title = scenario.get(key, shipped), column_title(key)
        if key not in told and value != shipped:
            is_short = not isinstance(value, list | dict) and len(str(value)) <= SETTING_LETTERS_MAX
            found.append(f"{title} = {value}" if is_short else f"custom {title}")
    if len(found) > SETTINGS_MAX:
        found[SETTINGS_MAX - 1 :] = [f"{len(found) - SETTINGS_MAX + 1} more changes"]
    return found
