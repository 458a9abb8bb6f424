"""The parts of a cluster whose scenario selects a rule of an earlier release.

Each old rule is a subclass of today's part. The keys are independent, so any may be combined.
"""

from functools import cache, partial
from typing import Any, TypeVar, cast

from paxos_des.cluster.cluster import Builder, Cluster, PreparedScenario
from paxos_des.cluster.faults.fault_injector import FaultInjector
from paxos_des.compat.old_choices import NETWORKS, UnreliableDisk
from paxos_des.compat.old_inboxes import opens_inbox
from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.node.runtime.roster import Roster
from paxos_des.scenario.protocol.history import LeaderHistory
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.disk import Disk, DiskFaultModel
from paxos_des.sim.machine import Machine
from paxos_des.sim.processes import Processes
from paxos_des.sim.storage import When
from paxos_des.support.first_release import compat, has_old_hooks

T = TypeVar("T")


def with_rule(kind: type[T], rule: type[T]) -> type[T]:
    """Return a subclass of `kind` that also has the overrides of `rule`."""
    return _subclass(cast("type", rule), cast("type", kind))


@cache
def _subclass(*bases: type) -> type:
    return type(bases[-1].__name__, bases, {})


class _OverlappingCrashes(FaultInjector):
    """`crash_rules = "v1"`: crashes of one node take no notice of each other."""

    def _end_brief_crash(self, name: NodeId) -> None:
        self._machines[name].restart()

    def _stop_waiting(self, name: NodeId, number: int) -> None: ...

    def _update_hold(self, name: NodeId, number: int, when: When) -> None: ...

    def _share_crash(self, machine: Machine, holds: dict[int, Any]) -> None: ...


class _SameSeeds(Machine):
    """`default_random = "same"`: in the default schedule, all nodes draw the same numbers."""

    def random_seed(self) -> int | str:
        self.has_drawn = True
        return self.choices.random_seed(self.name, self._lives)


class _GuessingProcesses(Processes):
    def _needs_inbox(self, function: str, /) -> bool:
        return super()._needs_inbox(function) and opens_inbox(type(self._machine.node), function)


class _GuessedInboxes(Machine):
    """`inbox_rules = "v1"`."""

    processes_type = _GuessingProcesses


class OldBuilder(Builder):
    """Makes the old part for each key that asks for it, and otherwise today's."""

    def __init__(self, scenario: Scenario) -> None:
        self._has_hooks = has_old_hooks(scenario.definition)
        self._disk_faults = scenario.disk_faults
        self.network_type = NETWORKS.get(scenario.transport, self.network_type)
        if scenario.crash_rules == "v1":
            self.injector_type = _OverlappingCrashes
        if scenario.default_random == "same":
            self.machine_type = with_rule(self.machine_type, _SameSeeds)
        if scenario.inbox_rules == "v1":
            self.machine_type = with_rule(self.machine_type, _GuessedInboxes)

    def make_roster(self, cluster: Cluster, prepared: PreparedScenario) -> Roster:
        roster = super().make_roster(cluster, prepared)
        roster.restores_early &= cluster.scenario.role_rules != "v1"
        return roster

    def make_node(self, cluster: Cluster, name: NodeId) -> Node | type[Node]:
        create = partial(super().make_node, cluster)
        if self._has_hooks and name not in cluster.scenario.client_names:
            create = partial(compat("old_hooks").old_node, cluster)
        if cluster.scenario.progress_rules == "v1":
            create = partial(compat("old_progress").create_with_old_rules, create)
        return create(name)

    def make_disk(self, machine: Machine, model: DiskFaultModel) -> Disk:
        disk, faults = super().make_disk(machine, model), self._disk_faults
        if faults.corrupt or faults.fsync_fails or faults.misdirected:
            assert machine.stable_storage is not None, machine.name
            return UnreliableDisk.install(machine.stable_storage, model, faults)
        return disk

    def histories(self, cluster: Cluster) -> dict[NodeId, LeaderHistory]:
        if self._has_hooks:
            return dict(compat("old_hooks").old_histories(cluster))
        return super().histories(cluster)
