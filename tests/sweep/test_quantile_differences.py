"""`compare` estimates the difference of any statistic that `summarize` takes."""

import numpy as np
import pandas as pd
import pytest
from numpy.random import default_rng
from sizes import sized

from paxos_des.errors import InputError
from paxos_des.sweep import compare, summarize

REQUESTS = 100


def independent(random, shape):
    runs = random.standard_normal((2, shape[0], 1))
    base, other = np.exp(random.standard_normal((2, *shape)) + 0.3 * runs)
    return base, 1.3 * other


def same_slow_runs(random, shape):
    base, other = np.exp(
        0.3 * random.standard_normal((2, *shape)) + random.standard_normal((shape[0], 1))
    )
    return base, 1.3 * other


def same_slow_requests(random, shape):
    base, _ = independent(random, shape)
    return base, 2 * base * np.exp(0.1 * random.standard_normal(shape))


def failovers(random, shape):
    base, _ = independent(random, shape)
    is_held_up = random.random(shape) < 0.06 * random.random((shape[0], 1))
    return base, base + 50 * is_held_up * random.random(shape)


def whole_numbers(random, shape):
    base, _ = independent(random, shape)
    return base.round(), (1.2 * base * np.exp(0.2 * random.standard_normal(shape))).round()


def table_of(*sides, **cells):
    rows = [(side, *run) for side, runs in enumerate(sides) for run in enumerate(runs)]
    table = pd.DataFrame(rows, columns=["side", "seed", "latency_us"])
    return pd.concat([pd.DataFrame(cells, index=table.index), table], axis=1)


def difference(table, statistic, **options):
    (row,) = compare(table, "latency_us", "side", 0, statistic, **options).to_dict("records")
    return row


@pytest.mark.sampled(every=7)
@pytest.mark.parametrize("runs", [5, 20, 100])
@pytest.mark.parametrize("percent", [50, 99])
@pytest.mark.parametrize(
    "draw", [independent, same_slow_runs, same_slow_requests, failovers, whole_numbers]
)
def test_the_interval_contains_the_true_difference(draw, percent, runs):
    sweeps, least = sized(ci=(10, 0.8), full=(200, 0.9))
    random = default_rng(0)
    base, other = np.percentile(draw(random, (100_000, 2)), percent, axis=(1, 2))

    tables = (table_of(*draw(random, (runs, REQUESTS))) for _ in range(sweeps))
    found = pd.DataFrame(difference(table, f"p{percent}") for table in tables)

    assert ((found["low"] <= other - base) & (other - base <= found["high"])).mean() >= least


def test_pairing_by_seed_shows_a_difference_that_the_sides_hide():
    base, _ = independent(default_rng(0), (50, REQUESTS))
    table = table_of(base, base + 0.05)
    sides = summarize(table, "latency_p50")

    paired = difference(table.sample(frac=1, random_state=0), "p50")
    unpaired = difference(table_of(base, base[::-1] + 0.05), "p50")

    assert sides["low"][1] < sides["high"][0]
    assert paired["estimate"] == unpaired["estimate"] == pytest.approx(0.05)
    assert unpaired["low"] < 0 < paired["low"] < 0.05 < paired["high"]


def test_only_seeds_with_values_on_both_sides_count():
    table = table_of([[1], [2], [90], None], [[4], [7], [], [80]])

    found = difference(table, "max")

    assert (found["estimate"], found["runs"]) == (5, 2)
    assert np.isnan([found["low"], found["high"]]).all(), "a maximum has no interval"
    assert difference(table_of([[1], None], [None, [2]]), "p50")["runs"] == 0


def test_an_end_that_depends_on_unanswered_requests_is_open():
    runs = [np.arange(REQUESTS)] * 20
    table = table_of(runs, runs).assign(deadline_us=50)
    table["unanswered"] = 20 * table["side"]

    with pytest.warns(UserWarning, match="lower bound"):
        found = [compare(table, "latency_us", "side", base, "p90") for base in (0, 1)]

    assert np.isinf(pd.concat(found)[["low", "high"]]).to_numpy().tolist() == [[0, 1], [1, 0]]
    assert np.isfinite(difference(table, "p50")["high"])


def test_other_keys_get_a_row_each_or_are_averaged():
    base, _ = independent(default_rng(0), (20, REQUESTS))
    table = pd.concat([table_of(base, base + gap, load=gap) for gap in (1, 3)])

    each = compare(table, "latency_p50", "side", 0, pool=False)
    pooled = difference(table, "p50", pool=True)

    assert list(each["estimate"]) == pytest.approx([1, 3])
    assert (pooled["estimate"], pooled["runs"]) == (pytest.approx(2), 20)
    assert pooled["low"] < 2 < pooled["high"]


@pytest.mark.parametrize(("column", "statistic"), [("latency_p99", "p50"), ("latency_us", "p100")])
def test_a_statistic_that_summarize_rejects_is_rejected(column, statistic):
    with pytest.raises(InputError):
        compare(table_of([[1]], [[2]]), column, "side", 0, statistic)
