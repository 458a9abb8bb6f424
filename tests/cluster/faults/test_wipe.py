"""The fault `wipe`: a node restarts with an empty disk."""

from typing import NamedTuple

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError


class Life(NamedTuple):
    number: int


class CountsLives(Node):
    def on_start(self):
        self.storage["lives"] = self.storage.get("lives", 0) + 1
        self.emit(Life(self.storage["lives"]))


def lives(*faults, **keys):
    scenario = Scenario(
        protocol=CountsLives, nodes=1, clients=0, requests=0, stop_when="horizon", faults=faults,
        **keys,
    )  # fmt: skip
    events = []
    simulate(scenario, seed=0, extend=lambda cluster: cluster.trace.observe(Life, events.append))
    return [(one.time_us // 1000, one.what.number) for one in events]


CRASH = {"at": "10ms", "crash": "node-0", "duration": "10ms"}


def test_a_wiped_node_starts_anew_and_keeps_what_it_writes_afterwards():
    found = lives(CRASH, {"at": "30ms", "wipe": "node-0"}, CRASH | {"at": "40ms"})
    assert found == [(0, 1), (20, 2), (31, 1), (50, 2)]


def test_a_wipe_does_not_shorten_a_crash():
    assert lives(CRASH, {"at": "12ms", "wipe": "node-0"}) == [(0, 1), (20, 1)]


def test_a_wipe_brings_back_a_node_with_a_damaged_disk():
    damage, wipe = {"at": "5ms", "corrupt": "node-0"}, {"at": "30ms", "wipe": "node-0"}
    assert lives(damage, CRASH, wipe | {"duration": "5ms"}) == [(0, 1), (35, 1)]


def test_random_wipes_happen_only_on_request():
    rule = {"node": "*", "time_to_failure": "10s", "time_to_repair": "1s", "fault": "wipe"}
    for found in (lives(nemesis={"kinds": ["wipe"]}), lives(random_failures=[rule])):
        assert [number for _, number in found[:4]] == [1] * 4
    assert "wipe" not in Scenario(nemesis={}).nemesis.may_draw


def test_a_client_cannot_be_wiped():
    with pytest.raises(ScenarioError, match="got 'client-0'"):
        Scenario(faults=[{"at": "1s", "wipe": "client-0"}])


@pytest.mark.parametrize("check", ["agreement", "durability"])
@pytest.mark.parametrize(("kind", "verdict"), [("crash", "ok"), ("wipe", "violated")])
def test_paxos_survives_a_crash_of_one_acceptor_but_not_a_wipe(kind, verdict, check):
    faults = [
        {"at": "0s", "cut": ["leader-1", "acceptor-0"], "ways": "both"},
        {"at": "0s", "cut": ["leader-0", "acceptor-2"], "ways": "both"},
        {"at": "0s", "cut": ["leader-0", "leader-1"], "ways": "both"},
        {"at": "0s", "cut": ["leader-0", "acceptor-1"], "ways": "both", "duration": "200ms"},
        {"at": "100ms", kind: "acceptor-1", "duration": "10ms"},
    ]
    scenario = Scenario(
        acceptors=3, initial_primaries="all", clients=2, requests=2, first_contact="own",
        faults=faults,
    )  # fmt: skip
    assert simulate(scenario, seed=0, checks=[check]).verdict == verdict
