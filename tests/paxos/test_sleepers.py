"""Leaders that miss what is chosen, in whole clusters: they find out, and catch up."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from paxos_des import Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocols import registered

SCENARIO = Scenario(
    acceptors=3, leaders=2, initial_primaries="highest", phase1="stable", heartbeats="on",
    clients=1, requests=2_000, max_in_flight=50, window=50, delay="1ms", horizon="60s",
    stop_when="learned", grace_period="2s", first_contact="leader-1",
)  # fmt: skip
SLEEPS = ({"at": "0s", "fail": "leader-0"}, {"at": "1s", "heal": "leader-0"})


@pytest.fixture(autouse=True)
def _snapshotting() -> Iterator[ProtocolDefinition]:
    """Register the protocol with a replica, and snapshots every 100 slots."""
    spec = MULTI_PAXOS.replace(
        "snapshotting",
        leader=lambda name, settings, initial_primary: Leader(
            name,
            replace(settings, state_machine="kv", snapshot_interval=100),
            initial_primary,
        ),
    )
    with registered(spec) as protocol:
        yield protocol


@pytest.mark.parametrize("protocol", ["multi-paxos", "snapshotting"])
def test_a_woken_leader_comes_to_the_same_history(protocol: str) -> None:
    run = simulate(SCENARIO.replace(faults=SLEEPS, protocol=protocol), seed=1)

    slept, awake = run.leader_histories["leader-0"], run.leader_histories["leader-1"]
    assert run.finished
    assert run.stats.messages["CatchUpRequest"] == 4
    assert run.stats.messages["CatchUp"] == 4
    assert (slept.length, slept.hash) == (awake.length, awake.hash)
    assert slept.length == 2_000
    assert run.verdict == "ok"


def test_a_lost_leader_is_not_waited_for_and_gets_a_snapshot() -> None:
    late = ({"at": "0s", "fail": "leader-0"}, {"at": "30s", "heal": "leader-0"})
    scenario = SCENARIO.replace(faults=late, protocol="snapshotting", grace_period="40s")
    run = simulate(scenario, seed=1, record="trace")

    assert {node for node, _ in of(run, "truncate")} >= {"acceptor-0", "leader-1"}
    assert of(run, "install") == [("leader-0", 2_000)]
    assert run.leader_histories["leader-0"] == run.leader_histories["leader-1"]
    assert run.leader_histories["leader-1"].forgotten[0] == 2_000


def of(run: Run, event: str) -> list[tuple[str, Any]]:
    """Return the node and the slot of each entry of one event."""
    return [(entry["node"], entry.get("slot")) for entry in run.trace if entry["event"] == event]
