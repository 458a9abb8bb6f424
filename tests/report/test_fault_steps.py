from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.report.page.page import tell
from paxos_des.scenario.faults import fault


@dataclass(frozen=True)
class Ping:
    pass


@dataclass(frozen=True)
class Echo:
    pass


class Pinger(Node):
    """node-0 sends at 10 ms, and the others answer at 11 ms."""

    def on_start(self):
        if self.name == "node-0":
            self.set_timer("ping", 0.01)

    def on_timer(self, _):
        self.send(self.peers, Ping())

    def on_message(self, sender, message):
        if isinstance(message, Ping):
            self.send(sender, Echo())


def run_with(*tables):
    scenario = Scenario(protocol=Pinger, requests=0, delay="1ms", horizon="50ms", disks="on")
    faults = [injection(at, fault(one, "").to_text()) for at, one in enumerate(tables, 1)]
    return simulate(scenario, schedule=faults)


APART = [["node-0", "node-2"], ["node-1"]]


@pytest.mark.parametrize(
    ("table", "ending"),
    [
        ({"partition": APART}, ", so node-1 is cut off when it answers a Ping with an Echo"),
        (
            {"cut": ["node-2", "node-0"]},
            ", so node-2 is not heard by node-0 when it answers a Ping with an Echo",
        ),
        (
            {"hold": ["node-*", "node-0"]},
            (
                ", so node-1 is heard late by node-0 when it answers a Ping with an Echo, "
                "and again later"
            ),
        ),
        (
            {"partition": [["node-0"], ["node-2"]]},
            ", so node-2 is cut off from node-0 when it answers a Ping with an Echo",
        ),
        ({"crash": "node-0"}, "crash node-0, after it sends a Ping after a timeout"),
        ({"pause": "node-1"}, "pause node-1"),
        ({"cut": ["node-1", "node-2"]}, "from node-1 to node-2"),
        ({"cut": ["node-2", "node-0"], "duration": "500us"}, "for 500 µs"),
    ],
)
def test_the_words_of_a_fault_name_the_step_that_it_affects(table, ending):
    (words,) = run_with({"at": "10500us", **table}).words.overrides
    assert words.endswith(ending)


def test_a_fault_that_was_healed_before_a_step_does_not_name_it():
    link = ["node-2", "node-0"]
    run = run_with({"at": "1ms", "cut": link}, {"at": "2ms", "heal": link})
    assert "Echo" not in run.words.overrides[0]


def test_the_page_names_the_step():
    story = tell(run_with({"at": "11ms", "partition": APART}))
    assert any("when it answers a Ping with an Echo" in step.text[0] for step in story.steps)
