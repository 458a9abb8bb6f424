"""Creates the parts of a cluster.

`builder_of` is the only place where a cluster's rules are selected. A scenario that asks for the
behaviour of an earlier release gets a subclass from `compat`, which substitutes the old parts.
"""

from operator import attrgetter
from typing import Any, Protocol

from paxos_des.cluster.faults.fault_injector import FaultInjector
from paxos_des.cluster.workload import client_of
from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.node.runtime.client import ClientConfig
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.scenario.keys import FIELDS
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocol.history import LeaderHistory
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.disk import Disk, DiskFaultModel
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import Network
from paxos_des.support.first_release import compat, has_old_hooks

_rules_of = attrgetter("default_random", *(key for key in FIELDS if key.endswith("rules")))
_CURRENT_RULES = _rules_of(Scenario)


class ClusterParts(Protocol):
    """What a builder reads from a `Cluster`."""

    scenario: Scenario
    protocol: ProtocolDefinition
    choices: ChoiceSource
    roster: Roster

    @property
    def leaders(self) -> dict[NodeId, Any]: ...


class Builder:
    """Creates the parts of a cluster. All runs of a scenario share one builder."""

    network_type = Network
    roster_type = Roster
    machine_type = Machine
    injector_type = FaultInjector
    sticky_type: type[StickyClient] | None = None  # by default, the scenario decides

    def make_node(
        self, cluster: ClusterParts, clients: ClientConfig, name: NodeId
    ) -> Node | type[Node]:
        scenario = cluster.scenario
        if name in scenario.client_names:
            return client_of(scenario, None, name, cluster.choices, clients, self.sticky_type)
        return cluster.protocol.make_server(scenario, name)

    def make_disk(self, machine: Machine, model: DiskFaultModel) -> Disk:
        return machine.use_disk(model)

    def unused_classes(self, scenario: Scenario) -> tuple[str, ...]:
        """Return a warning for each of the protocol's classes that `make_node` never uses."""
        return scenario.definition.unused_classes(scenario)

    def histories(self, cluster: ClusterParts) -> dict[NodeId, LeaderHistory]:
        return cluster.protocol.histories_of(cluster.leaders, cluster.roster)


def selects_old_rule(scenario: Scenario) -> bool:
    """Return whether a scenario undoes one of the corrections in `corrected_rules`."""
    return _rules_of(scenario) != _CURRENT_RULES


def builder_of(scenario: Scenario) -> Builder:
    disks = scenario.disk_faults
    if (
        selects_old_rule(scenario)
        or scenario.transport not in ("datagram", "ordered")
        or any((disks.corrupt, disks.fsync_fails, disks.misdirected))
        or has_old_hooks(scenario.definition)
    ):
        builder: Builder = compat("old_rules").OldBuilder(scenario)
        return builder
    return Builder()
