"""Old rules for the values that nodes send, store and learn.

- `rules = 1`: undeclared attributes count in every dataclass, shared parts are always written out,
  and copies of an `eq=False` dataclass are unequal. An invariant may not call `random`.
- `value_rules = "v1"`: undeclared attributes are ignored, and random draws are not diverted. Nodes
  still get whole values. The attributes are removed on the way to the trace and the checks.
"""

# ruff: noqa: ANN401 - data of any protocol

import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import is_dataclass
from enum import Enum
from functools import partial, wraps
from math import inf
from typing import Any

import msgspec

from paxos_des.checks.check import CheckContext
from paxos_des.checks.linearizability.own_model import sees_result
from paxos_des.names import is_of_package
from paxos_des.node import Request, Write
from paxos_des.node.runtime.mistakes import refuse_argument
from paxos_des.node.runtime.own_methods import _has_simpy_env, _is_run_a_helper, _uses
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.runtime.stored_values import WatchedValues
from paxos_des.node.runtime.timers import Timer, TimerNames
from paxos_des.node.values import copy_of, fields_of, recorded, same_value
from paxos_des.node.values.copies import _copy_of_parts, _is_constant, _NotSimpleError
from paxos_des.node.values.encoding import JsonEncoder
from paxos_des.node.values.equality import ValueRecorder
from paxos_des.node.values.identity import _IDENTITIES
from paxos_des.node.values.object_copies import ObjectCopier
from paxos_des.node.values.objects import CONTAINERS, undeclared_attributes, without_caches
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.disk import Disk, DiskFaultModel, WriteBatch, batch_name, size_as_tree
from paxos_des.sim.events import TraceEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.trace import _USERS_OWN


class _AllAttributes(ValueRecorder):
    depth_max = inf

    def attributes(self, value: object) -> dict[str, Any]:
        return undeclared_attributes(value)


class _TracedAttributes(_AllAttributes):
    def attributes(self, value: object) -> dict[str, Any]:
        return without_caches(value, undeclared_attributes(value))


_COMPARED, _TRACED = _AllAttributes(), _TracedAttributes()
_ENCODER = JsonEncoder(_TRACED.attributes, inf)


class _WatchedAttributes(WatchedValues):
    recorder = _TRACED


class _NamesByAttributes(TimerNames):
    recorder, encoder = _COMPARED, _ENCODER


class RosterWithAttributes(Roster):
    """Records learned values, results and votes with all their attributes."""

    recorder = _COMPARED

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.check_generators = None

    def record_learned(self, index: object, value: object) -> object:
        form = _COMPARED.record(value)
        self.last_learned[index] = value, form
        return form


def _unrelated_copy(value: Any) -> Any:
    """Return a copy that shares as few parts as it used to, and whose dataclasses equal no others
    unless they define `__eq__`.
    """
    if not _is_constant(value):
        with suppress(_NotSimpleError, RecursionError):
            value = _copy_of_parts(value, -sys.maxsize, None)  # it is never too deep for a tree
    copier = ObjectCopier(_is_constant)
    copied = copier.copy(value, "")
    for part in filter(is_dataclass, copier._copies.values()):
        _IDENTITIES.pop(id(part), None)
    return copied


class RuntimeWithAttributes(Runtime):
    """Runs a node under `rules = 1`."""

    watched_type, timer_names_type = _WatchedAttributes, _NamesByAttributes

    def on_message(self, sender: str, message: Any) -> None:
        is_copied = type(message) in self.roster.copied_types
        super().on_message(sender, _unrelated_copy(message) if is_copied else message)

    def restore(self, writes: Iterable[Write]) -> None:
        def copy_change(change: Any) -> Any:
            return type(change)(map(_unrelated_copy, change))  # it may be a `LogChange`

        super().restore([tuple(map(copy_change, write)) for write in writes])

    def _starts_run_itself(self) -> bool:
        """Return the old answer, which any use of `self.env` could change."""
        kind = type(self.node)
        has_env = _has_simpy_env(kind) and any(use.is_sure for use in _uses(kind, "env"))
        return has_env and _is_run_a_helper(kind)


