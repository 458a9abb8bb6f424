"""The confidence bounds agree with the textbook formulas."""

from dataclasses import replace

import pytest
from fuzzing import FakeStrategy, fuzz_with

from paxos_des.search.fuzzing.strategies.pct import pct_bound


def test_a_report_estimates_what_other_schedules_show(monkeypatch: pytest.MonkeyPatch) -> None:
    report = replace(
        fuzz_with(FakeStrategy(), monkeypatch, seeds=range(1)),
        strategy="pct", schedules=10_000, once=200, steps=20,
    )  # fmt: skip

    assert report.failure_bound == pytest.approx(3 / 10_000, rel=0.01), "the rule of three"
    assert (1 - report.failure_bound) ** 10_000 == pytest.approx(0.05)
    assert replace(report, violated=1).failure_bound == 1
    assert replace(report, unknown=9_000).failure_bound == pytest.approx(3 / 1_000, rel=0.01)
    assert replace(report, unknown=10_000).failure_bound == 1
    assert report.unseen_chance == 0.02
    bounds = pct_bound(len(report.scenario.node_names), 20)
    assert [one.found_min for one in report.depths] == list(bounds)
    assert report.depths[0].missed_max == pytest.approx((1 - bounds[0]) ** 10_000)
    assert replace(report, strategy="random-delays").depths == ()
