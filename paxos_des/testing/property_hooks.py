"""What property-based tests ask of a protocol."""

from collections.abc import Callable
from typing import Any, NamedTuple, cast

from paxos_des.scenario.protocol.definition import ProtocolDefinition, hooks_of
from paxos_des.search.drawing.scenario_space import Keys, ScriptedSpace, Space, space_of_nodes


def _space_of_kinds(protocol: ProtocolDefinition, fixed: Keys) -> Space:
    is_asked = protocol.groups_asked or fixed.get("clients_ask", "auto") != "auto"
    has_clients = bool(is_asked or fixed.get("requests"))
    return space_of_nodes(protocol.kinds, fixed, has_clients=has_clients)


class PropertyHooks(NamedTuple):
    """The defaults serve any protocol."""

    scenario_space: Callable[[ProtocolDefinition, Keys], Space] = _space_of_kinds
    """What `testing.scenarios` and `fuzz` draw from, given the values of the fixed attributes."""
    effective_values: Callable[[list[Any]], list[Any]] = lambda learned: learned
    """Those of a node's learned values that take effect."""
    scripted_space: Callable[[ProtocolDefinition, Keys], ScriptedSpace | None] = lambda *_: None
    """What `fuzz` also draws from; None if the fixed attributes leave no room for a script."""


PLAIN_PROPERTIES = PropertyHooks()


def property_hooks_of(protocol: ProtocolDefinition) -> PropertyHooks:
    return cast("PropertyHooks", hooks_of(protocol, "testing"))