class TracedAttributes(Machine):
    """Writes its node's values to the trace and the disk under `rules = 1`."""

    __slots__ = ()

    def _boot(self, kept: Sequence[Write] = ()) -> None:
        self._trace.value_encoder = _ENCODER
        super()._boot(kept)

    def use_disk(self, model: DiskFaultModel) -> Disk:
        disk = super().use_disk(model)
        disk.name_batch, disk.size_of = partial(batch_name, encoder=_ENCODER), size_as_tree
        return disk


def _with_attributes(value: Any) -> Any:
    form = _COMPARED.record(value)
    return value if same_value(form, value) else form


def _is_kept_whole(value: object) -> bool:
    kind: Any = type(value)
    if isinstance(value, Enum) or (is_of_package(kind) and not hasattr(kind, "COPIED_AS")):
        return True
    return fields_of(kind)[0] is None and not isinstance(value, (*CONTAINERS, tuple, frozenset))


def _stripped(value: Any) -> Any:
    """Return a value without undeclared attributes. Its methods, even `__hash__`, may now fail."""
    copier = ObjectCopier(_is_kept_whole)
    copied = copier.copy(value, "")
    extras = [(one, name) for one in copier._copies.values() for name in undeclared_attributes(one)]
    for one, name in extras:
        object.__delattr__(one, name)
    return copied if extras else value


def _for_checks(value: Any) -> Any:
    stripped = _stripped(value)
    return value if stripped is value else recorded(stripped)


def _strip_events(block: list[TraceEvent]) -> None:
    for position, event in enumerate(block):
        if names := _USERS_OWN.intersection(event.__struct_fields__):
            changes = {name: _stripped(getattr(event, name)) for name in names}
            block[position] = msgspec.structs.replace(event, **changes)


def _name_batch(batch: WriteBatch) -> dict[str, Any]:
    first: Any = [(item, _stripped(key), *rest) for item, key, *rest in batch.records[0][:1]]
    return batch_name(WriteBatch([first], batch.is_rewrite))


def with_old_results(context: CheckContext, scenario: Scenario) -> CheckContext:
    """Give the results of a user's model the same attributes as the nodes' replies."""
    convert = _for_checks if scenario.value_rules == "v1" else _with_attributes
    model = context.replica
    if not callable(model) or sees_result(model):
        return context

    @wraps(model)
    def apply(state: object, operation: object) -> Any:
        outcome = model(state, operation)
        match outcome:
            case (after, result):
                return after, convert(result)
        return outcome  # the check reports it

    return msgspec.structs.replace(context, replica=apply)


class _WatchedFields(WatchedValues):
    def _is_equal(self, value: object, written: object) -> bool:
        return same_value(_stripped(value), _stripped(written))


class _NamesByFields(TimerNames):
    def _timer_of_data(self, name: object) -> Timer:
        return super()._timer_of_data(_stripped(name))


class RuntimeWithFields(Runtime):
    """Runs a node under `value_rules = "v1"`."""

    generators = None  # as outside a node
    watched_type, timer_names_type = _WatchedFields, _NamesByFields

    def _copy_to_send(self, message: Any) -> Any:
        kind: Any = type(message)
        if fields_of(kind)[0] is None:
            refuse_argument("send", "a dataclass or a named tuple", message)
        return super()._copy_to_send(message)

    def learned(self, index: Any, value: Any) -> None:
        super().learned(index, _for_checks(copy_of(value, "learned")))

    def reply(self, request: Request, result: Any, *, waits: object = True) -> None:
        super().reply(request, _for_checks(copy_of(result, "reply")), waits=waits)


class DeclaredValues(Machine):
    """Records and compares only the declared fields and the items of its node's values."""

    __slots__ = ()

    def _boot(self, kept: Sequence[Write] = ()) -> None:
        if _strip_events not in self._trace.block_observers:
            self._trace.block_observers.append(_strip_events)
        super()._boot(kept)

    def use_disk(self, model: DiskFaultModel) -> Disk:
        disk = super().use_disk(model)
        disk.name_batch = _name_batch
        return disk
