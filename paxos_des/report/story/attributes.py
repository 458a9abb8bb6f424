"""Watches the attributes of any node, and notes how each event changes them."""

from collections import defaultdict
from collections.abc import Collection
from operator import itemgetter
from typing import Any

from msgspec import Struct

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId, group_of
from paxos_des.node import Node
from paxos_des.node.runtime.commands import Slot
from paxos_des.program_hooks import ThreadState, program_hooks
from paxos_des.report.differences import describe_update, updates_between
from paxos_des.report.snapshots import (
    ELSEWHERE,
    Copier,
    ObjectCopy,
    is_variable,
    node_attributes,
    stored_name,
)
from paxos_des.report.steps.call_recorder import NO_ATTENTION, Attention
from paxos_des.report.steps.node_states import Attributes, NodeState
from paxos_des.report.story.recorder import AttributeChange, Line, Recorder, trimmed
from paxos_des.report.value_text import KnownTexts, describe_data


class _Attribute(Struct, frozen=True):
    value: Any = None
    lines: tuple[tuple[tuple[bool, bool], str], ...] = ()
    """Each with its rank. There are none if the value is None, empty or private."""


_TEXTS_MAX = 10_000  # or a long run would keep all its snapshots alive
_RECORD_MAX = 4  # an object with more fields is no ballot or log entry
_NOTHING = _Attribute()
_COLLECTIONS = list, dict, ObjectCopy


class AttributeRecorder(Recorder):
    """Records the attributes of each node, and what it stores under other names."""

    differences: list[AttributeChange]

    def __init__(self, *, attention: Attention = NO_ATTENTION) -> None:
        super().__init__(attention=attention)
        self.differences = []
        self._last: dict[NodeId, tuple[Node, dict[str, _Attribute]]] = {}
        self._snapshots: dict[NodeId, NodeState] = {}
        self._texts = defaultdict[frozenset[str], KnownTexts](KnownTexts)  # by the named words
        self._file_changes: defaultdict[NodeId, list[str]] = defaultdict(list)  # not yet told
        self._constant: dict[str, set[str]] = {}  # by group: the lines of every state so far
        self._varying: set[str] = set()

    def watch(self, cluster: Cluster) -> None:
        super().watch(cluster)
        changes = self._file_changes
        program_hooks().watch_files(cluster, lambda node, _, words: changes[node].append(words))

    def state_of(self, node: Node, slot: Slot | None) -> tuple[Line, ...]:
        if slot is not None or group_of(node.name) == "client":
            return super().state_of(node, slot)
        _, threads = program_hooks().files_and_threads(node) or ({}, [])
        life, old = self._last.get(node.name, (None, {}))
        new = {}
        for name, value in self._values_of(node, old if life is node else {}).items():
            earlier = old.get(name, _NOTHING)
            new[name] = earlier if value is earlier.value else self._read(name, value)
        self._last[node.name] = node, new
        file_changes = self._file_changes.pop(node.name, [])
        stalls = self._note_threads(node.name, threads)
        if life is not None:
            before = {name: one.value for name, one in old.items() if new.get(name) is not one}
            after = {name: one.value for name, one in new.items() if old.get(name) is not one}
            is_restart, remarks = life is not node, stalls + file_changes
            updates = updates_between(before, after)
            if not is_restart:
                updates = [one for one in updates if not one.path[0].startswith("/")]
            if updates or remarks or is_restart:
                texts = [describe_update(one, self._describe) for one in updates] + remarks
                updates = list(map(trimmed, updates))
                self.differences.append(
                    AttributeChange(self._since, node.name, updates, remarks, is_restart, texts)
                )
        shown = sorted([part for one in new.values() for part in one.lines], key=itemgetter(0))
        lines = [line for _, line in shown]
        if self._machines[node.name]._has_started:
            self._note_lines(group_of(node.name), set(lines))
        return tuple((line, None) for line in (*lines, *map(str, threads)))

    def _values_of(self, node: Node, old: dict[str, _Attribute]) -> Attributes:
        """Return a snapshot of a node, and remove from the `old` values the variables of functions
        that have returned. That of a `Program` has nothing that is private to its library.
        """
        if program_hooks().is_program(node):
            earlier = {name: one.value for name, one in old.items()}
            return Copier(has_private=False).copy_attributes(node_attributes(node), earlier)
        state = self.calls.states.of(node)
        for name in self._snapshots.get(node.name, state).ended_in(state):
            old.pop(name, None)
        self._snapshots[node.name] = state
        # The diagram has the writes of an attribute that is also stored under its own name.
        copies = {stored_name(key) for key in node.storage if key in state.values}
        return {
            name: value
            for name, value in state.values.items()
            if value is not ELSEWHERE and name not in copies
        }

    def _note_threads(self, node: NodeId, threads: list[ThreadState]) -> list[str]:
        """Return which stalls have ended since the node's last event. The trace has their start."""
        old, self.threads[node] = self.threads.get(node, []), threads
        before = [one for one in old if one.stalled_until_us is not None]
        now = [one for one in threads if one.stalled_until_us is not None]
        self.stalls += [(self._since, node, one) for one in now if one not in before]
        return [f"{one.subject} continues" for one in before if one not in now]

    def _note_lines(self, group: str, lines: set[str]) -> None:
        constant = self._constant.setdefault(group, lines)
        self._varying |= constant ^ lines
        constant &= lines

    def constant_lines(self) -> frozenset[str]:
        """Return what all nodes of a group know from their start on."""
        return frozenset[str]().union(*self._constant.values()) - self._varying

    def _read(self, name: str, copy: object) -> _Attribute:
        """Split an object with many fields, such as a wrapped SimPy model, into its public ones."""
        parts = {} if name[0] == "_" else {name: copy}
        may_split = parts and not is_variable(name)
        if may_split and type(copy) is ObjectCopy and len(copy.fields) > _RECORD_MAX:
            parts = {f"{name}.{key}": one for key, one in copy.fields.items() if key[:1] != "_"}
        lines = []
        for label, value in parts.items():
            if value is not None and not (isinstance(value, Collection) and not value):
                # Collections would push terms and roles out of view, and variables would push both.
                rank = is_variable(label), isinstance(value, _COLLECTIONS)
                lines.append((rank, f"{label} = {self._describe(value, self.named)}"))
        return _Attribute(copy, tuple(lines))

    def _describe(self, value: object, named: frozenset[str] = frozenset()) -> str:
        known = self._texts[named]
        if len(known.texts) > _TEXTS_MAX:
            known = self._texts[named] = KnownTexts()
        return describe_data(value, named=named, known=known)
