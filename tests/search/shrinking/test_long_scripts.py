"""Failures with a long script become small in few events, and still need their bug."""

from random import Random

import pytest
from fixes import fixed

from paxos_des import Scenario, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.pass_order import FEW
from paxos_des.search.shrinking.shrink import shrink

CLUSTER = {
    "acceptors": 3, "leaders": 2, "clients": 2, "requests": 0, "state_machine": "kv",
    "phase1": "stable", "heartbeat_interval": "10ms", "heartbeat_timeout": "uniform 25ms 40ms",
    "retransmit_timeout": "10ms", "request_timeout": "20ms", "delay": "uniform 200us 1800us",
    "backoff_min": "1ms", "backoff_max": "3ms", "horizon": "3s", "duplicate": 0.1, "drop": 0.05,
}  # fmt: skip


def request(at_ms, leader, *operation):
    client = leader.replace("leader", "client")
    return {"at": f"{at_ms}ms", "request": client, "asks": leader, "operation": list(operation)}


def long_script(seed):
    """Return 80 faults and requests, which are not listed by their times."""
    random, script = Random(seed), []  # noqa: S311 - seeded
    for number in range(20):
        at_ms, leader = random.randrange(150), random.choice(("leader-0", "leader-1"))
        times = {"at": f"{at_ms}ms", "duration": f"{random.randrange(5, 30)}ms"}
        script += [
            {**times, "cut": [f"acceptor-{random.randrange(3)}", leader]},
            {**times, "cut": ["leader-*", leader]},
            {"at": times["at"], "timeout": leader, "timer": "silence"},
            request(at_ms, leader, "put", "x", number),
        ]
    return script


def first_failure(bug, check):
    for seed in range(50):
        faults = long_script(seed)
        scenario = Scenario(protocol=bug, faults=faults, liveness_deadline="2s", **CLUSTER)
        run = simulate(scenario, seed=seed, checks=(check,), record="nothing")
        if run.first_violation:
            return Failure.of(scenario, run.schedule, check, {"seed": seed})
    return pytest.fail("the bug is not found")


@pytest.mark.parametrize(
    ("bug", "check", "events_max"),
    [
        pytest.param(
            "counts-votes-across-ballots", "learned-voted", 100_000, marks=pytest.mark.quality
        ),
        ("recovered-value-not-proposed", "liveness", 200_000),
    ],
)
def test_a_long_script_becomes_short_in_few_events(bug, check, events_max):
    found = first_failure(bug, check)

    shrunk = shrink(found, events_max=events_max)

    small = shrunk.failure
    assert shrunk.is_minimal
    assert len(small.scenario.faults) + len(small.schedule) <= FEW
    assert fixed(small, "multi-paxos").replay().first_violation is None
    if check == "liveness":
        assert small.scenario.liveness_deadline_us == found.scenario.liveness_deadline_us
