"""Confidence intervals contain the truth as often as they say."""

from collections.abc import Callable, Sequence
from math import exp, hypot, log

import numpy as np
import pandas as pd
import pytest
from numpy.random import Generator, default_rng
from scipy.stats import binom, norm, sem, t
from sizes import sized

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.sweep import sweep
from paxos_des.sweep.intervals import _widened_t, compare, summarize, warn_of_unanswered
from paxos_des.sweep.plan import Point, Settings
from paxos_des.sweep.provenance import ATTRIBUTE, provenance_text

RUNS = 50
REQUESTS = 100


def requests_in_time(mean: float, spread: float = 0) -> Callable[[Generator, int], list[float]]:
    """Return availabilities: those of the runs differ from each other with this variance."""

    def draw(random: Generator, runs: int) -> list[float]:
        alike = mean * (1 - mean) / spread**2 - 1 if spread else 0
        shares = random.beta(mean * alike, (1 - mean) * alike, runs) if spread else mean
        return list(random.binomial(REQUESTS, shares, runs) / REQUESTS)

    return draw


def latencies(random: Generator, runs: int) -> list[np.ndarray]:
    """Return log-normal latencies; some runs are slower than others."""
    sizes = (runs, REQUESTS)
    return list(np.exp(random.standard_normal(sizes) + 0.3 * random.standard_normal((runs, 1))))


def skewed(random: Generator, runs: int) -> list[float]:
    return list(random.exponential(1, runs))


DEVIATION = hypot(1, 0.3)
CASES = [
    (requests_in_time(0.99), "mean", 0.99),
    (requests_in_time(0.01), "mean", 0.01),
    (requests_in_time(0.95, 0.05), "mean", 0.95),
    (requests_in_time(0.05, 0.05), "mean", 0.05),
    (latencies, "mean", exp(DEVIATION**2 / 2)),
    (skewed, "mean", 1),
    (latencies, "p50", 1),
    (latencies, "p90", exp(DEVIATION * norm.ppf(0.9))),
    (latencies, "p99", exp(DEVIATION * norm.ppf(0.99))),
    (skewed, "p50", log(2)),
]


@pytest.mark.parametrize(("draw", "statistic", "truth"), CASES)
def test_an_interval_contains_the_truth_95_times_in_100(
    draw: Callable[[Generator, int], list[object]],
    statistic: str,
    truth: float,
) -> None:
    sweeps, low, high = sized(ci=(100, 0.89, 1), full=(1_000, 0.93, 0.97))
    random = default_rng(20_261_223)
    numbers = np.repeat(range(sweeps), RUNS)
    table = pd.DataFrame({"sweep": numbers, "value": draw(random, len(numbers))})

    found = summarize(table, "value", by="sweep", statistic=statistic)

    covered = ((found["low"] <= truth) & (truth <= found["high"])).mean()
    assert low <= covered <= high


def one(values: Sequence[object], statistic: str = "mean") -> tuple[float, float, float, int]:
    """Return an estimate, its interval, and the number of runs."""
    (row,) = summarize(
        pd.DataFrame({"value": values, "point": 0}), "value", "point", statistic
    ).to_numpy()
    return tuple(row[1:])


@pytest.mark.parametrize("runs", [3, 5, 10])
@pytest.mark.parametrize(
    ("shape", "truth", "least"),
    [("normal", 0, 0.95), ("uniform", 0.5, 0.95), ("exponential", 1, 0.91)],
)
def test_the_mean_of_few_runs_is_covered(runs, shape, truth, least):
    samples = getattr(default_rng(0), shape)(size=(2_000, runs))

    low, high = np.transpose([_widened_t(sample) for sample in samples])

    assert least <= ((low <= truth) & (truth <= high)).mean() <= 0.99
    means, half = samples.mean(axis=1), t.ppf(0.975, runs - 1) * sem(samples, axis=1)
    np.testing.assert_allclose(np.minimum(means - low, high - means), half)


def test_one_low_run_of_ten_does_not_move_the_interval_below_all_runs():
    assert 142 < one([148, 150, 150, 155, 150, 153, 151, 142, 151, 149])[1] < 148


def test_intervals_respect_bounds() -> None:
    values = [0.2, 0.9, 1.0, 1.0, 1.0]
    (share,) = summarize(pd.DataFrame({"utilisation": values}), "utilisation", []).itertuples()
    assert 0 <= share.low < share.high <= 1
    assert one(values)[2] > 1, "a custom metric need not be a share"
    _, low, high, _ = one([0, 0, 0, 0, 40])
    assert low == 0
    assert high > 40 / 5


def test_many_runs_without_an_exception_leave_a_small_doubt() -> None:
    assert one([1.0] * 50) == pytest.approx((1, 0.93, 1, 50), abs=0.002)
    assert one([False] * 50) == pytest.approx((0, 0, 0.07, 50), abs=0.002)


