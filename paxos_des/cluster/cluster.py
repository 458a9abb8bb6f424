"""The cluster of one run: machines, the network between them, and the faults."""

from collections.abc import Callable
from dataclasses import fields, replace
from functools import partial, wraps
from operator import itemgetter
from typing import Any, NamedTuple, TypeVar

from simpy import Process

from paxos_des.cluster.failure_repair import FailureRepairProcess
from paxos_des.cluster.fault_injector import FaultInjector
from paxos_des.cluster.forbidden_calls import Replacement, forbidden_calls, replacements_for
from paxos_des.cluster.nemesis import FaultTolerance, Nemesis
from paxos_des.cluster.own_node import OwnProtocol
from paxos_des.cluster.stop_condition import StopCondition
from paxos_des.cluster.workload import client_config, client_of, workload_of
from paxos_des.names import NodeId, index_of
from paxos_des.node import Node
from paxos_des.paxos.client import ClientConfig
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.quorum import MAJORITY_FROM
from paxos_des.scenario.faults import TRUE_RATE_PPM
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.scenario.protocols import protocol_named
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.topology import Topology
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.clock import NodeClock
from paxos_des.sim.delays import Constant
from paxos_des.sim.disk import DiskFaultModel
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.event_kinds import event_of_call
from paxos_des.sim.events import DropEvent, EndEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import LinkConfig, Network, NetworkPlan
from paxos_des.sim.pump import AdversarialPump
from paxos_des.sim.trace import Trace

T = TypeVar("T")


def once_per_scenario(function: Callable[[Scenario], T]) -> Callable[[Scenario], T]:
    """Keep the result of a function in the scenario, like a cached property. `lru_cache` would hash
    the whole scenario at each run.
    """
    name = f"the result of {function.__name__}"

    @wraps(function)
    def find(scenario: Scenario) -> T:
        kept = scenario.__dict__
        if name not in kept:
            kept[name] = function(scenario)
        found: T = kept[name]
        return found

    return find


class PreparedScenario(NamedTuple):
    """What all runs of a scenario share."""

    topology: Topology
    plan: NetworkPlan
    settings: ClusterConfig
    client_config: ClientConfig
    first_primary: NodeId | None  # for leaders that are not told to be one themselves
    replacements: tuple[Replacement, ...]  # see `forbidden_calls`


@once_per_scenario
def prepare(scenario: Scenario) -> PreparedScenario:
    """Return what all runs of a scenario share: half of a short run is set-up."""
    settings, topology = cluster_config(scenario), roles_of(scenario)
    return PreparedScenario(
        topology,
        _plan(scenario, topology),
        settings,
        client_config(scenario, settings),
        max(scenario.primary_names, key=index_of, default=None),
        replacements_for(scenario.protocol),
    )


def roles_of(scenario: Scenario) -> Topology:
    """Return the roles of a scenario with the links of its protocol, which is registered by now."""
    return replace(scenario.roles, acceptors_talk=protocol_named(scenario.protocol).acceptors_talk)


def cluster_config(scenario: Scenario) -> ClusterConfig:
    """Return what the roles are told of their scenario: mostly, its keys."""
    keys: dict[str, Any] = {
        field.name: getattr(scenario, field.name, None) for field in fields(ClusterConfig)
    }
    for name in ("max_slots", "snapshot_interval", "reconfiguration_lag"):
        keys[name] = keys[name] if isinstance(keys[name], int) else None
    in_flight = scenario.max_in_flight
    return ClusterConfig(
        **keys
        | {
            "leaders": scenario.leader_names,
            "acceptors": scenario.member_names,
            "standby_acceptors": scenario.acceptor_names[scenario.acceptors :],
            "quorums": scenario.quorum_system,
            "session_window": None if in_flight == "all" else in_flight,
            "may_crash": scenario.has_disks,
        }
    )


def assumptions_of(scenario: Scenario, model: NemesisConfig) -> FaultTolerance:
    """Return what the nemesis's bound has to know: clocks matter where there are leases."""
    least = MAJORITY_FROM if scenario.is_own else 1
    sets = [members for members in scenario.voters if len(members) >= least]
    drift_ppm = round(scenario.max_clock_drift * TRUE_RATE_PPM)
    return FaultTolerance(
        roles_of(scenario),
        tuple((members, scenario.quorums.system(len(members))) for members in sets),
        model.until_us,
        drift_ppm if scenario.reads == "lease" else None,
        scenario.failed_names,
    )


def _plan(scenario: Scenario, roles: Topology) -> NetworkPlan:
    """Prepare the links of a scenario for all its runs."""
    links = [(*pair, scenario.link_model(*pair)) for pair in roles.pairs()]
    if scenario.is_own:  # what a node sends to itself is never lost
        links += [(name, name, TO_ITSELF) for name in scenario.leader_names]
    return NetworkPlan(links)


TO_ITSELF = LinkConfig(Constant(1))


