"""The parts of a cluster whose scenario selects a rule of an earlier release.

Each old rule is a subclass of today's part. The keys are independent, so any may be combined.
"""

from dataclasses import replace
from functools import cache, partial
from typing import Any, TypeVar, cast

from paxos_des.checks.suite import Suite
from paxos_des.checks.voting import Voting
from paxos_des.cluster.builder import Builder, ClusterParts
from paxos_des.cluster.faults.fault_injector import FaultInjector
from paxos_des.cluster.workload import retries_early
from paxos_des.compat.node_patches import create_patched
from paxos_des.compat.old_choices import NETWORKS, UnreliableDisk
from paxos_des.compat.old_inboxes import opens_inbox
from paxos_des.compat.old_timers import RefusedLongTimers, RoundedTime, TiedTimeouts
from paxos_des.compat.old_values import (
    DeclaredValues,
    RosterWithAttributes,
    RuntimeWithAttributes,
    RuntimeWithFields,
    TracedAttributes,
)
from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.node.runtime.client import ClientConfig, PendingRequest
from paxos_des.node.runtime.connecting_client import ConnectingClient
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.node.storage import KEPT_WRITES
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocol.history import LeaderHistory
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.disk import Disk, DiskFaultModel
from paxos_des.sim.events import SendEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import Link, Network
from paxos_des.sim.processes import Processes
from paxos_des.sim.storage import When
from paxos_des.support.first_release import compat, has_old_hooks

T = TypeVar("T")


def with_rule(kind: type[T], rule: type[T]) -> type[T]:
    """Return a subclass of `kind` that also has the overrides of `rule`."""
    return _subclass(cast("type", rule), cast("type", kind))


@cache
def _subclass(*bases: type) -> type:
    return type(bases[-1].__name__, bases, {"__slots__": ()})


def _with_runtime(machine: type[Machine], rule: type[Runtime]) -> type[Machine]:
    return with_rule(machine, _machine_for(cast("type", with_rule(machine.runtime_type, rule))))


@cache
def _machine_for(runtime: type) -> type[Machine]:
    return type("Machine", (Machine,), {"__slots__": (), "runtime_type": runtime})


class _OverlappingCrashes(FaultInjector):
    """`crash_rules = "v1"`: crashes of one node take no notice of each other."""

    def _end_brief_crash(self, name: NodeId) -> None:
        self._machines[name].restart()

    def _stop_waiting(self, name: NodeId, number: int) -> None: ...

    def _update_hold(self, name: NodeId, number: int, when: When) -> None: ...

    def _share_crash(self, machine: Machine, holds: dict[int, Any]) -> None: ...


class _SameSeeds(Machine):
    """`default_random = "same"`: in the default schedule, all nodes draw the same numbers."""

    __slots__ = ()  # `break_cycles` changes the class, which requires the same layout

    def random_seed(self) -> int | str:
        self.has_drawn = True
        return self.choices.random_seed(self.name, self._lives)


class _GuessingProcesses(Processes):
    def _create_process(self, steps: Any, name: str) -> None:  # noqa: ANN401 - as in the base class
        node, runtime = self._machine.node, self._machine.runtime
        is_undecided = runtime.inbox is None and runtime.lacks_handler
        if is_undecided and opens_inbox(type(node), steps.__name__):
            runtime.open_inbox()
        self._add(name, self._run(node, steps, name))


class _GuessedInboxes(Machine):
    """`inbox_rules = "v1"`: the node's source decides whether early messages are kept."""

    __slots__ = ()
    processes_type = _GuessingProcesses


class _LossyLoops(Network):
    """`rules = 3`: an override can lose or duplicate a node's message to itself."""

    def _is_reliable(self, link: Link) -> bool:  # noqa: ARG002 - as in the base class
        return False


class _LosesOwnMessages(Machine):
    """`rules = 3`: a failed node loses its messages to itself."""

    __slots__ = ()

    def keeps_while_failed(self, envelope: SendEvent) -> bool:  # noqa: ARG002 - as in the base class
        return False


