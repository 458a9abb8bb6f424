"""The faults that a nemesis with `ends = "own"` skips: they would undo those of the scenario.

Most faults add to each other: a node that two faults have crashed restarts when both are over. But
a restart also ends a pause, and the faults that wait for a write. And a clock has only one rate.
"""

from fnmatch import fnmatchcase

from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.script_rules import possible_takers
from paxos_des.sim.fault_kinds import FaultKind


def spared_nodes(scenario: Scenario, nemesis: NemesisConfig) -> frozenset[tuple[FaultKind, NodeId]]:
    """Return kinds of fault, each with a node that must not get it. `crash` stands for all kinds
    that end with a restart.
    """
    if nemesis.ends != "own":
        return frozenset()
    spared: set[tuple[FaultKind, NodeId]] = set()
    rules = scenario.random_failures
    outages = [Fault(0, rule.fault, (name,)) for rule in rules for name in rule.names]
    for fault in (*scenario.faults, *outages):
        if fault.kind == "clock-rate":
            spared.update(("clock-rate", name) for name in possible_targets(scenario, fault))
        elif fault.kind == "pause" or (fault.waits_for_write and fault.kind != "disk-latency"):
            spared.update(("crash", name) for name in possible_targets(scenario, fault))
    for rule in scenario.clocks:
        if rule.rate_ppm is not None:
            names = (name for name in scenario.node_names if fnmatchcase(name, rule.node))
            spared.update(("clock-rate", name) for name in names)
    return frozenset(spared)


def possible_targets(scenario: Scenario, fault: Fault) -> tuple[NodeId, ...]:
    """Return the nodes that a fault may affect, whoever is the primary or takes its step."""
    names: set[NodeId] = set()
    for taker in possible_takers(scenario, fault.trigger):
        for leader in scenario.leader_names:
            names.update(scenario.roles.nodes(fault.taken_by(taker), leader))
    return tuple(sorted(names))
