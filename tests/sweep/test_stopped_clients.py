"""An older table is only called wrong if one of its clients may have been down."""

from typing import get_args

from paxos_des import Scenario
from paxos_des.migrations.sweep_tables import may_stop_clients
from paxos_des.scenario.nemesis_config import ListedKind


def stops_clients(**nemesis):
    return may_stop_clients(Scenario(nemesis=nemesis, transport="ordered").to_dict())


def test_only_a_nemesis_that_crashes_or_pauses_nodes_can_stop_a_client():
    kinds = [
        kind for kind in get_args(ListedKind) if may_stop_clients({"nemesis": {"kinds": [kind]}})
    ]

    assert kinds == ["crash", "crash-loop", "pause"]
    assert stops_clients(kinds="swarm")
    assert stops_clients(kinds=["cut", "pause"])
    assert not stops_clients(kinds="all", without=kinds)
