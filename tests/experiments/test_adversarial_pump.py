"""`experiments/adversarial-pump`: Paxos agrees under every kind of delays, and the program of 2009
does not.
"""

from collections.abc import Iterator
from math import sqrt
from pathlib import Path
from statistics import fmean

import numpy as np
import pandas as pd
import pytest
from theory.moments import mean_and_variance

from experiments.leaders import slowest_round_trip
from experiments.make import HERE
from paxos_des.cluster.run import Run, simulate
from paxos_des.search.failures import Failure
from paxos_des.sweep import read_plan, sweep
from paxos_des.sweep.plan import Point, points_of

pytestmark = pytest.mark.quality
FOLDER = HERE / "adversarial-pump"


def points() -> Iterator[tuple[str, int, Point]]:
    """Yield the delivery, the mean delay in ms, and the point."""
    plan = read_plan(FOLDER / "plan.toml")
    for point in points_of(plan["vary"], plan["scenario"])[0]:
        delivery, mean_ms = str(point.cells["delivery"]).split()
        yield delivery, int(mean_ms), point


def test_delays_have_the_mean_that_the_plan_names() -> None:
    plain = [one for one in points() if one[0] != "adversarial"]

    assert len(plain) == 10
    for _, mean_ms, point in plain:
        mean_us, _ = mean_and_variance(point.scenario.delay)
        assert mean_us == pytest.approx(mean_ms * 1_000, rel=0.001), point.cells


def test_the_adversarial_pump_has_the_mean_that_the_plan_names() -> None:
    for delivery, mean_ms, point in points():
        if delivery == "adversarial":
            runs = (simulate(point.scenario, seed=seed, record="trace") for seed in range(100, 160))
            found_us = fmean(time_us for run in runs for time_us in delays_us(run))
            assert found_us == pytest.approx(mean_ms * 1_000, rel=0.1), point.cells


def delays_us(run: Run) -> Iterator[int]:
    """Yield the time from the sending of each message to its delivery, except to clients."""
    sent_us = {}
    for entry in run.trace:
        if entry["event"] == "send":
            sent_us[entry["index"]] = entry["time_us"]
        elif entry["event"] == "deliver" and not entry["node"].startswith("client"):
            yield entry["time_us"] - sent_us[entry["message_id"]]


def test_latencies_are_as_expected_and_longer_under_the_adversary() -> None:
    table = pd.read_parquet(FOLDER / "results" / "plan.parquet")
    assert set(table["verdict"]) == {"ok"}
    for name, runs in table.groupby("delivery"):
        delivery, mean_ms = str(name).split()
        means = runs["latency_us"].map(np.mean) / 1_000 / int(mean_ms)  # in mean delays
        error = means.std() / sqrt(len(runs))
        if delivery == "adversarial":
            exponential = 1 + 2 * slowest_round_trip(3, "exponential")
            assert means.mean() > exponential + 2 * error, name
        else:
            expected = 1 + 2 * slowest_round_trip(3, delivery) + 1 / int(mean_ms)  # type: ignore[arg-type]
            assert means.mean() == pytest.approx(expected, abs=4 * error), name


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_the_program_of_2009_disagrees_under_every_delivery(tmp_path: Path) -> None:
    plan = read_plan(FOLDER / "program-of-2009.toml")

    table = sweep(**plan | {"replications": 1}, out=tmp_path)

    violated = table[table["protocol"] == "paxos-2009-adversarial"]
    assert list(violated["verdict"]) == ["violated"] * 3
    assert list(table.drop(violated.index)["verdict"]) == ["ok"] * 3
    failure = Failure.load(tmp_path / "failures" / violated["failure"].iloc[0])
    assert failure.replay().verdict == "violated"


def test_the_page_has_the_shares_of_violated_runs_in_the_saved_table() -> None:
    table = pd.read_parquet(FOLDER / "results" / "program-of-2009.parquet")
    page = (FOLDER / "README.md").read_text(encoding="utf-8").splitlines()

    for delivery, runs in table.groupby("delivery"):
        paxos, of_2009 = (runs["verdict"] == "violated").groupby(runs["protocol"]).mean() * 100
        (row,) = (line for line in page if line.startswith(f"| {delivery}"))
        assert row.endswith(f"| {paxos:.0f} % | {of_2009:.0f} % |")
