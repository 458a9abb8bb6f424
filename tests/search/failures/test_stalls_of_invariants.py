"""An invariant expresses a deadline if it reads a clock, whatever names its code contains."""

import pytest

from paxos_des import Node, simulate
from paxos_des.search import Failure
from paxos_des.search.failures.fairness import is_stall


class Ticks(Node):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 0.1)

    def on_timer(self, _):
        self.ticks, self.ticked_at = self.ticks + 1, self.now
        self.set_timer("tick", 0.1)

    @property
    def is_late(self):
        return self.now > 0.25


class Counter:
    def __init__(self, now):
        self.now = now


def reads_now(nodes):
    assert nodes[0].now < 0.25


def reads_wall_clock(nodes):
    assert nodes[0].wall_clock < 0.25


def reads_property(nodes):
    assert not nodes[0].is_late


def reads_namesake(nodes):
    assert Counter(nodes[0].ticks).now < 3


@pytest.mark.parametrize(
    ("invariant", "expected"),
    [(reads_now, True), (reads_wall_clock, True), (reads_property, True), (reads_namesake, False)],
)
def test_only_an_invariant_that_reads_a_clock_is_a_stall(invariant, expected):
    kind = type("Watched", (Ticks,), {"invariants": (invariant,)})
    run = simulate("own", protocol=kind, clients=0, nemesis="none", stop_when="horizon")
    failure = Failure.of(run.scenario, run.schedule, run.first_violation.check)

    assert is_stall(run, run.first_violation) == expected
    assert is_stall(failure, failure.violation) == expected
