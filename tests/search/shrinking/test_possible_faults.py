"""Shrinking gives a protocol of one's own no fault that its scenario excludes."""

from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.report.failure_text import failure_page
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.shrinking.oracle import Oracle
from paxos_des.search.shrinking.shrink import shrink


@dataclass(frozen=True)
class Beat:
    pass


class Impatient(Node):
    """It expects to hear from its peers every 300 ms."""

    def on_start(self):
        self.heard = {}
        self.on_timer("beat")

    def on_timer(self, name):
        self.send(self.peers, Beat())
        self.set_timer(name, 0.05)

    def on_message(self, sender, _):
        assert self.now - self.heard.get(sender, self.now) < 0.3
        self.heard[sender] = self.now


QUIET = Scenario(
    protocol=Impatient, nodes=3, requests=0, delay="1ms", horizon="1s", stop_when="horizon"
)


def failure_of(scenario, *faults):
    run = simulate(scenario, schedule=[injection(at, one) for at, one in enumerate(faults, 1)])
    return Failure.of(scenario, run.overrides, "no-exceptions")


@pytest.mark.parametrize(
    ("kind", "target"), [("pause", '"node-0"'), ("hold", '["node-0","node-1"]')]
)
def test_a_fault_that_loses_nothing_is_not_replaced_by_one_that_does(kind, target):
    failure = failure_of(QUIET, f'{{"at":"100ms","{kind}":{target},"duration":"430ms"}}')

    (override,) = shrink(failure).failure.schedule

    assert fault_of(override).kind == kind


@pytest.mark.parametrize(("bounded", "is_allowed"), [("yes", False), ("no", True)])
def test_two_of_three_nodes_are_not_paused_at_once_after_a_bounded_nemesis(bounded, is_allowed):
    def pause(node, at_ms):
        return f'{{"at":"{at_ms}ms","pause":"{node}","duration":"400ms"}}'

    scenario = QUIET.replace(nemesis={"kinds": ["pause"], "bounded": bounded, "until": "900ms"})
    oracle = Oracle(failure_of(scenario, pause("node-0", 100)))

    def fails(at_ms):
        schedule = injection(1, pause("node-0", 100)), injection(2, pause("node-1", at_ms))
        return oracle.still_fails(scenario, schedule) is not None

    assert fails(500)
    assert fails(450) == is_allowed


def test_the_faults_of_the_scenario_are_listed_with_the_schedule():
    fault = {"at": "100ms", "pause": "node-0", "duration": "400ms"}

    text = failure_page(failure_of(QUIET.replace(faults=[fault])))

    assert "  1  at 100 ms, pause node-0 for 400 ms" in text
    assert "no other faults" in text
