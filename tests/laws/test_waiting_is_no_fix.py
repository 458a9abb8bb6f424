"""Code that only waits longer than the delay or the fault of a failure still has its bug."""

from dataclasses import replace
from random import Random
from typing import NamedTuple

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure
from paxos_des.search.fixes import verdict
from paxos_des.sim.choices import Choice


class Copy(NamedTuple):
    pass


class Hasty(Node):
    """node-1 relies on having the copy of node-0 after `wait` seconds."""

    params = {"wait": 0.002}  # noqa: RUF012 - copied
    has_copy = False

    def on_start(self):
        self.set_timer("send" if self.name == "node-0" else "use", 0.01 + self.delay())

    def delay(self):
        return 0 if self.name == "node-0" else self.params["wait"]

    def on_message(self, _sender, _message):
        self.has_copy = True

    def on_timer(self, timer):
        if timer == "send":
            self.send(self.peers, Copy())
        else:
            assert self.has_copy


RARELY_SLOW = Scenario(
    protocol=Hasty, nodes=2, requests=0, stop_when="horizon", horizon="5s",
    delay="quantiles 0:1ms 0.9999:1ms 1:1s",
)  # fmt: skip


@pytest.fixture(autouse=True)
def _no_other_runs(monkeypatch):
    for share in ("SEARCH_SHARE", "SEEDS_SHARE", "SIMILAR_SHARE"):
        monkeypatch.setattr(verdict, share, 0)


def late_copy(scenario):
    decisions = simulate(scenario, schedule=()).decisions
    (key,) = (one.key for one in decisions if one.key.kind == "delay")
    return Failure.of(scenario, (Choice(key, 3_000),), "no-exceptions")


def verdict_with(failure, wait):
    scenario = failure.scenario.replace(params={"wait": wait})
    return verdict.replay_failure(replace(failure, scenario=scenario)).verdict


@pytest.mark.parametrize("number", range(5))
def test_a_wait_that_a_message_can_outlast_is_no_fix(number):
    wait = round(0.004 * 200 ** Random(number).random(), 3)  # noqa: S311 - no secret

    assert verdict_with(late_copy(RARELY_SLOW), wait) == "violated"


@pytest.mark.parametrize(("drop", "expected"), [(0, "ok"), (0.0001, "violated")])
def test_a_wait_beyond_the_longest_delay_is_a_fix_unless_messages_get_lost(drop, expected):
    assert verdict_with(late_copy(RARELY_SLOW.replace(drop=drop)), 2) == expected


@pytest.mark.parametrize(("wait", "expected"), [(0.3, "violated"), (0.6, "ok")])
def test_a_timeout_has_to_outlast_the_longest_pause_of_the_nemesis(wait, expected):
    nemesis = {"kinds": ["pause"], "lasts": ["1ms", "500ms"], "until": "1s"}
    pause = injection(0, Fault(9_000, "pause", ("node-0",), duration_us=4_000).to_text())
    scenario = RARELY_SLOW.replace(delay="1ms", nemesis=nemesis)

    assert verdict_with(Failure.of(scenario, (pause,), "no-exceptions"), wait) == expected
