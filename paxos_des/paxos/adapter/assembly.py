"""Makes the configuration of the roles, and some nodes, from a scenario."""

from collections.abc import Callable
from dataclasses import fields, replace
from itertools import pairwise
from typing import Any

from paxos_des.cluster.cluster import once_per_scenario
from paxos_des.cluster.workload import client_config
from paxos_des.names import NodeId, index_of
from paxos_des.node.runtime.client import Client, Workload
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.settings import asked_for, settings_of
from paxos_des.scenario.scenario import Scenario


@once_per_scenario
def cluster_config(scenario: Scenario) -> ClusterConfig:
    """Return what the roles are told of their scenario: mostly, its keys."""
    keys: dict[str, Any] = {
        field.name: getattr(scenario, field.name)
        for field in fields(ClusterConfig)
        if field.name not in ("session_window", "may_crash")
    }
    for name in ("max_slots", "snapshot_interval", "reconfiguration_lag"):
        keys[name] = keys[name] if isinstance(keys[name], int) else None
    settings = settings_of(scenario)
    in_flight = scenario.max_in_flight
    keys.update(
        leaders=scenario.leader_names,
        acceptors=settings.member_names,
        standby_acceptors=scenario.acceptor_names[settings.acceptors :],
        quorums=settings.quorum_system,
        session_window=None if in_flight == "all" else in_flight,
        may_crash=scenario.has_disks,
    )
    return ClusterConfig(**keys)


def make_acceptor(
    _: NodeId, settings: ClusterConfig, kind: Callable[..., Acceptor] = Acceptor
) -> Acceptor:
    duration_us = settings.lease_duration_us if settings.reads == "lease" else None
    return kind(settings.leaders, lease_duration_us=duration_us)


def make_operator(scenario: Scenario, name: NodeId) -> Client:
    """Return a client that requests reconfigurations; simultaneous ones have a client each."""
    settings = settings_of(scenario)
    number = index_of(name) - scenario.clients
    own = [
        (change.at_us, change.of(before))
        for rank, change, before in asked_for(settings.reconfigurations, settings.member_names)
        if rank == number
    ]
    sets = tuple(names for _, names in own)
    at_us = (0, *(when_us for when_us, _ in own))
    habits = replace(
        client_config(scenario),
        max_in_flight=1,
        retries=True,
        arrivals="open",
        waits_us=tuple(later - one for one, later in pairwise(at_us)),
    )
    workload = Workload(
        len(sets),
        lambda sequence: ("reconfigure", sets[sequence]),
        lambda _: settings.leader_names[-1 - number % len(settings.leader_names)],
    )
    return Client(name, settings.leader_names, workload, habits)
