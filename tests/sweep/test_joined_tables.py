"""A table may join sweeps that vary different keys. A missing value then counts like any other."""

import pandas as pd
import pytest
from matplotlib.figure import Figure

from paxos_des.sweep import compare, summarize
from paxos_des.sweep.figures.metric import plot_metric


def runs(more, **cells):
    rows = [
        {**cells, "acceptors": size, "seed": seed, "cost": float(more * size + seed)}
        for size in (3, 5)
        for seed in range(3)
    ]
    return pd.DataFrame(rows)


@pytest.fixture(params=["adversarial", 2])
def joined(request):
    return pd.concat([runs(1, pump=request.param), runs(2)], ignore_index=True)


def test_summarize_counts_every_run(joined):
    assert list(summarize(joined, "cost", by="pump")["runs"]) == [6, 6]


def test_compare_pools_every_run(joined):
    assert list(compare(joined, "cost", by="acceptors", base=3, pool=True)["estimate"]) == [3]


def test_compare_has_a_row_for_each_combination(joined):
    assert list(compare(joined, "cost", by="acceptors", base=3, pool=False)["estimate"]) == [2, 4]


def test_compare_has_a_row_for_the_missing_value(joined):
    found = compare(joined, "cost", by="pump", base=joined["pump"][0], pool=True)

    assert (list(found["estimate"]), list(found["pump"].isna())) == ([4], [True])


@pytest.mark.parametrize(("x", "by"), [("acceptors", "pump"), ("pump", "acceptors")])
def test_a_figure_shows_every_point(joined, x, by):
    axes = plot_metric(joined.assign(verdict="ok"), x=x, y="cost", by=by, axes=Figure().subplots())

    points = {y for line in axes.lines for x, y in line.get_xydata() if pd.notna(x)}
    assert points >= {4, 6, 7, 11}
