"""A downtime per year is drawn by source, and compared with its whole interval."""

from functools import cache

import numpy as np
import pandas as pd
import pytest

from paxos_des.sweep import compare, new_figure, plot_metric, plot_service, summarize, sweep

YEARLY = {
    "node": "acceptor-*",
    "time_to_failure": "exponential 8760h",
    "time_to_repair": "exponential 48h",
}


@cache
def swept():
    keys = {"acceptors": 1, "leaders": 1, "arrivals": "poisson", "arrival_rate": 5}
    return sweep({}, random_failures=[YEARLY], replications=2, diagnose=False, **keys)


def point(size, **seconds):
    """Return the rows of a real sweep, with other times per year in place of its own."""
    rows = swept().copy()
    sources = ("no_quorum", "failovers", "recoveries", "stalled", "background")
    for name in sources:
        rows[f"{name}_us"] = seconds.get(name, 0) * np.array([0.99e6, 1.01e6])
    total = sum(rows[f"{name}_us"] for name in sources)
    rows = rows.assign(downtime_us=total, downtime_least_us=total, unseen_brief_us=1e6)
    rows.insert(0, "size", size)
    rows.attrs = {}
    return rows


def joined(*points):
    return pd.concat(points, ignore_index=True)


def drawn(table, **options):
    return plot_metric(table, new_figure()[1], y="downtime_us", **options)


def lines_of(axes):
    handles, labels = axes.get_legend_handles_labels()
    return {label: list(line.get_ydata()) for line, label in zip(handles, labels, strict=True)}


def marks_of(axes):
    return [(text.get_text(), text.xy[0]) for text in axes.texts]


def test_a_sweep_without_a_varied_key_has_a_figure():
    axes = plot_service(swept(), details=True).axes[0]

    (downtime_us,) = summarize(swept())["downtime_us"]
    assert lines_of(axes)["total"] == [pytest.approx(downtime_us / 1e6)]


def test_the_caption_mentions_untried_outages_only_if_the_table_has_them():
    def caption(table):
        return " ".join(plot_service(table, details=True).get_supxlabel().split())

    assert "untried" in caption(swept())
    assert "untried" not in caption(swept().drop(columns="costliest_outages"))


def test_each_source_stands_at_its_own_time():
    table = joined(point(3, no_quorum=3_000, recoveries=0.1), point(5, no_quorum=50, failovers=4))

    axes = plot_service(table).axes[0]

    assert lines_of(axes) == {
        "total": pytest.approx([3_000.1, 54]),
        "no quorum": pytest.approx([3_000, 50]),
        "failovers": pytest.approx([np.nan, 4], nan_ok=True),
    }
    assert marks_of(axes) == [("▽", 3)]
    bottom, top = axes.get_ylim()
    ticks = [
        one.get_text() for one in axes.get_yticklabels() if bottom < one.get_position()[1] < top
    ]
    assert (axes.get_yscale(), ticks) == ("log", ["1 s", "10 s", "1 min", "10 min", "1 h"])


def test_the_bars_are_the_intervals_of_the_summary():
    table = joined(point(3, no_quorum=3_000), point(5))

    axes = drawn(table)

    bars = [segment[:, 1] for segment in axes.collections[0].get_segments()]
    np.testing.assert_allclose(bars, summarize(table, "downtime_us")[["low", "high"]] / 1e6)
    assert ("▽", 5) in marks_of(axes)


def test_an_open_end_and_a_point_without_a_number_are_marked():
    unknown = point(5, no_quorum=np.nan, failovers=4)
    table = joined(point(3, stalled=900).assign(downtime_doubt="it never served again"), unknown)

    axes = drawn(table)

    assert lines_of(axes).keys() == {"total"}  # the sources of an open interval are guesses
    assert marks_of(axes) == [("?", 5)]
    assert axes.get_title("left").startswith("↕")


def test_a_second_key_gets_panels_in_the_overview_and_lines_of_totals_otherwise():
    table = joined(*(point(size, no_quorum=90 * load) for load in (1, 2) for size in (3, 5)))
    table.insert(0, "load", np.repeat([1, 2], 4))

    first, second, *_ = plot_service(table).axes

    assert [lines_of(one)["no quorum"][0] for one in (first, second)] == pytest.approx([90, 180])
    assert first.get_ylim() == second.get_ylim()
    assert lines_of(drawn(table)).keys() == {"load = 1", "load = 2"}


def test_a_comparison_keeps_the_doubts_of_both_sides():
    table = joined(point(3, no_quorum=50), point(5, no_quorum=50))
    doubtful = joined(point(3, no_quorum=50), point(5, stalled=9).assign(downtime_doubt="stuck"))

    (equal,) = compare(table, "downtime_us", "size", 3).itertuples()
    (unsure,) = compare(doubtful, "downtime_us", "size", 3).itertuples()

    assert equal.low < equal.estimate == 0 < equal.high
    assert (np.isfinite(unsure.low), unsure.high) == (True, np.inf)
