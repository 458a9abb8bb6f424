"""Which time a sweep measures, and what it says if a fault is outside of it."""

import warnings

import pytest

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.sweep import provenance_of, sweep
from paxos_des.sweep.measured_time import measured_time

STEADY = Scenario.named("steady").replace(interarrival_min="100ms", interarrival_max="100ms")
FAILED = {"failed_acceptors": [2, 3]}
SECOND = 1_000_000


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


def said(vary=None, extend=None, **keys):
    with warnings.catch_warnings(record=True, action="always") as caught:
        sweep(vary or {}, STEADY.replace(**keys), replications=2, extend=extend)
    return " ".join(str(one.message) for one in caught)


@pytest.mark.parametrize("at_s", [0, 1, 2, 3, 10])
def test_the_usual_time_is_measured_from_the_failure(at_s):
    table = sweep(FAILED, STEADY.replace(failed_at=f"{at_s}s"), replications=1)

    assert (list(table["availability"]), list(table["quorum_up"])) == ([1, 0], [1, 0])
    assert set(table["measured_from_us"]) == {at_s * SECOND}
    assert set(table["measured_until_us"]) == {(at_s + 2) * SECOND}


def test_each_point_begins_at_its_own_failure():
    table = sweep({"failed_at": ["1s", "4s"]}, STEADY.replace(failed_acceptors=3), replications=1)

    assert list(table["availability"]) == [0, 0]
    assert measured_time(table) == "Measured: requests that arrive for 2 s from failed_at."
    assert provenance_of(table)["warm_up"] == "failed_at"


def test_a_given_warm_up_and_horizon_are_kept():
    late = STEADY.replace(failed_at="1050ms")

    mixed = sweep(FAILED, late, replications=1, warm_up="0ms")
    short = sweep(FAILED, late.replace(horizon="3s"), replications=1)

    assert list(mixed["availability"]) == [1, 0.5]
    assert measured_time(mixed) == "Measured: requests that arrive from 0 µs to 2 s."
    assert measured_time(short) == "Measured: requests that arrive from 1.05 s to 2 s."


def test_a_preset_makes_room_for_a_warm_up_that_would_leave_nothing():
    table = sweep(FAILED, STEADY.replace(failed_at="5s"), replications=1, warm_up="6s")

    assert measured_time(table) == "Measured: requests that arrive from 6 s to 8 s."


@pytest.mark.parametrize("at", ["2500ms", "3s", "5s"])
def test_a_horizon_that_leaves_no_time_is_refused(at):
    with pytest.raises(InputError, match=r"nothing to measure.*\(failed_at\)"):
        sweep(FAILED, STEADY.replace(failed_at=at, horizon="3s"), replications=1)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_the_reason_why_failed_at_has_no_effect_holds_for_all_points():
    with pytest.warns(UserWarning, match="failed_at has no effect beyond .*: the run reaches its"):
        sweep(
            {"failed_acceptors": [0, 3]},
            STEADY.replace(failed_at="5s"),
            warm_up="0s",
            replications=1,
        )


RANDOM = {"node": "acceptor-0", "time_to_failure": "200ms", "time_to_repair": "10ms"}


@pytest.mark.parametrize(
    "keys",
    [
        {"faults": [{"at": "2500ms", "crash": "acceptor-*"}]},
        {"faults": [{"at": "2500ms", "partition": "quorum-loss"}]},
        {"faults": [{"at": "2500ms", "latency": ["*", "*"], "amount": "2s"}]},
        {"faults": [{"at": "1s", "crash": "acceptor-0"}, {"at": "2500ms", "fail": "acceptor-1"}]},
        {"faults": [{"at": "2500ms", "fail": "acceptor-1"}], "random_failures": [RANDOM]},
    ],
)
def test_a_fault_after_the_last_request_is_reported_with_a_horizon_that_shows_it(keys):
    assert "fault at 2.5 s comes after the last measured request" in (sentence := said(**keys))
    assert "(set horizon=4500ms)" in sentence
    assert "after the last measured request" not in said(**keys, horizon="4500ms")


def test_so_is_the_latest_of_several_also_beyond_the_horizon():
    scenario = STEADY.replace(failed_acceptors=3)

    with pytest.warns(UserWarning, match=r"failed_at=5s, a fault at 5 s .*=7s\).*in 1 other comb"):
        sweep({"failed_at": ["1s", "2500ms", "5s"]}, scenario, replications=1, warm_up="0s")


def test_so_is_a_fault_of_a_users_process():
    def extend(cluster):
        cluster.env.call_at(2_500_000, lambda _: cluster.machines["acceptor-0"].fail(), None)

    assert "fault at 2.5 s comes after the last measured request" in said(extend=extend)


def test_a_fault_is_not_late_while_requests_that_count_are_waiting():
    at_once = {"arrivals": "closed", "max_in_flight": "all", "requests": 3, "delay": "100ms"}
    scenario = Scenario(**at_once, stop_when="horizon", horizon="5s")

    def late_fault(at):
        faults = [{"at": at, "crash": "primary"}]
        with warnings.catch_warnings(record=True, action="always") as caught:
            sweep({"drop": [0]}, scenario.replace(faults=faults), replications=1)
        return [
            str(one.message)
            for one in caught
            if "after the last measured request" in str(one.message)
        ]

    assert late_fault("50ms") == []
    assert "set arrivals=open" in late_fault("2s")[0]


def test_clients_that_have_finished_need_more_requests():
    assert "(set requests=40)" in said(requests=3, faults=[{"at": "1s", "fail": "acceptor-0"}])


@pytest.mark.parametrize(
    "keys",
    [
        {"random_failures": [RANDOM]},
        {"faults": [{"at": "1s", "cut": ["*", "acceptor-0"], "duration": "1500ms"}]},
        {"faults": [{"at": "1s", "latency": ["*", "*"], "amount": "1ms", "duration": "1500ms"}]},
        {"faults": [{"at": "1s", "crash-loop": "acceptor-0", "count": 9, "interval": "200ms"}]},
    ],
)
def test_faults_that_end_or_go_on_are_not_late(keys):
    assert said(**keys) == ""


@pytest.mark.parametrize(
    ("time", "rest", "warns"),
    [
        ("60s", {}, True),
        ("60s", {"start": "stationary"}, False),
        ("60s", {"start": "up"}, False),
        ("100ms", {}, False),
    ],
)
def test_a_run_that_is_short_for_its_random_failures_gets_a_warning(time, rest, warns):
    times = dict.fromkeys(("time_to_failure", "time_to_repair"), f"exponential {time}")
    sentence = said(protocol=Echo, random_failures=[{"node": "node-*", **times, **rest}])

    assert ("set random_failures.start=stationary" in sentence) == warns
