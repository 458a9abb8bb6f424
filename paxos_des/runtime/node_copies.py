"""Copies and compares whole nodes between two events, for a search through their states.

Timers, messages on their way, disks and started processes belong to the platform. What nodes have
learned, and the dicts of invariants, belong to the roster.
"""

from collections.abc import Hashable, Iterator
from copy import deepcopy
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

from paxos_des.errors import mismatch
from paxos_des.runtime.platform import Platform
from paxos_des.runtime.roster import Roster
from paxos_des.runtime.runtime import Runtime
from paxos_des.values import state_key
from paxos_des.values.copies import IS_CONSTANT


def copy_runtime(runtime: Runtime, platform: Platform, roster: Roster) -> Runtime:
    """Return a runtime with a copy of the node, which takes the node's place in a roster. This
    works for each node that has a `node_key`.
    """
    copied = deepcopy(runtime, {id(runtime.platform): platform, id(runtime.roster): roster})
    roster.runtimes[copied.name] = copied
    roster.add_invariants(copied.node.invariants)
    roster.copied_types |= runtime.roster.copied_types
    return copied


def node_key(runtime: Runtime) -> Hashable:
    """Return a key that is the same only for nodes that will act alike.

    State that cannot be copied, such as a generator, is a TypeError that names the attribute.
    """
    where = type(runtime.node).__name__
    if runtime.inbox is not None:
        raise TypeError(mismatch(f"{where}.run", "handlers", "a process, which cannot be copied"))
    node = _Walk(runtime).key(runtime.node, where)
    names = frozenset(map(state_key, runtime.timer_names.items()))
    return node, runtime.has_started, runtime.leader, names


class _Walk:
    """Visits all objects that a node refers to. One that it meets again is named by its number."""

    def __init__(self, runtime: Runtime) -> None:
        # By `id`, with the object: it stays alive, so that no other one gets its `id`.
        self._seen: dict[int, tuple[int, object]] = {id(runtime): (0, runtime)}

    def key(self, value: Any, where: str) -> Hashable:  # noqa: ANN401 - any attribute
        kind = type(value)
        if IS_CONSTANT[kind](value):
            return state_key(value)
        if isinstance(value, (type, FunctionType, BuiltinFunctionType)):
            _require_no_state(value, where)
            return value
        if id(value) in self._seen:
            return "again", self._seen[id(value)][0]
        self._seen[id(value)] = len(self._seen), value
        if kind is set or kind is frozenset:
            return kind, frozenset(self.key(part, where) for part in value)
        return kind, *((step, self.key(part, where + step)) for step, part in _parts(value, where))


def _parts(value: Any, where: str) -> list[tuple[str, Any]]:  # noqa: ANN401 - any attribute
    """Return what an object consists of, each with the way to it."""
    if isinstance(value, MethodType):
        return [("", value.__func__), ("", value.__self__)]
    if isinstance(value, (dict, list, tuple)):
        parts = [*value, *value.values()] if isinstance(value, dict) else [*value]
        parts.append(getattr(value, "default_factory", None))
        state = getattr(value, "__dict__", None)
    else:
        try:  # the protocol of `copy` and `pickle`
            _, arguments, *rest = value.__reduce_ex__(4)
        except TypeError:
            got = f"a {type(value).__name__}"
            raise TypeError(mismatch(where, "state that can be copied", got)) from None
        state = rest[0] if rest else None
        parts = [*arguments, *(list(one) for one in rest[1:] if isinstance(one, Iterator))]
    named = (
        [(f".{name}", state[name]) for name in sorted(state)]
        if type(state) is dict
        else [("", state)]
    )
    return [*(("", part) for part in parts), *named]


def _require_no_state(function: object, where: str) -> None:
    """Refuse a function that holds something that can change: copies of the node would share it."""
    held = [cell.cell_contents for cell in getattr(function, "__closure__", None) or ()]
    held += [*(getattr(function, "__defaults__", None) or ()), getattr(function, "__self__", None)]
    for one in held:
        if not isinstance(one, (type, FunctionType, ModuleType)) and not IS_CONSTANT[type(one)](
            one
        ):
            got = f"a function that holds a {type(one).__name__}"
            raise TypeError(mismatch(where, "state that can be copied: use a method", got))
