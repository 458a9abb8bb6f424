"""Keeps a snapshot of each node, which is made at most once between two of its steps."""

# ruff: noqa: ANN401 - data of any protocol

from collections import defaultdict
from math import inf
from types import FrameType
from typing import Any, NamedTuple

from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.report.differences import value_at
from paxos_des.report.snapshots import (
    ABSENT,
    Blocks,
    Copier,
    FieldName,
    ObjectCopy,
    Places,
    ValuePath,
    is_same,
    node_attributes,
    process_frames,
    process_variables,
    variable_name,
)
from paxos_des.report.steps.lookups import StatePlace

Attributes = dict[str, Any]
OUTLINE_ITEMS_MAX = 64
"""An outline is a snapshot without the collections that have more items."""


class NodeState(NamedTuple):
    """A snapshot of a node's attributes, of its storage, and of the variables of its processes."""

    node: Node
    values: Attributes
    places: Places
    frames: dict[FrameType, str]  # see `process_frames`
    objects: dict[str, object]  # those that can change, of its variables
    items_max: float
    items: int  # in all its collections and objects

    def ended_in(self, later: "NodeState") -> frozenset[str]:
        """Return the variables whose function has returned since, or that now name another object.
        They are no lost state.
        """
        owners = [owner for frame, owner in self.frames.items() if frame not in later.frames]
        prefixes = tuple(variable_name(owner, "") for owner in owners)
        ended = {name for name in self.values if name.startswith(prefixes)}
        ended.update(
            name for name, one in self.objects.items() if later.objects.get(name, one) is not one
        )
        return frozenset(ended)

    def renewed_in(self, later: "NodeState") -> list[ValuePath]:
        """Return where an object has been replaced with one that looks the same."""
        renewed = []
        for path, _ in map(later.places.__getitem__, later.places.keys() - self.places.keys()):
            old = value_at(self.values, path)
            if type(old) is ObjectCopy and is_same(old, value_at(later.values, path)):
                renewed.append(path)
        return renewed


def copier_for(node: Node, items_max: float = inf, blocks: Blocks | None = None) -> Copier:
    package = type(node).__module__.partition(".")[0]
    return Copier(has_private=True, items_max=items_max, package=package, blocks=blocks)


class NodeStates:
    """The last snapshot of each node."""

    def __init__(self) -> None:
        self._last: dict[NodeId, NodeState] = {}
        self._current: set[NodeId] = set()
        self._blocks = defaultdict[tuple[NodeId, float], Blocks](dict)  # by node and `items_max`

    def of(self, node: Node, items_max: float = inf) -> NodeState:
        last = self._last.get(node.name)
        is_current = node.name in self._current
        if is_current and last and last.node is node and last.items_max >= items_max:
            return last
        frames = process_frames(node)
        copier = copier_for(node, items_max, self._blocks[node.name, items_max])
        earlier = last.values if last else {}
        copies = copier.copy_attributes(node_attributes(node), earlier)
        # A variable for a part of an attribute adds nothing.
        variables = process_variables(node, frames)
        variables = {name: one for name, one in variables.items() if id(one) not in copier.places}
        copies |= copier.copy_attributes(variables, earlier)
        objects = {name: one for name, one in variables.items() if id(one) in copier.places}
        state = NodeState(node, copies, copier.places, frames, objects, items_max, copier.items)
        self._last[node.name] = state
        self._current.add(node.name)
        return state

    def note_step(self, name: NodeId) -> None:
        self._current.discard(name)

    def place_of(self, value: object) -> StatePlace | None:
        """Return where a node had an object that can change, at its last snapshot."""
        for name in self._current:
            if known := self._last[name].places.get(id(value)):
                return StatePlace(name, known[0])
        return None

    def place_of_variable(self, frame: FrameType, variable: str) -> StatePlace | None:
        for name in self._current:
            if owner := self._last[name].frames.get(frame):
                return StatePlace(name, (FieldName(variable_name(owner, variable)),))
        return None

    def variable_at(self, place: StatePlace) -> Any:
        """Return the present value of the variable of a process with which a place begins."""
        last = self._last.get(place.node)
        variables = process_variables(last.node, last.frames) if last else {}
        return variables.get(place.path[0], ABSENT)
