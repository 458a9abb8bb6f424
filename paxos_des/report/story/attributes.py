"""Watches the attributes of any node, and notes how each step changes them."""

from collections import defaultdict
from collections.abc import Collection
from operator import itemgetter

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId, group_of
from paxos_des.node import Node
from paxos_des.node.runtime.commands import Slot
from paxos_des.program_hooks import ThreadState, program_hooks
from paxos_des.report.differences import trimmed, updates_between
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
from paxos_des.report.story.recorder import Line, Recorder
from paxos_des.report.value_text import KnownTexts, describe_data

_RankedLine = tuple[tuple[bool, bool], str]
_TEXTS_MAX = 10_000  # or a long run would keep all its snapshots alive
_RECORD_MAX = 4  # an object with more fields is no ballot or log entry
_COLLECTIONS = list, dict, ObjectCopy


class AttributeRecorder(Recorder):
    """Records the attributes of each node, and what it stores under other names."""

    has_attributes = True

    def __init__(self, *, attention: Attention = NO_ATTENTION) -> None:
        super().__init__(attention=attention)
        self._values: dict[NodeId, Attributes] = {}
        self._lines = defaultdict[NodeId, dict[str, list[_RankedLine]]](dict)  # by attribute
        self._snapshots: dict[NodeId, NodeState] = {}
        self._texts = KnownTexts()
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
        remarks = self._note_threads(node.name, threads) + self._file_changes.pop(node.name, [])
        call = self.calls.last_before(node.name, self._present)
        is_known, old = node.name in self._values, self._values.get(node.name, {})
        new = self._values[node.name] = self._values_of(node, old)
        if is_known and call and (updates := updates_between(old, new)):
            self.updates.setdefault(call, []).extend(map(trimmed, updates))
        if is_known and call and remarks:
            self.remarks.setdefault(call, []).extend(remarks)
        known = self._lines[node.name]
        for name, value in new.items():
            if name not in old or value is not old[name]:
                known[name] = self._read(name, value)
        copies = {stored_name(key) for key in node.storage if key in new}  # of an attribute
        ranked = [line for name in new if name not in copies for line in known[name]]
        lines = [line for _, line in sorted(ranked, key=itemgetter(0))]
        if self._machines[node.name]._has_started:
            constant = self._constant.setdefault(group_of(node.name), set(lines))
            self._varying |= constant.symmetric_difference(lines)
            constant.intersection_update(lines)
        return tuple((line, None) for line in (*lines, *map(str, threads)))

    def _values_of(self, node: Node, old: Attributes) -> Attributes:
        """Return a snapshot of a node, and remove from the `old` values the variables of functions
        that have returned. That of a `Program` has nothing that is private to its library.
        """
        if program_hooks().is_program(node):
            return Copier(has_private=False).copy_attributes(node_attributes(node), old)
        state = self.calls.states.of(node)
        for name in self._snapshots.get(node.name, state).ended_in(state):
            old.pop(name, None)
        self._snapshots[node.name] = state
        # A local variable named `_` is a placeholder.
        return {name: one for name, one in state.values.items() if name[-2:] != " _"}

    def _note_threads(self, node: NodeId, threads: list[ThreadState]) -> list[str]:
        """Return which stalls have ended since the node's last event. The trace has their start."""
        old, self.threads[node] = self.threads.get(node, []), threads
        before = [one for one in old if one.stalled_until_us is not None]
        now = [one for one in threads if one.stalled_until_us is not None]
        self.stalls += [(self._since_us, node, one) for one in now if one not in before]
        return [f"{one.subject} continues" for one in before if one not in now]

    def constant_lines(self) -> frozenset[str]:
        """Return what all nodes of a group know from their start on."""
        return frozenset[str]().union(*self._constant.values()) - self._varying

    def _read(self, name: str, copy: object) -> list[_RankedLine]:
        """Return the lines of an attribute: none if it is None, empty, private or a SimPy event. An
        object with many fields, such as a wrapped SimPy model, is split into its public ones.
        """
        if len(self._texts.texts) > _TEXTS_MAX:
            self._texts = KnownTexts()
        parts = {} if name[0] == "_" or copy is ELSEWHERE else {name: copy}
        may_split = parts and not is_variable(name)
        if may_split and type(copy) is ObjectCopy and len(copy.fields) > _RECORD_MAX:
            public = (key for key in copy.fields if key[:1] != "_" and key not in copy.hidden)
            parts = {f"{name}.{key}": copy.fields[key] for key in public}
        lines = []
        for label, value in parts.items():
            is_empty = value is None or (isinstance(value, Collection) and not value)
            if not (is_empty or (type(value) is ObjectCopy and value.is_machinery)):
                # Collections would push terms and roles out of view, and variables would push both.
                rank = is_variable(label), isinstance(value, _COLLECTIONS)
                text = describe_data(value, named=self.named, known=self._texts)
                lines.append((rank, f"{label} = {text}"))
        return lines
