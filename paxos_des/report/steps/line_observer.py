"""Takes the snapshots that give each line of a step its values and its changes."""

# ruff: noqa: ANN401 - data of any protocol

from collections.abc import Callable
from math import inf
from types import FrameType
from typing import Any

from paxos_des.node import Node
from paxos_des.node.storage import Storage
from paxos_des.node.values.classes import SCALARS
from paxos_des.report.change_probe import ChangeProbe
from paxos_des.report.differences import updates_between, value_at
from paxos_des.report.snapshots import Copier, is_same, is_variable, is_whole, node_attributes
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.steps.lookups import StatePlace
from paxos_des.report.steps.node_states import OUTLINE_ITEMS_MAX, Attributes, NodeStates, copier_for
from paxos_des.report.steps.tracer import RanLine

_ITEMS_MAX = 1_000_000
"""Items that the snapshots of one step's lines may look at. Then as many are left for outlines,
which is still well below `handler_cpu_limit`."""


class LineObserver:
    """Tells a tracer what the nodes have, and what the node of a step has done in each line.

    `end_line` adds the outputs to a line. If the step `is_detailed`, lines get values too.
    """

    def __init__(
        self,
        call: HandlerCall,
        node: Node,
        states: NodeStates,
        end_line: Callable[[RanLine | None, RanLine | None], None],
        *,
        is_detailed: bool,
    ) -> None:
        self.call, self.is_detailed = call, is_detailed
        self._states, self._node, self._end_line = states, node, end_line
        self._copier: Copier | None = None
        self._attributes: Attributes = {}
        self._probe = ChangeProbe()  # for `_attributes`
        self._items = self._items_per_copy = 0
        self.waiting: RanLine | None = None
        if self.is_detailed:
            self._attributes = self._copy_attributes()
        variables = {} if self.call.kind == RESTART else self.call.before
        self._at_start = variables | self._attributes if self.is_detailed else {}

    def place_of(self, value: object) -> StatePlace | None:
        """Return where a node has an object. An earlier line may have moved or removed it."""
        place = self._states.place_of(value)
        if self._copier is None or place is None or place.node != self.call.node:
            return place
        if known := self._copier.places.get(id(value)):
            return StatePlace(place.node, known[0])
        return place if is_variable(place.path[0]) else None

    def place_of_variable(self, frame: FrameType, name: str) -> StatePlace | None:
        return self._states.place_of_variable(frame, name)

    def has_changed(self, place: StatePlace, *, may_be_new: bool) -> bool | None:
        if not self.is_detailed or place.node != self.call.node or not place.path:
            return False
        present = self._attributes
        if place.path[0] not in present:
            present = {place.path[0]: self.snapshot(self._states.variable_at(place))}
        elif may_be_new and not self._is_unchanged():
            copier = self._new_copier()
            present = copier.copy_attributes(node_attributes(self._node), present)
            self._items += copier.items
        value = value_at(present, place.path)
        if self.call.code.lacks_large_values and not is_whole(value):
            return None
        return not is_same(value_at(self._at_start, place.path), value)

    def is_attribute(self, value: object) -> bool:
        return self._copier is None or id(value) in self._copier.places or type(value) is Storage

    def snapshot(self, value: object) -> Any:
        if self._copier is None:
            return None
        return value if type(value) in SCALARS else self._copier.copy(value)

    def note_effects(self, line: RanLine | None) -> bool:
        self._end_line(line, self.waiting)
        if not self.is_detailed:
            return True
        if line is not None and not self._is_unchanged():
            before, self._attributes = self._attributes, self._copy_attributes()
            line.updates += updates_between(before, self._attributes)
        if self._items > _ITEMS_MAX and not self.call.code.lacks_large_values:
            self.call.code.lacks_large_values = True
            self._attributes, self._items = self._copy_attributes(), 0
        return self._items <= _ITEMS_MAX

    def _is_unchanged(self) -> bool:
        """Return whether the last snapshot is still valid. This counts as much work as a new one,
        because it also takes time in proportion to the node's size.
        """
        is_unchanged = self._probe.is_unchanged()
        if is_unchanged:
            self._items += self._items_per_copy
        return is_unchanged

    def _new_copier(self) -> Copier:
        return copier_for(
            self._node, OUTLINE_ITEMS_MAX if self.call.code.lacks_large_values else inf
        )

    def _copy_attributes(self) -> Attributes:
        self._items += self._copier.items if self._copier else 0
        copier = self._copier = self._new_copier()
        probe = self._probe = copier.probe = ChangeProbe()
        probe.add_collection(vars(self._node), dict)
        probe.add_collection(self._node.storage, dict)
        attributes = copier.copy_attributes(node_attributes(self._node), self._attributes)
        probe.start()
        copier.probe, self._items_per_copy = None, copier.items
        return attributes