class Cluster:
    """The machines, links and faults of a scenario, in an environment of their own.

    Stock processes, resources and stores of SimPy may be put into `env`. If it is a
    `ScheduledEnvironment`, a scheduler chooses the next event.
    """

    def __init__(
        self,
        scenario: Scenario,
        choices: ChoiceSource,
        trace: Trace,
        env: DeterministicEnvironment | None = None,
    ) -> None:
        protocol = self._protocol = protocol_named(scenario.protocol)
        prepared = self._prepared = prepare(scenario)
        self.scenario = scenario
        self.trace = trace
        self.env = DeterministicEnvironment() if env is None else env
        self.network = Network(self.env, trace, choices, prepared.plan)
        self.stop_condition = StopCondition(
            scenario, self.env, trace, has_answers=protocol.client is None
        )
        self.choices = choices
        self.own_protocol = None
        if protocol.kinds is not None:
            trace.uses_own_types = True
            self.own_protocol = OwnProtocol(protocol.kinds, scenario.groups, scenario.horizon_us)
        self.machines: dict[NodeId, Machine] = {}  # in the order of `Scenario.node_names`
        for name in scenario.node_names:
            self._add(name, partial(self._create, name))
        self.fault_injector: FaultInjector | None = None
        self.nemesis: Nemesis | None = None
        has_faults = scenario.faults or scenario.random_failures or choices.injected_faults
        if has_faults or scenario.nemesis is not None:
            self._add_faults(scenario)

    @property
    def leaders(self) -> dict[NodeId, Node]:
        return {name: self.machines[name].node for name in self.scenario.leader_names}

    @property
    def processes(self) -> dict[str, Process]:
        """The SimPy processes that the nodes have now, by name: `leader-0`,
        `leader-0/heartbeat-sender`, and so on. Those of a node that is down have ended.
        """
        return {
            process.name: process
            for machine in self.machines.values()
            for process in (machine.processes.main, *machine.processes.others.values())
        }

    def run(self) -> None:
        """Start all nodes and simulate up to the stop condition or the horizon."""
        with forbidden_calls(self._prepared.replacements):
            self.start()
            self.env.run(until=self.scenario.horizon_us)
            self.end()

    def end(self) -> None:
        """Add to the trace that the run is over, and which messages were not handled."""
        if not self.trace.is_recording:
            return
        for machine in self.machines.values():
            machine.backlog.drop_unhandled()
        due = [call for call in self.env.calls() if call[0] == self.env.now]
        for call in sorted(due, key=itemgetter(1)):
            event = event_of_call(call)
            if event is not None and event.kind == "deliver":
                self.trace.add(DropEvent, self.env.now, event.node, call[3].index, "end")
        self.trace.add(EndEvent, self.env.now, "")

    def start(self) -> None:
        """Start all nodes."""
        self.network.connect(self.machines)
        for name in self.scenario.failed_names:
            self.machines[name].fail()
        for machine in self.machines.values():
            machine.start()
        self.stop_condition.check()

    def break_cycles(self) -> None:
        """Break reference cycles, so that the run is freed as soon as it is over. Finding them
        would take the garbage collector a seventh of the time of a short run.
        """
        for machine in self.machines.values():
            machine.break_cycles()
        self.stop_condition.break_cycles()
        self.network.break_cycles()
        self.env.clear()

    def _add(self, name: NodeId, create: Callable[[], Node]) -> None:
        scenario, pump = self.scenario, None
        if scenario.pump != "plain" and name not in scenario.client_names:
            pump = partial(AdversarialPump, wait_us=scenario.pump_wait_us, skip=scenario.pump_skip)
        machine = Machine(name, create, self.network, self._on_change, pump)
        self.machines[name] = machine
        if scenario.has_disks:
            model = DiskFaultModel(fsync=scenario.fsync, torn=scenario.disk_faults.torn)
            disk = machine.use_disk(model)
            disk.ignores_failures = self._protocol.failed_fsync == "ignore"
            disk.truncates_at_rot = self._protocol.corrupt_disk == "truncate"
        if scenario.has_clocks:
            machine.timers.use_clock(NodeClock(self.env, *scenario.clock_of(name)))

    def _create(self, name: NodeId) -> Node:
        scenario, choices, protocol = self.scenario, self.choices, self._protocol
        _, _, settings, config, first_primary, _ = self._prepared
        if name in scenario.client_names:
            if protocol.client is None:
                return client_of(scenario, settings, name, choices, config)
            return protocol.client(name, settings, workload_of(scenario, name, choices))
        if self.own_protocol is not None:
            return self.own_protocol.create(name)
        if name in scenario.acceptor_names:
            return protocol.acceptor(name, settings)
        primary = name if name in scenario.primary_names else first_primary
        return protocol.leader(name, settings, primary)

    def _add_faults(self, scenario: Scenario) -> None:
        """Schedule the faults of the scenario and of the schedule, and what draws random ones."""
        roles, choices = self._prepared.topology, self.choices
        injector = self.fault_injector = FaultInjector(
            roles, self.machines, self.network, self.stop_condition.await_request
        )
        injector.schedule(scenario.faults)
        injector.schedule_chosen(choices)
        if scenario.random_failures and choices.random is not None:
            FailureRepairProcess(scenario.random_failures, roles, injector, choices)
        if scenario.nemesis is not None:
            assumptions = assumptions_of(scenario, scenario.nemesis)
            self.nemesis = Nemesis(scenario.nemesis, assumptions, injector, choices)
            self.stop_condition.await_nemesis(scenario.nemesis.until_us)

    def _on_change(self, name: NodeId) -> None:
        """Wait for a leader that can learn, and for no other."""
        machine = self.machines[name]
        if machine.is_failed or not machine.is_up:
            self.stop_condition.ignore_leader(name)
        else:
            self.stop_condition.await_leader(name)
