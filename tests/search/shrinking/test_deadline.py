"""Shrinking ends near its deadline, however long a run takes."""

from random import Random
from types import SimpleNamespace

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import RESULT_S, shrink

REAL = SimpleNamespace(now_s=0.0, request_s=0.0)
CLOCKS = (
    "time.monotonic",
    "paxos_des.support.time_limit.monotonic",
    "paxos_des.search.shrinking.shrink.monotonic",
)
REQUESTS_PER_LOOK = 8
"""A run reads the clock after at most so many requests."""


class Slow(Node):
    count = 0

    def on_request(self, request):
        REAL.now_s += REAL.request_s
        self.count += 1
        assert self.count < 30
        self.reply(request)


@pytest.fixture
def failure(monkeypatch):
    for clock in CLOCKS:
        monkeypatch.setattr(clock, lambda: REAL.now_s)
    scenario = Scenario(protocol=Slow, nodes=1, max_in_flight=1, delay="uniform 1ms 9ms")
    scenario = scenario.replace(requests=40, request_timeout="100ms", transport="ordered")
    return Failure.of(scenario, simulate(scenario, seed=0).schedule, "no-exceptions")


def shrink_for(failure, seconds, request_s):
    REAL.now_s, REAL.request_s = 0.0, request_s
    return shrink(failure, deadline_s=seconds, on_progress=bool)


@pytest.mark.parametrize("seed", range(8))
def test_the_deadline_holds_and_the_result_is_a_failure(failure, seed):
    random = Random(seed)  # noqa: S311 - seeded
    seconds, request_s = random.uniform(0, 8), random.choice((0.02, 0.05, 0.2))

    small = shrink_for(failure, seconds, request_s).failure

    assert REAL.now_s <= seconds + RESULT_S + REQUESTS_PER_LOOK * request_s
    assert small.replay().digest == small.digest


def test_a_gain_is_kept_although_a_run_takes_longer_than_the_time_for_the_result(failure):
    shrunk = shrink_for(failure, 40, request_s=0.1)

    assert not shrunk.is_minimal
    assert len(shrunk.failure.schedule) < shrunk.before