def test_one_run_has_no_interval() -> None:
    assert one([np.array([1.0, 2.0, 3.0])]) == pytest.approx((2, np.nan, np.nan, 1), nan_ok=True)
    assert one([np.array([1.0, 2.0, 3.0])], "p50")[:1] == (2,)


def test_runs_without_a_value_do_not_count() -> None:
    empty = np.array([])

    assert one([None, 1.0, np.nan, 3.0])[::3] == (2, 2)
    assert one([empty, np.array([5.0]), None, np.array([7.0, 9.0])])[::3] == (7, 2)
    assert one([empty, None])[3] == 0


def test_a_quantile_is_that_of_all_requests() -> None:
    values = [np.arange(1, 51), np.arange(51, 101)]

    assert [one(values, name)[0] for name in ("p1", "p50", "p99", "p99.9")] == [1, 50, 99, 100]


def test_differences_are_compared_run_by_run() -> None:
    """The runs differ by hundreds, and the settings by one."""
    base = default_rng(1).normal(1_000, 100, 30)
    noise = default_rng(2).normal(1, 0.1, 30)
    table = pd.concat(
        [
            pd.DataFrame({"seed": range(30), "retries": "off", "latency_us": base}),
            pd.DataFrame({"seed": range(30), "retries": "on", "latency_us": base + noise}),
        ]
    )

    (row,) = compare(table, "latency_us", by="retries", base="off").to_dict("records")

    assert row["retries"] == "on"
    assert 0.9 < row["low"] < 1 < row["high"] < 1.1


def test_runs_without_a_value_are_not_compared() -> None:
    values = [
        None,
        np.array([]),
        np.array([2.0]),
        np.array([1.0]),
        np.array([2.0]),
        np.array([4.0]),
    ]
    table = pd.DataFrame({"seed": [0, 1, 2] * 2, "size": [3] * 3 + [5] * 3, "latency_us": values})

    assert compare(table, "latency_us", by="size", base=3).to_numpy()[0, [0, 1, 4]].tolist() == [
        5,
        2,
        1,
    ]
    with pytest.raises(InputError, match=r"size = 4 has a value of latency_us .*one of 3, 5"):
        compare(table, "latency_us", by="size", base=4)


def test_a_difference_of_equal_runs_is_as_uncertain_as_its_sides() -> None:
    table = pd.DataFrame({"seed": [0, 1] * 2, "size": [3, 3, 5, 5], "availability": [1.0] * 4})

    doubt = 1 - summarize(table, "availability", "size")["low"][0]
    (row,) = compare(table, "availability", "size", 3).to_numpy()
    assert row == pytest.approx([5, 0, -doubt, doubt, 2])


def table_of_shares(points):
    """Return a table with a point for each list of availabilities."""
    rows = [(at, *run) for at, shares in enumerate(points) for run in enumerate(shares)]
    return pd.DataFrame(rows, columns=["point", "seed", "availability"])


@pytest.mark.parametrize("runs", [2, 5, 30])
def test_a_worse_run_raises_no_end_of_an_interval(runs):
    random, points = default_rng(runs), [np.ones(runs)]
    for _ in range(40):
        points.append(points[-1].copy())
        points[-1][random.integers(runs)] *= random.choice([0.99, 0.9, 0.5, 0])
    table = table_of_shares(points)

    sides, differences = (
        summarize(table, "availability"),
        compare(table, "availability", "point", 0),
    )

    for found in (sides, differences):
        assert (np.diff(found[["low", "high"]], axis=0) <= 1e-12).all()
    widths = (sides["high"] - sides["low"]).to_numpy()
    assert (differences["high"] - differences["low"] >= np.maximum(widths[0], widths[1:])).all()


@pytest.mark.parametrize("runs", [2, 5, 50])
def test_the_interval_of_all_or_nothing_covers_any_probability(runs):
    table = table_of_shares(np.tri(runs + 1, runs, -1)).rename(columns={"availability": "own"})

    found = summarize(table, "own")

    for truth in np.linspace(0.01, 0.99, 50):
        is_covered = (found["low"] <= truth) & (truth <= found["high"])
        assert binom.pmf(found["point"], runs, truth)[is_covered].sum() >= 0.95


@pytest.mark.sampled(every=8)
@pytest.mark.parametrize("runs", [3, 10, 50])
@pytest.mark.parametrize("dead", [0, 0.02, 0.3])
def test_availability_is_covered_if_a_few_runs_are_dead(runs, dead):
    random = default_rng(runs)
    shares = random.binomial(REQUESTS, 0.9, (200, runs)) / REQUESTS
    table = table_of_shares([np.full(runs, 0.9), *(shares * (random.random(shares.shape) >= dead))])

    for found, truth in (
        (summarize(table, "availability")[1:], 0.9 * (1 - dead)),
        (compare(table, "availability", "point", 0), -0.9 * dead),
    ):
        assert ((found["low"] <= truth) & (truth <= found["high"])).mean() >= 0.95