class _StubbornClient(ConnectingClient):
    """`rules = 2`: a client may stay with a silent node that it asked after a slow server."""

    def _correct_guess(self) -> bool:
        return False


class _PatientClient(StickyClient):
    """`rules = 1`: a sticky client never retries early, and rarely moves after a retry."""

    def _contact_after_retry(self, asking: PendingRequest, responder: NodeId) -> NodeId | None:
        may_move = self._contact is None or asking.was_redirected
        return responder if may_move and responder == asking.leader else self._contact


class _StrictVoting(Voting):
    def _needs_phase_1(self, slot: object, value_key: bytes) -> bool:  # noqa: ARG002 - as in the base class
        return True


class StrictSuite(Suite):
    """`rules = 1`: even a vote for the chosen value needs a quorum of promises."""

    voting_type = _StrictVoting


def _with_old_bug(protocol: ProtocolDefinition, scenario: Scenario) -> ProtocolDefinition:
    """`mutant_rules = "v1"`: return the protocol that creates the servers."""
    if scenario.mutant_rules == "v1" and protocol.has_corrected_bug(scenario):
        # Without a `bug`, the mutant's roles run even if the settings do not suit them.
        protocol = replace(compat("old_mutants").with_second_bug(protocol), bug="")
    return protocol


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
        if scenario.rules <= 3:  # noqa: PLR2004 - a version
            self.network_type = with_rule(self.network_type, _LossyLoops)
            self.machine_type = with_rule(self.machine_type, _LosesOwnMessages)
        if scenario.rules == 2 and retries_early(scenario):  # noqa: PLR2004 - a version
            self.sticky_type = _StubbornClient
        if scenario.rules == 1:  # the older rules below take precedence
            self.sticky_type = _PatientClient
            self.machine_type = with_rule(self.machine_type, TiedTimeouts)
            self.machine_type = with_rule(self.machine_type, TracedAttributes)
            self.machine_type = _with_runtime(self.machine_type, RuntimeWithAttributes)
            self.roster_type = with_rule(self.roster_type, RosterWithAttributes)
        if scenario.timer_rules == "v1":
            self.machine_type = with_rule(self.machine_type, RoundedTime)
            self.roster_type = with_rule(self.roster_type, RefusedLongTimers)
        if scenario.value_rules == "v1":
            self.machine_type = with_rule(self.machine_type, DeclaredValues)
            self.machine_type = _with_runtime(self.machine_type, RuntimeWithFields)

    def make_node(
        self, cluster: ClusterParts, clients: ClientConfig, name: NodeId
    ) -> Node | type[Node]:
        scenario = cluster.scenario
        if scenario.role_rules == "v1" and KEPT_WRITES.get():
            KEPT_WRITES.set(())  # a role's storage is empty in `__init__`
        protocol = _with_old_bug(cluster.protocol, scenario)
        if name in scenario.client_names:
            create = partial(super().make_node, cluster, clients)
        elif self._has_hooks:
            create = partial(compat("old_hooks").old_node, protocol, cluster)
        else:
            create = partial(protocol.make_server, scenario)
        if scenario.progress_rules == "v1":
            create = partial(create_patched, compat("old_progress").use_old_progress, create)
        if scenario.override_rules == "v1":
            create = partial(create_patched, compat("old_overrides").ignore_overrides, create)
        return create(name)

    def unused_classes(self, scenario: Scenario) -> tuple[str, ...]:
        return _with_old_bug(scenario.definition, scenario).unused_classes(scenario)

    def make_disk(self, machine: Machine, model: DiskFaultModel) -> Disk:
        disk, faults = super().make_disk(machine, model), self._disk_faults
        if faults.corrupt or faults.fsync_fails or faults.misdirected:
            assert machine.stable_storage is not None, machine.name
            return UnreliableDisk.install(machine.stable_storage, model, faults)
        return disk

    def histories(self, cluster: ClusterParts) -> dict[NodeId, LeaderHistory]:
        if self._has_hooks:
            return dict(compat("old_hooks").old_histories(cluster))
        return super().histories(cluster)
