"""`value_rules = "v1"`: undeclared attributes are ignored, and random draws are not diverted.

Nodes still get whole values. The attributes are removed on the way to the trace and the checks.
"""

# ruff: noqa: ANN401 - data of any protocol

from collections.abc import Sequence
from enum import Enum
from functools import wraps
from typing import Any

import msgspec

from paxos_des.checks.check import CheckContext
from paxos_des.checks.linearizability.own_model import sees_result
from paxos_des.names import is_of_package
from paxos_des.node import Request, Write
from paxos_des.node.runtime.mistakes import refuse_argument
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.runtime.stored_values import WatchedValues
from paxos_des.node.runtime.timers import Timer, TimerNames
from paxos_des.node.values import copy_of, fields_of, recorded, same_value
from paxos_des.node.values.object_copies import ObjectCopier
from paxos_des.node.values.objects import CONTAINERS, undeclared_attributes
from paxos_des.sim.disk import Disk, DiskFaultModel, WriteBatch, batch_name
from paxos_des.sim.events import TraceEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.trace import _USERS_OWN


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


def with_declared_results(context: CheckContext) -> CheckContext:
    """Remove the same attributes from the results of a user's model as from the nodes' replies."""
    model = context.replica
    if not callable(model) or sees_result(model):
        return context

    @wraps(model)
    def apply(state: object, operation: object) -> Any:
        outcome = model(state, operation)
        match outcome:
            case (after, result):
                return after, _for_checks(result)
        return outcome  # the check reports it

    return msgspec.structs.replace(context, replica=apply)


class _WatchedFields(WatchedValues):
    def _is_equal(self, value: object, written: object) -> bool:
        return same_value(_stripped(value), _stripped(written))


class _NamesByFields(TimerNames):
    def _timer_of_data(self, name: object) -> Timer:
        return super()._timer_of_data(_stripped(name))


class _OldRuntime(Runtime):
    generators = None  # as outside a node

    def _create(self, *arguments: Any, **options: Any) -> Any:
        self.watched, self.timer_names = _WatchedFields(), _NamesByFields()
        return super()._create(*arguments, **options)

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
    runtime_type = _OldRuntime

    def _boot(self, kept: Sequence[Write] = ()) -> None:
        if _strip_events not in self._trace.block_observers:
            self._trace.block_observers.append(_strip_events)
        super()._boot(kept)

    def use_disk(self, model: DiskFaultModel) -> Disk:
        disk = super().use_disk(model)
        disk.name_batch = _name_batch
        return disk
