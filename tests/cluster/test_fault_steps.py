from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import fault

pytestmark = pytest.mark.smoke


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


def run_with(*tables, nodes=3):
    scenario = Scenario(
        protocol=Pinger, nodes=nodes, requests=0, delay="1ms", horizon="50ms", disks="on"
    )
    faults = [injection(at, fault(one, "").to_text()) for at, one in enumerate(tables, 1)]
    return simulate(scenario, schedule=faults)


APART = [["node-0", "node-2"], ["node-1"]]


@pytest.mark.parametrize(
    ("groups", "isolated"),
    [
        (APART, "node-1"),
        (APART[::-1], "node-1"),
        ("primary-alone", "node-2"),
        ([["node-0"], ["node-2"]], ""),
        ([["node-0"], ["node-1"], ["node-2"]], ""),
    ],
)
def test_a_node_is_called_isolated_if_just_its_links_to_the_others_are_cut(groups, isolated):
    (words,) = run_with({"at": "1ms", "partition": groups}).words.overrides
    assert words.partition("isolate ")[2] == (isolated and f"{isolated} from the other nodes")


def test_a_node_that_still_reaches_another_is_not_called_isolated():
    assert "isolate" not in run_with({"at": "1ms", "partition": APART}, nodes=4).words.overrides[0]
