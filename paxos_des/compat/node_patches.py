"""Applies an old rule to a node object, whose class may be a user's subclass."""

from collections.abc import Callable
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.paxos.leader import Leader


def create_patched(
    patch: Callable[[Node], None], create: Callable[[NodeId], Node | type[Node]], name: NodeId
) -> Node | type[Node]:
    node = create(name)
    if isinstance(node, Node):
        patch(node)
    elif issubclass(node, Leader):
        return _patched_subclass(patch, node)
    return node


def _patched_subclass(patch: Callable[[Node], None], kind: Any) -> type[Node]:  # noqa: ANN401 - its `__init__` is called
    """Return the class for a leader that configures itself, and has no parts before it starts."""

    def initialize(node: Node) -> None:
        kind.__init__(node)
        patch(node)

    return type(kind.__name__, (kind,), {"__init__": initialize, "__module__": kind.__module__})
