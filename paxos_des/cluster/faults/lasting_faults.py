"""The faults that a nemesis leaves when it stops.

A *core* is a set of nodes that is enough for progress. Its nodes stay up and connected, and each
other node gets a fault that never ends. The idea is from the liveness mode of TigerBeetle's
simulator (*Simulation Testing For Liveness*, 2023).
"""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from itertools import combinations

from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario

_PLACES = 2**32


def draw_lasting_faults(
    scenario: Scenario, damaged: Collection[NodeId], below: Callable[[int, str, int], int]
) -> dict[NodeId, Fault]:
    """Draw a core, and return a fault for each other node. The core is minimal, unless the nemesis
    allows any number of `survivors`.

    A node with a `damaged` disk may never take part again, so it is not in the core. If the others
    are too few, there is no fault. `below` returns a random number below its last argument.
    """
    assert scenario.nemesis is not None
    assert scenario.nemesis.leaves is not None
    roles, states = scenario.roles, scenario.nemesis.leaves
    numbers = {name: number for number, name in enumerate(roles.servers)}
    core = {name for name in roles.servers if name not in damaged}
    if not scenario.definition.is_core(scenario, core):
        return {}
    order = sorted(numbers, key=lambda name: below(numbers[name], "core", _PLACES))
    removed = spared_together(scenario, order, damaged)
    core.difference_update(removed)
    if scenario.nemesis.survivors == "any":
        core.update(removed[1 + below(0, "survivors", len(removed)) :])
    faults: dict[NodeId, Fault] = {}
    for name, number in numbers.items():
        if name not in core:
            state = states[below(number, "state", len(states))]
            peers = [one for one in roles.servers if one in core and roles.has_link(name, one)]
            peer = peers[below(number, "peer", len(peers))] if state == "one-link" else ""
            faults[name] = Fault(
                scenario.nemesis.until_us, "leave", (name,), state=state, peer=peer
            )
    return faults


def spared_together(
    scenario: Scenario,
    candidates: Iterable[NodeId],
    missing: Collection[NodeId] = (),
    is_core: Callable[[frozenset[NodeId]], bool] | None = None,
) -> list[NodeId]:
    """Return each candidate that the protocol can spare, besides earlier and `missing` ones. A
    caller that asks often can pass a cached `is_core`.
    """
    is_core = is_core or partial(scenario.definition.is_core, scenario)
    core, spared = frozenset(scenario.roles.servers).difference(missing), []
    for name in candidates:
        if is_core(core - {name}):
            core -= {name}
            spared.append(name)
    return spared


def is_healed_later(scenario: Scenario) -> bool:
    """Return whether a fault of the scenario ends those that its nemesis leaves."""
    until_us = 0 if scenario.nemesis is None else scenario.nemesis.until_us
    healings = (one for one in scenario.faults if one.kind == "heal-all" and not one.trigger)
    return any(one.at_us > until_us for one in healings)


def spare_nodes(scenario: Scenario) -> list[NodeId]:
    """Return the nodes that are outside some core."""
    servers = set(scenario.roles.servers)
    is_core = scenario.definition.is_core
    return [name for name in scenario.roles.servers if is_core(scenario, servers - {name})]


def can_spare_several(scenario: Scenario) -> bool:
    """Return whether some core leaves out more than one node."""
    servers, pairs = set(scenario.roles.servers), combinations(spare_nodes(scenario), 2)
    return any(scenario.definition.is_core(scenario, servers - set(pair)) for pair in pairs)