def swept_shares(points, **keys):
    """Return `table_of_shares` as if a sweep with these keys had measured it."""
    scenario, table = Scenario(**keys), table_of_shares(points)
    planned = [Point({"point": at}, scenario) for at in range(len(points))]
    table.attrs[ATTRIBUTE] = provenance_text(scenario, planned, Settings(), (), None)
    return table


@pytest.mark.parametrize("runs", [5, 50])
@pytest.mark.parametrize(
    ("keys", "dead", "least"),
    [({"drop": 0.05}, 0, sized(ci=0.89, full=0.94)), ({"failure_probability": 0.1}, 0.02, 0.95)],
)
def test_the_availability_of_a_sweep_is_covered(runs, keys, dead, least):
    random = default_rng(runs)
    shares = random.binomial(REQUESTS, 0.9, (sized(ci=100, full=2_000), runs)) / REQUESTS
    shares *= random.random(shares.shape) >= dead
    table = swept_shares([np.full(runs, 0.9), *shares], **keys)

    for found, truth in (
        (summarize(table, "availability")[1:], 0.9 * (1 - dead)),
        (compare(table, "availability", "point", 0), -0.9 * dead),
    ):
        assert ((found["low"] <= truth) & (truth <= found["high"])).mean() >= least


@pytest.mark.parametrize(
    ("keys", "primary_failed", "is_clear"),
    [
        ({"drop": 0.03}, None, True),
        ({"failure_probability": 0.1}, None, False),
        ({"failed_leaders": 1}, 0, True),
        ({"failed_leaders": 1, "failed_at": "1s"}, 0, False),
        ({"faults": [{"at": "1s", "fail": "primary"}]}, 1, True),
    ],
)
def test_a_consistent_loss_is_significant_unless_outages_may_hide(keys, primary_failed, is_clear):
    table = swept_shares([[0.98, 0.99] * 5, [0.95, 0.94] * 5], **keys)
    table["primary_failed"] = primary_failed

    assert (compare(table, "availability", "point", 0)["high"][0] < 0) == is_clear
    assert (summarize(table, "availability")["low"][0] > 0.97) == is_clear


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(("runs", "lossy"), [(5, 0.3), (20, 0.1), (50, 0.04), (50, 0.2)])
def test_availability_is_covered_if_most_runs_are_perfect(runs, lossy):
    random, shape = default_rng(runs), (sized(ci=200, full=2_000), runs)
    losses = random.exponential(0.03, shape) * (random.random(shape) < lossy)
    table = swept_shares([np.ones(runs), *(1 - losses)], drop=0.001)

    for found, truth in (
        (summarize(table, "availability")[1:], 1 - 0.03 * lossy),
        (compare(table, "availability", "point", 0), -0.03 * lossy),
    ):
        assert ((found["low"] <= truth) & (truth <= found["high"])).mean() >= 0.9


@pytest.mark.parametrize(("runs", "worse"), [(5, 5), (50, 10), (50, 50)])
def test_a_clear_loss_against_a_perfect_baseline_is_significant(runs, worse):
    shares = [*np.linspace(0.97, 0.98, worse), *np.ones(runs - worse)]
    table = swept_shares([np.ones(runs), shares], drop=0.01)

    assert compare(table, "availability", "point", 0)["high"][0] < 0


def test_texts_have_no_mean() -> None:
    with pytest.raises(InputError, match="value: expected numbers, got 'ok'"):
        one(["ok"])


@pytest.mark.parametrize("statistic", ["median", "p0", "p100", "p"])
def test_an_unknown_statistic_is_refused(statistic: str) -> None:
    with pytest.raises(InputError, match="expected 'mean' or a quantile such as 'p99'"):
        one([1.0], statistic)


def test_a_mean_of_latencies_that_were_cut_off_has_a_warning() -> None:
    """A figure leaves out points without any answer in time, which it marks anyway."""
    table = pd.DataFrame(
        {
            "drop": [0, 0.1, 1],
            "availability": [1, 0.5, 0],
            "unanswered": [0, 1, 2],
            "latency_us": [np.array([1.0, 2.0]), np.array([1.0, 9.0]), np.array([9.0, 9.0])],
        }
    )

    with pytest.warns(UserWarning, match="mean latency is too short: 3 requests still waited"):
        summarize(table, "latency_us", by="drop")
    with pytest.warns(UserWarning, match="mean latency is too short: 1 requests still waited"):
        warn_of_unanswered(table, "latency_us", is_figure=True)
    summarize(table, "latency_us", by="drop", statistic="p50")


