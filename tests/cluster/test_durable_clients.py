"""Clients that crash come back: every request is asked once, answered once, and none is lost."""

import warnings
from collections import Counter
from typing import Any

import pytest

from paxos_des import Scenario, simulate

SCENARIO = Scenario(
    requests=40,
    max_in_flight=3,
    request_timeout="20ms",
    think_max="2ms",
    state_machine="kv",
    operations={"put": 1},
    fsync="700us",
    disk_faults={"torn": 0.5},
    faults=[
        {"at": f"{at}us", "crash": "client-0", "when": when, "duration": "1ms"}
        for first, when in ((1_500, "now"), (31_000, "before-durable"), (60_000, "after-durable"))
        for at in range(first, first + 28_000, 3_700)
    ],
)


def test_one_that_crashes_now_and_then_completes_all_once() -> None:
    for seed in range(4):
        run = simulate(SCENARIO, seed=seed, record="trace")

        entries = list(run.trace)
        invoked = numbers(entries, "invoke")
        assert run.verdict == "ok"
        assert run.finished
        assert Counter(entry["event"] for entry in entries)["restart"] > 5
        assert invoked == list(range(40))
        assert sorted(numbers(entries, "complete")) == invoked


def numbers(entries: list[dict[str, Any]], event: str) -> list[int]:
    return [entry["command"][1] for entry in entries if entry["event"] == event]


IMPATIENT = Scenario(
    requests=6,
    max_in_flight=1,
    think_min="90ms",
    think_max="100ms",
    state_machine="kv",
    operations={"put": 1, "get": 1},
    delay="1ms",
    fsync="bimodal 1ms 40ms 0.2",
    client_retries="off",
    request_timeout="20ms",
    liveness_deadline="1s",
    stop_when="horizon",
    horizon="2s",
)
"""With seed 0, the first request times out while it waits for the disk of its client."""


@pytest.mark.parametrize(("requests", "verdict"), [(1, "unknown"), (6, "ok")])
def test_a_request_that_is_given_up_before_it_is_sent_is_not_awaited(
    requests: int, verdict: str
) -> None:
    run = simulate(IMPATIENT, requests=requests, record="trace")

    events = [one["event"] for one in run.trace if one["event"] in ("invoke", "complete")]
    assert events[:2] == ["complete", "invoke"]
    assert run.verdicts["liveness"] == verdict


def test_nor_is_a_request_that_gets_its_number_after_a_crash() -> None:
    crash = {"at": "25ms", "crash": "client-0", "duration": "1ms"}
    scenario = IMPATIENT.replace(faults=[crash], fsync="bimodal 1ms 80ms 0.2", key_count=50)

    run = simulate(scenario, record="trace")

    given_up, sent, *_ = (one for one in run.trace if one["event"] in ("invoke", "complete"))
    assert numbers([given_up], "complete") == numbers([sent], "invoke") == [0]
    assert given_up["command"] != sent["command"]
    assert run.verdict == "ok"


def test_a_sweep_counts_no_outage_after_a_request_is_given_up() -> None:
    from paxos_des.sweep import sweep  # noqa: PLC0415 - it is slow to import

    with warnings.catch_warnings(action="ignore"):
        table = sweep({"requests": [6]}, IMPATIENT, replications=1, jobs=1)

    assert table["no_answer_us"].item() < 100_000
    assert not table["no_answer_is_open"].item()
