"""The rules of sweeps at their limits, on tables that are written by the tests."""

import numpy as np
import pandas as pd
import pytest

from paxos_des import InputError, Node, Scenario
from paxos_des.sweep import summarize
from paxos_des.sweep.intervals import estimates
from paxos_des.sweep.late_requests import LatePoint, _short_timers, share_before_timeout
from paxos_des.sweep.measured_time import planned_points
from paxos_des.sweep.service import Window, refuse_empty
from paxos_des.sweep.trials import Trial

pytestmark = pytest.mark.smoke
SCENARIO = Scenario().with_given_keys(frozenset())


def test_the_mean_of_an_unfinished_outage_comes_with_a_warning():
    table = pd.DataFrame({"drop": 0, "no_answer_us": [5, 9], "no_answer_is_open": [False, True]})

    with pytest.warns(UserWarning, match="the mean time without an answer is too short"):
        summarize(table, "no_answer_us", by=["drop"])


def test_one_unanswered_request_makes_the_mean_latency_a_lower_bound():
    table = pd.DataFrame({"unanswered": [0, 1], "latency_us": [[1, 10]] * 2, "deadline_us": 10})

    found = estimates(table, "latency_us", ["unanswered"], "mean")

    assert list(found["is_lower_bound"]) == [False, True]


@pytest.mark.parametrize(("early_us", "advice"), [(1, "stop_when=horizon"), (0, "set horizon=")])
def test_only_a_run_that_stops_early_is_advised_to_run_to_its_horizon(early_us, advice):
    with pytest.raises(InputError, match=advice):
        refuse_empty(SCENARIO, 0, SCENARIO.horizon_us - early_us, Window(0, 9), is_finished=False)


@pytest.mark.parametrize("left_us", [0, 1])
def test_the_horizon_moves_only_if_the_warm_up_leaves_no_time(left_us):
    warm_up_us = SCENARIO.horizon_us - 1000 - left_us
    given = {"warm_up": f"{warm_up_us}us", "deadline": "1ms"}

    (point,), _, _ = planned_points(
        {"failed_acceptors": [1]}, SCENARIO.replace(failed_at="1s"), given
    )

    assert point.scenario.horizon_us - SCENARIO.horizon_us == (0 if left_us else warm_up_us)


def test_failed_at_does_not_delay_measuring_if_nothing_fails():
    _, _, settings = planned_points({"drop": [0]}, SCENARIO.replace(failed_at="1s"), {})

    assert settings.warm_up_us == 0


def test_advice_may_be_about_live_healthy_or_curable_runs():
    healthy, live, curable, _dead = rows = [
        {"availability": availability, "late_by_timeout": 0, "quorum_up": quorum_up}
        for availability, quorum_up in ((0.9, 1), (0.4, 0.5), (0, 0.5), (0, 0))
    ]

    parts = [part.rows for part in LatePoint(None, None, rows).parts]

    assert parts == [[healthy, live], [healthy], [healthy, live, curable]]


@pytest.mark.parametrize(("unanswered", "share"), [(0, 0.5), (1, 0.25), (2, 0)])
def test_an_unanswered_request_does_not_count_as_answered_before_its_timeout(unanswered, share):
    trial = Trial(SCENARIO, Window(0, 10))

    assert share_before_timeout(np.array([1, 2, 10, 30]), unanswered, trial) == share


@pytest.mark.parametrize(("share", "expected"), [(0.25, False), (0.3, True)])
def test_most_late_requests_have_to_end_before_the_timeout(share, expected):
    row = {"availability": 0.5, "late_by_timeout": 0.5, "late_before_timeout": share}

    assert LatePoint(None, None, [row]).is_late_before_timeout == expected


class Timed(Node):
    params = {"wait": 5}  # noqa: RUF012


@pytest.mark.parametrize(("wait", "tried"), [(0, []), (5, [0.5]), (10, [1]), (25, [2])])
def test_a_parameter_is_shortened_but_never_to_zero(wait, tried):
    trial = Trial(Scenario(protocol=Timed, requests=0, params={"wait": wait}), Window(0, 10))

    assert [keys["params.wait"] for keys, _ in _short_timers(trial)] == tried