@pytest.mark.parametrize(("runs", "copies"), [(5, 1), (50, 1), (50, 100)])
@pytest.mark.parametrize("percent", [1, 90, 99])
def test_a_quantile_of_few_independent_values_is_covered(runs, copies, percent):
    values = list(default_rng(0).random((100 * runs, 1)).repeat(copies, axis=1))
    table = pd.DataFrame({"sweep": np.repeat(range(100), runs), "value": values})

    found = summarize(table, "value", "sweep", f"p{percent}")

    assert ((found["low"] <= percent / 100) & (percent / 100 <= found["high"])).mean() >= 0.92


def test_an_end_is_open_until_there_are_enough_values():
    """0.99 ** 368 is the first power below 2.5 %. Ranks 40 and 61 of 100 enclose the median."""
    assert [one(range(1, size + 1), "p99")[2] for size in (367, 368)] == [np.inf, 368]
    assert [one(range(1, size + 1), "p1")[1] for size in (367, 368)] == [-np.inf, 1]
    assert one(range(1, 101), "p50") == (50, 40, 61, 100)


def test_an_end_that_depends_on_unanswered_requests_is_open(recwarn):
    runs = [
        {"unanswered": count, "seed": seed, "deadline_us": 50, "latency_us": np.arange(100)}
        for count in (0, 20)
        for seed in range(20)
    ]
    table = pd.DataFrame(runs)

    for statistic, is_open in (("p50", False), ("p90", True), ("mean", True)):
        found = summarize(table, "latency_us", "unanswered", statistic)
        assert list(np.isinf(found["high"])) == [False, is_open], statistic
        assert len(recwarn) == (statistic == "p90"), statistic
        recwarn.clear()
    assert compare(table, "latency_us", "unanswered", 0)["high"][0] == np.inf
    assert compare(table, "latency_us", "unanswered", 20)["low"][0] == -np.inf


def test_intervals_at_none_and_all_mirror_each_other():
    for runs in range(2, 20):
        none, every = one([0.0] * runs), one([1.0] * runs)
        assert (none[1], every[2], none[2]) == (0, 1, pytest.approx(1 - every[1]))


def test_late_requests_count_as_answered_in_a_table_that_does_not_say():
    latencies = [np.array([1, 8]), np.array([1, 9])]
    table = pd.DataFrame({"latency_us": latencies, "deadline_us": 5, "availability": 0.5})

    assert summarize(table, "latency_us", "deadline_us")["high"][0] < 10


def test_only_combinations_that_both_sides_have_are_compared():
    with pytest.warns(UserWarning, match="left out 1"):
        table = sweep({"acceptors": [1, 3], "failed_acceptors": [0, 2]}, replications=2)

    for pool in (True, False):
        (row,) = compare(table, "availability", "acceptors", 1, pool=pool).to_dict("records")
        assert (row["estimate"], row["runs"]) == (0, 2)


def test_other_keys_are_not_averaged_silently():
    rows = [
        (size, failed, seed, size > 2 * failed)
        for size in (3, 5)
        for failed in (0, 2)
        for seed in range(3)
    ]
    table = pd.DataFrame(rows, columns=["size", "failed", "seed", "up"])

    with pytest.warns(UserWarning, match="averages over the values of failed;"):
        assert list(compare(table, "up", "size", 3)["estimate"]) == [0.5]
    each = compare(table, "up", "size", 3, pool=False)
    assert each[["failed", "size", "estimate"]].to_numpy().tolist() == [[0, 5, 0], [2, 5, 1]]
    assert list(compare(table[table["failed"] == 2], "up", "size", 3)["estimate"]) == [1]


@pytest.mark.parametrize(
    ("column", "statistic"), [("throughput", "mean"), ("latency_us", "p50"), ("passed", "mean")]
)
def test_runs_with_the_same_seed_count_as_one(column: str, statistic: str) -> None:
    random = default_rng(0)
    point = pd.DataFrame({"seed": range(20), "throughput": random.normal(10, 2, 20)})
    point["latency_us"] = [random.normal(mean, 1, 30) for mean in point["throughput"]]
    point["passed"] = (point["throughput"] > 10).astype(float)
    copies = pd.concat([point] * 4, ignore_index=True)

    alone, same_seeds, other_seeds = (
        summarize(table, column, [], statistic).iloc[0]
        for table in (point, copies, copies.assign(seed=range(80)))
    )

    ends = ["estimate", "low", "high"]
    assert list(same_seeds[ends]) == pytest.approx(list(alone[ends]), rel=0.005)
    assert same_seeds["runs"] == len(copies)
    assert other_seeds["high"] - other_seeds["low"] < 0.6 * (alone["high"] - alone["low"])
