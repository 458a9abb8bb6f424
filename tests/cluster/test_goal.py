"""What ends a run: everything that was to be learned is learned, in whatever way."""

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.stop_condition import StopCondition
from paxos_des.node.runtime.events import InstallEvent, SnapshotEvent
from paxos_des.paxos.types import Command, Slot
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.events import CompleteEvent, LearnEvent, RestartEvent
from paxos_des.sim.trace import Trace

pytestmark = pytest.mark.smoke
L0, L1 = "leader-0", "leader-1"
X, Y = (Command("client-0", number, ("put", "x", number)) for number in range(2))


class Telling:
    """A goal, and what it is told."""

    def __init__(self) -> None:
        self.trace = Trace("nothing")
        self.goal = StopCondition(
            Scenario(requests=2, stop_when="learned", state_machine="kv"),
            DeterministicEnvironment(),
            self.trace,
        )
        for command, slot in ((X, 0), (Y, 2)):
            self.trace.add(CompleteEvent, 0, "client-0", command, "ok", slot)

    def learn(self, leader: str, slot: Slot, value: object) -> None:
        self.trace.add(LearnEvent, 0, leader, slot, value)

    def install(self, leader: str, slot: Slot) -> None:
        self.trace.add(InstallEvent, 0, leader, slot, "hash", L1)


def test_a_snapshot_counts_for_the_slots_that_it_covers() -> None:
    told = Telling()
    for slot, value in enumerate((X, "noop", Y)):
        told.learn(L1, slot, value)
    told.learn(L0, 2, Y)
    told.learn(L0, 2, Y)

    assert not told.goal.is_met
    told.install(L0, 2)
    assert told.goal.is_met


def test_a_leader_that_restarts_has_what_its_snapshot_holds() -> None:
    told = Telling()
    told.trace.add(SnapshotEvent, 0, L0, 2, "hash")
    told.trace.add(RestartEvent, 0, L0)
    for slot, value in enumerate((X, "noop", Y)):
        told.learn(L1, slot, value)
    told.learn(L0, 2, Y)

    assert not told.goal.is_met
    told.trace.add(SnapshotEvent, 0, L0, 2, "hash")
    assert told.goal.is_met


def test_a_leader_that_is_down_is_not_waited_for() -> None:
    told = Telling()
    for slot, value in enumerate((X, "noop", Y)):
        told.learn(L1, slot, value)

    assert not told.goal.is_met
    told.goal.ignore_leader(L0)
    assert told.goal.is_met


def test_few_slots_are_waited_for_where_nodes_have_disks() -> None:
    """With disks, the run ended at once: nothing was learned, and nothing was to be learned."""
    run = simulate(Scenario.named("duel").replace(disks="on"), schedule=[])

    assert run.finished
    assert [history.length for history in run.leader_histories.values()] == [1, 1]


def test_without_answers_none_is_waited_for() -> None:
    goals = {}
    for has_answers in (True, False):
        trace = Trace("nothing")
        goals[has_answers] = StopCondition(
            Scenario(requests=2, stop_when="learned"),
            DeterministicEnvironment(),
            trace,
            has_answers=has_answers,
        )
        for leader in (L0, L1):
            for slot, value in enumerate((X, Y)):
                trace.add(LearnEvent, 0, leader, slot, value)

    assert goals[False].is_met
    assert not goals[True].is_met


class Late(Node):
    """Answers requests, and learns a value after half a second."""

    def on_start(self):
        self.set_timer("learn", 0.5)

    def on_timer(self, _name):
        self.learned(0, self.value())

    def on_request(self, request):
        self.reply(request)

    def value(self):
        return "same"


class Disagrees(Late):
    def value(self):
        return self.name


def test_a_run_without_requests_finds_a_late_bug():
    good, bad = (simulate(Scenario(protocol=one, requests=0)) for one in (Late, Disagrees))

    assert (good.verdicts["agreement"], bad.verdicts["agreement"]) == ("ok", "violated")


@pytest.mark.filterwarnings("ignore:.*no effect")
@pytest.mark.parametrize(
    ("keys", "end_us"),
    [
        ({}, 2_000_000),
        ({"faults": [{"at": "1ms", "crash": "node-0"}]}, 2_000_000),
        ({"stop_when": "learned"}, 500_000),
        ({"grace_period": "1s"}, 1_000_000),
        ({"nemesis": {"kinds": ["cut"], "until": "700ms"}}, 700_000),
        ({"faults": [{"at": "1s", "request": "client-0"}]}, 1_002_000),
    ],
)
def test_a_run_without_requests_does_not_end_as_it_begins(keys, end_us):
    run = simulate(Scenario(protocol=Late, requests=0, delay="1ms", horizon="2s", **keys))

    assert run.stats.simulated_us == end_us
