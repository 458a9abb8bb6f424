"""`experiments/drop-and-delay`: what losses and delays cost, and what common seeds save."""

from math import sqrt

import numpy as np
import pandas as pd
import pytest
from sizes import sized
from theory.moments import mean_and_variance

from experiments.leaders import messages_per_command
from experiments.make import HERE
from paxos_des.sweep import read_plan, sweep
from paxos_des.sweep.plan import points_of

pytestmark = pytest.mark.quality
FOLDER = HERE / "drop-and-delay"
PLAN = read_plan(FOLDER / "plan.toml")
RATIO_MAX = 0.6


@pytest.fixture(scope="module")
def table() -> pd.DataFrame:
    return pd.read_parquet(FOLDER / "results" / "plan.parquet")


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_losses_and_delays_make_requests_slower() -> None:
    vary = PLAN["vary"] | {"drop": [0, 0.2]}

    table = sweep(**PLAN | {"vary": vary, "replications": 5})

    assert set(table["verdict"]) == {"ok"}
    means_us = table["latency_us"].map(np.mean).groupby([table["mean_delay"], table["drop"]]).mean()
    assert means_us.idxmin() == ("5 ms", 0)
    assert means_us.idxmax() == ("50 ms", 0.2)
    assert means_us.max() > 20 * means_us.min()


def test_runs_without_losses_send_the_expected_number_of_messages(table: pd.DataFrame) -> None:
    runs = table[(table["drop"] == 0) & (table["mean_delay"] == "5 ms")]
    expected = messages_per_command(phase1="stable", requests=14, acceptors=7, leaders=2)

    assert set(runs["messages"] / runs["chosen"]) == {expected}


def test_requests_are_late_if_the_request_or_its_reply_is_lost(table: pd.DataFrame) -> None:
    for (delay, drop), runs in table.groupby(["mean_delay", "drop"]):
        if delay != "50 ms":  # then some are late without any loss
            error = runs["availability"].std() / sqrt(len(runs))
            assert runs["availability"].mean() == pytest.approx((1 - drop) ** 2, abs=4 * error), (
                delay, drop,
            )  # fmt: skip


def test_the_distributions_have_the_same_mean() -> None:
    plan = read_plan(FOLDER / "shapes.toml")
    points, _ = points_of(plan["vary"], plan["scenario"])

    means_us = {
        point.cells["delays"]: float(mean_and_variance(point.scenario.delay)[0]) for point in points
    }

    assert len(means_us) == 4
    assert means_us == pytest.approx(dict.fromkeys(means_us, 10_000), rel=0.001)


def ratio(table: pd.DataFrame, column: str, less: object, more: object, *, by: str) -> float:
    """Return the standard error of a difference between two points, compared run by run, divided by
    the one of independent runs.
    """
    runs = table.pivot_table(column, "seed", by)
    independent = sqrt(runs[less].var() + runs[more].var())
    return float((runs[more] - runs[less]).std() / independent)


def test_common_random_numbers_make_differences_precise(table: pd.DataFrame) -> None:
    """If all losses were the same but for one percent of the messages, the ratio would be 0.34."""
    runs = table[table["drop"].isin([0.04, 0.05])]
    quantiles_us = np.stack([np.percentile(one, [50, 90, 99]) for one in runs["latency_us"]])
    columns = runs[["mean_delay", "drop", "seed", "availability"]].assign(
        mean=runs["latency_us"].map(np.mean),
        messages=runs["messages"] / runs["chosen"],
        **dict(zip(("p50", "p90", "p99"), quantiles_us.T, strict=True)),
    )
    for delay, runs in columns.groupby("mean_delay"):
        assert ratio(runs, "mean", 0.04, 0.05, by="drop") == pytest.approx(0.35, abs=0.1), delay
        for column in ("availability", "messages", "p50", "p90", "p99"):
            assert ratio(runs, column, 0.04, 0.05, by="drop") < RATIO_MAX, (delay, column)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_common_random_numbers_help_less_in_long_runs() -> None:
    """Each additional loss changes the random numbers that follow on its link."""
    scenario = PLAN["scenario"].replace(delay="exponential 5ms")
    vary: dict[str, list[float]] = {"requests": [14, 420], "drop": [0.06, 0.075]}

    table = sweep(vary, scenario, replications=sized(ci=25, full=100))

    table["messages"] /= table["chosen"]
    short, long = (
        ratio(runs, "messages", 0.06, 0.075, by="drop") for _, runs in table.groupby("requests")
    )
    assert short < RATIO_MAX < long


def test_the_page_has_the_mean_latencies_of_the_saved_distributions() -> None:
    table = pd.read_parquet(FOLDER / "results" / "shapes.parquet")
    page = (FOLDER / "README.md").read_text(encoding="utf-8").splitlines()

    for delays, runs in table.groupby("delays"):
        (row,) = (line for line in page if line.startswith(f"| {delays}"))
        assert f"| {np.concatenate(list(runs['latency_us'])).mean() / 1000:.1f} ms |" in row
