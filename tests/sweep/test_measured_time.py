"""Which time a sweep measures, and what it says if a fault is outside of it."""

import warnings

import pytest

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.sweep import provenance_of, sweep
from paxos_des.sweep.measured_time import measured_time

STEADY = Scenario.named("steady").replace(interarrival_min="100ms", interarrival_max="100ms")
FAILED = {"failed_acceptors": [2, 3]}
WARM = " Times count from the moment when the load starts."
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
    assert measured_time(table) == "Measured: requests that arrive for 2 s from failed_at." + WARM
    assert provenance_of(table)["warm_up"] == "failed_at"


def test_a_given_warm_up_and_horizon_are_kept():
    late = STEADY.replace(failed_at="1050ms")

    mixed = sweep(FAILED, late, replications=1, warm_up="0ms")
    short = sweep(FAILED, late.replace(horizon="3s"), replications=1)

    assert list(mixed["availability"]) == [1, 0.5]
    assert measured_time(mixed) == "Measured: requests that arrive from 0 µs to 2.05 s." + WARM
    assert measured_time(short) == "Measured: requests that arrive from 1.05 s to 2 s." + WARM


def test_a_preset_makes_room_for_a_warm_up_that_would_leave_nothing():
    table = sweep(FAILED, STEADY.replace(failed_at="5s"), replications=1, warm_up="6s")

    assert measured_time(table) == "Measured: requests that arrive from 6 s to 8 s." + WARM


@pytest.mark.parametrize("at", ["2500ms", "3s", "5s"])
def test_a_horizon_that_leaves_no_time_is_refused(at):
    with pytest.raises(
        InputError, match=r"horizon: expected more than .* measures failed_at, got 3s"
    ):
        sweep(FAILED, STEADY.replace(failed_at=at, horizon="3s"), replications=1)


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
def test_the_default_horizon_covers_the_last_fault_and_a_shorter_one_is_refused(keys):
    table = sweep({}, STEADY.replace(**keys), replications=1, diagnose=False)

    assert (table["measured_until_us"][0], table["late_fault_us"].count()) == (3_500_000, 0)
    with pytest.raises(InputError, match="more than 3500ms, so that the sweep measures '"):
        sweep({}, STEADY.replace(**keys, horizon="3500ms"), replications=1)


def test_each_point_covers_its_own_failure_even_if_measuring_starts_before():
    scenario = STEADY.replace(failed_acceptors=3)

    table = sweep({"failed_at": ["1050ms", "4050ms"]}, scenario, replications=1, warm_up="0s")

    assert list(table["availability"]) == [10 / 50, 40 / 50]


def failing_at(*times_ms):
    def extend(cluster):
        for number, time_ms in enumerate(times_ms):
            machine = cluster.machines[f"acceptor-{number}"]
            cluster.env.call_at(1_000 * time_ms, lambda it: it.fail(), machine)

    return extend


def test_a_late_fault_of_a_users_process_is_refused():
    scenario = STEADY.replace(faults=[{"at": "1s", "fail": "acceptor-4"}], acceptors=5)

    with pytest.raises(InputError, match="more than 3500ms"):
        sweep({}, scenario, replications=2, extend=failing_at(2_500))


def failing_in_a_process(cluster):
    def outage():
        yield cluster.env.timeout(SECOND)
        yield cluster.env.timeout(4 * SECOND) | cluster.env.event()
        cluster.machines["acceptor-0"].fail()

    cluster.env.process(outage())


@pytest.mark.parametrize("extend", [failing_at(5_000), failing_in_a_process])
def test_a_users_process_that_waits_beyond_the_horizon_gets_a_warning(extend):
    with pytest.warns(UserWarning, match="more than 6s") as caught:
        sweep({}, STEADY, replications=1, extend=extend, diagnose=False)

    assert [one.message.diagnostic.kind for one in caught] == ["biased-measurement"]


def test_a_users_process_may_time_its_fault_by_the_horizon():
    def in_the_middle(cluster):
        yield cluster.env.timeout((cluster.scenario.horizon_us - cluster.env.now) // 2)
        cluster.machines["node-0"].fail()

    def extend(cluster):
        cluster.env.process(in_the_middle(cluster))

    scenario = STEADY.replace(protocol=Echo, nodes=1, horizon="4s")

    table = sweep({}, scenario, replications=1, extend=extend, diagnose=False)

    assert table["availability"][0] == pytest.approx(2 / 3, abs=0.04)


def test_a_users_process_may_go_on_after_the_measured_time():
    assert "fault at 2.5 s comes after the last measured" in said(extend=failing_at(500, 2_500))


def test_only_the_longest_of_several_horizons_must_measure_a_fault():
    faults = [{"at": "1s", "fail": "acceptor-0"}]

    assert "fault at 1 s comes after" in said({"horizon": ["1500ms", "3s"]}, faults=faults)
    for horizons in (["1500ms", "2s"], ["1s", "3s"]):  # in the second, it would never happen
        with pytest.raises(InputError, match="horizon: expected more than"):
            said({"horizon": horizons}, faults=faults)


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


@pytest.mark.parametrize("key", ["faults.0.duration", "failed_for"])
def test_all_rows_are_measured_until_after_the_longest_outage(key):
    """The window has 70 requests. Those in the last second of an outage meet their deadline."""
    pause = {"faults": [{"at": "1s", "pause": "node-0", "duration": "1s"}]}
    keys = {"failed_nodes": 1, "failed_at": "1s"} if key == "failed_for" else pause
    scenario = STEADY.replace(protocol=Echo, nodes=1, request_timeout="10ms", **keys)

    with warnings.catch_warnings(action="ignore"):  # nothing is learned
        table = sweep({key: ["2s", "5s"]}, scenario, replications=1, warm_up="0s", diagnose=False)

    assert list(table["availability"]) == pytest.approx([60 / 70, 30 / 70], abs=0.02)


@pytest.mark.parametrize("keys", [{}, {"protocol": Echo, "nodes": 1}], ids=["paxos", "custom"])
def test_a_process_that_only_watches_never_runs_beyond_the_horizon(keys):
    times_us = []

    def extend(cluster):
        def sample():
            while True:
                yield cluster.env.timeout(SECOND)
                times_us.append(cluster.env.now - cluster.load_started_us)

        cluster.env.process(sample())

    assert said(extend=extend, horizon="3s", **keys) == ""
    assert max(times_us) <= 3 * SECOND
