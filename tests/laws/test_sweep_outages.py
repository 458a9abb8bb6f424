"""A sweep measures the cluster: not clients that are down, and not the length of its runs."""

# ruff: noqa: S311 - seeded test data

import re
import warnings
from random import Random

import numpy as np
import pytest
from shell import in_process
from sizes import seeds

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos import PARTS
from paxos_des.sweep import compare, load_table, plot_service, summarize, sweep
from paxos_des.sweep.cautions import remark_on_throughput

STEADY = Scenario.named("steady")
# The north has a quorum, the primary, and the clients.
REGIONS = STEADY.replace(
    interarrival_min="50ms", interarrival_max="50ms", request_timeout="50ms", horizon="5s",
    latency_matrix={"north": {"south": "10ms"}, "south": {"north": "10ms"}},
    regions={"*": "north", "acceptor-3": "south", "acceptor-4": "south", "leader-0": "south"},
)  # fmt: skip
CRASH = {"at": "1s", "crash": "north"}


def swept(scenario, vary=None, **settings):
    """Return a table, and the warnings of its sweep."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        table = sweep(vary or {}, scenario, **{"replications": 1} | settings)
    return table, "\n".join(str(one.message) for one in caught)


@seeds(30)
def test_the_laws_of_a_row_hold_whichever_clients_stop_with_the_quorum(seed):
    pick = Random(seed).choice
    from_ms, for_ms, clients = pick([402, 710]), pick([100, 600, 9_000]), pick([1, 3])
    kind, has_survivor = pick(["crash", "pause", "fail"]), pick([True, False])
    scenario = REGIONS.replace(
        clients=clients, horizon="2s", drop=pick([0, 0.05]), fsync=pick(["0us", "5ms"]),
        max_in_flight=pick(["all", 2]), client_retries=pick(["on", "on", "off"]),
        regions=[*REGIONS.to_dict()["regions"], ["client-0", "south" if has_survivor else "north"]],
        faults=[{"at": f"{from_ms}ms", kind: "north", "duration": f"{for_ms}ms"}],
    )  # fmt: skip
    down_us = 0 if kind == "fail" else 1_000 * min(for_ms, 2_000 - from_ms)
    hopeless_ms = max(min(for_ms - 200, 1_800 - from_ms), 0)

    table, said = swept(scenario, seed=seed, deadline="200ms")

    (row,), (point,) = table.itertuples(), summarize(table).itertuples()
    assert row.availability <= 1 - (hopeless_ms - 50) / 1_800  # give or take one arrival
    assert row.clients_down_us == (0 if has_survivor and clients == 1 else down_us)
    assert row.no_client_us == (0 if has_survivor else down_us)
    assert ("a fault stops client-" in said) == (row.clients_down_us > 0)
    assert ("availability" in point.lower_bounds) == (row.no_client_us > 0)
    assert (sum(getattr(row, part) for part in PARTS) == row.latency_us).all()
    if row.no_client_us:
        assert "to raise the availability" not in said
    if for_ms == 9_000:
        assert "no_answer_max_us" in point.lower_bounds
        assert row.availability + row.unobserved >= (
            0.1 if scenario.drop else from_ms / 1_800 - 0.06
        )


@seeds(16)
def test_a_client_that_stops_does_not_make_a_healthy_cluster_look_broken(seed):
    pick = Random(seed).choice
    fault = {"at": pick(["160ms", "310ms"]), pick(["crash", "pause"]): "client-0"}
    scenario = STEADY.replace(
        clients=3, delay="10ms", interarrival_min="50ms", interarrival_max="50ms", requests=45,
        arrivals=pick(["open", "closed"]), max_in_flight=1, stop_when="answered", horizon="9s",
        faults=[fault | pick([{}, {"duration": "100ms"}, {"duration": "5s"}])],
    )  # fmt: skip

    (row,) = swept(scenario, warm_up="100ms")[0].itertuples()

    assert (row.availability, row.unobserved, row.unanswered) == (1, 0, 0)
    assert row.no_answer_us <= max(row.latency_us) < 80_000
    assert not row.no_answer_is_open
    assert row.throughput > 20  # that of one client


@seeds(12)
def test_no_time_without_an_answer_is_longer_than_the_longest_wait(seed):
    pick = Random(seed).choice
    scenario = STEADY.replace(
        requests=20, fsync=pick(["5ms", "exponential 20ms"]), clients=pick([1, 2]),
        arrivals=pick(["open", "closed"]), max_in_flight=pick([1, "all"]),
        drop=pick([0, 0.1]), request_timeout="100ms", stop_when="answered", horizon="60s",
    )  # fmt: skip

    (row,) = swept(scenario, seed=seed, deadline="20s")[0].itertuples()

    assert 0 < row.no_answer_us <= max(simulate(scenario, seed=seed).stats.reply_us)


@pytest.mark.parametrize(
    "last",
    [
        {"at": "2900ms", "fail": "acceptor-*"},
        {"at": "2900ms", "fail": "leader-*"},
        {"at": "2400ms", "partition": "quorum-loss"},
        None,
    ],
)
def test_an_outage_at_the_end_makes_a_longer_one_a_lower_bound(last):
    first = {"at": "200ms", "pause": "acceptor-*", "duration": "900ms"}
    table, _ = swept(STEADY.replace(faults=[first, last] if last else [first]), replications=2)
    table.loc[0, ["no_answer_us", "no_answer_is_open", "ends_in_outage"]] = 2_000_000, False, False

    assert ("no_answer_max_us" in summarize(table)["lower_bounds"][0]) == bool(last)


def test_no_result_is_plain_if_no_client_was_up(tmp_path):
    vary = {"outage": {"none": {}, "crash": {"faults": [CRASH]}}}
    table, _ = swept(REGIONS, vary, replications=2)

    with pytest.warns(UserWarning, match="availability is a lower bound"):
        _, point = summarize(table, "availability").itertuples()
    assert (point.estimate, point.high) == pytest.approx((0.25, 1), abs=0.02)
    with pytest.warns(UserWarning, match="throughput is a lower bound"):
        assert compare(table, "throughput", "outage", "none")["high"][0] == np.inf
    assert plot_service(table).axes[0].get_title("right") == "clients were down  △ lower bound"
    table.drop(columns="unobserved").to_parquet(tmp_path / "older.parquet")
    with pytest.warns(UserWarning, match="wrong if a client was down"):
        assert len(summarize(load_table(tmp_path / "older.parquet"))) == 2


def test_a_row_says_for_how_long_clients_were_down():
    _, text, _ = in_process("sweep", '--set=faults=[{at="1s",crash="*"}]', "--replications=1")

    assert re.search(r"2 s \(all\) +at least 50.0% +33.3% +at least \S+ +over ", text)


def test_a_sweep_without_a_client_names_it():
    with pytest.raises(InputError, match="nothing to measure: a fault stops client-0"):
        swept(REGIONS.replace(faults=[CRASH]), warm_up="1s")


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize("horizon", ["3s", "4300ms"])
@pytest.mark.parametrize(
    "limits",
    [
        {"window": 25},
        {"reconfiguration_lag": 20},
        {"max_in_flight": 20, "window": 10},
        {"receive_cost": "5ms"},
        {"bandwidth": "2kB/s"},
    ],
)
def test_a_queue_that_grows_is_blamed_on_its_limit_and_not_on_the_run(limits, horizon):
    scenario = STEADY.replace(delay="300ms", horizon=horizon, request_timeout="9s", **limits)

    table, said = swept(scenario, warm_up="500ms", deadline="2s")

    assert f"limited by {' and '.join(limits)} (" in said
    assert not re.search("horizon|warm-up", said)
    assert remark_on_throughput(summarize(table).iloc[0]).startswith("queue grows")
    assert table["burst_bias"][0] == 0


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    "keys",
    [
        {"drop": 0.15, "failed_acceptors": 2, "state_machine": "kv"},
        {"delay": "exponential 80ms"},
        {"batch_size": 200, "batch_wait": "800ms"},
        {"faults": [{"at": "1s", "crash": "primary"}]},
    ],
)
def test_stalls_and_slow_answers_are_no_growing_queue(keys):
    table, _ = swept(STEADY.replace(horizon="6s", **keys), replications=6, deadline="4900ms")

    assert not table["queue_grows"].any()
