"""Correct Paxos meets the deadline of each drawn scenario, so a miss is the fault of a variant."""

import pytest
from hypothesis import Phase, given, settings
from sizes import sized

from paxos_des import simulate
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.fuzzing.strategies.many_scenarios import draw_scenario
from paxos_des.sim.delays import ALL, quantile_function
from paxos_des.testing import runs, scenarios

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
SLOW_LINKS = {"phase1": "per-slot", "transport": "ordered", "liveness_deadline": "8s"}


def test_a_new_primary_does_not_preempt_itself_for_ever_on_ordered_links():
    fitter = Fitter(SLOW_LINKS)

    for seed in range(24):
        run = simulate(draw_scenario(fitter, seed), seed=seed, record="nothing")
        assert run.verdict == "ok", seed


def test_the_delay_of_a_user_stays():
    fitter = Fitter(SLOW_LINKS | {"delay": "exponential 7ms"})

    assert draw_scenario(fitter, 0).to_dict()["delay"] == "exponential 7ms"


def bounds_us(delay):
    sample = quantile_function(delay).sample
    return sample(0), sample(ALL - 1)


def has_timely_heartbeats(scenario):
    delays = [scenario.delay, *(link.delay for link in scenario.links)]
    latest_us = scenario.heartbeat_interval_us + max(bounds_us(delay)[1] for delay in delays)
    return latest_us <= bounds_us(scenario.heartbeat_timeout)[0]


@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"liveness_deadline": "100ms"},
        {"heartbeat_timeout": "2s"},
        {"heartbeat_timeout": "uniform 5ms 400ms"},
        {"heartbeat_interval": "500ms"},
        {"heartbeat_interval": "19ms", "heartbeat_timeout": "20ms"},
        {"retransmit_timeout": "2ms"},
        {"delay": "bimodal 1ms 100ms 0.1"},
    ],
    ids=",".join,
)
def test_generated_times_are_partially_synchronous_and_given_ones_stay(keys):
    keys = {"liveness_deadline": "10s"} | keys
    fitter = Fitter(keys, with_further=True)

    for seed in range(sized(ci=12, full=200)):
        scenario = draw_scenario(fitter, seed)
        round_trip_us = 2 * bounds_us(scenario.delay)[1]
        assert scenario.replace(**keys) == scenario
        assert has_timely_heartbeats(scenario)
        assert round_trip_us < scenario.retransmit_timeout_us
        assert 20 * round_trip_us < scenario.liveness_deadline_us


@pytest.mark.parametrize("keys", [{}, {"liveness_deadline": "10s"}], ids=",".join)
def test_fuzz_has_aggressive_timeouts_only_without_a_deadline(keys):
    fitter = Fitter(keys, with_further=True)

    drawn = (draw_scenario(fitter, seed) for seed in range(80))

    aggressive = [one for one in drawn if not has_timely_heartbeats(one)]
    assert {one.liveness_deadline_us for one in aggressive} == (set() if keys else {None})


@settings(max_examples=sized(ci=10, full=1_000), phases=[Phase.generate], derandomize=True)
@given(runs(scenarios(liveness_deadline="10s")))
def test_paxos_makes_progress_in_generated_examples(run):
    assert run.verdict == "ok"


@pytest.mark.parametrize(("deadline", "windows"), [("3s", {100}), ("60s", {2, 100})])
def test_a_small_window_is_generated_only_if_the_deadline_leaves_time_to_queue(deadline, windows):
    fitter = Fitter({"delay": "uniform 10ms 80ms", "liveness_deadline": deadline})

    assert {draw_scenario(fitter, seed).window for seed in range(12)} == windows
