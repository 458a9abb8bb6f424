"""Compares whole nodes between two events, for a search through their states.

Timers, messages on their way, disks and started processes belong to the platform. What nodes have
learned, and the dicts of invariants, belong to the roster.
"""

import sys
from collections import OrderedDict, deque
from collections.abc import Container, Hashable, Iterator
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from itertools import count
from pickle import PickleError
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

from paxos_des.errors import mismatch, refuse
from paxos_des.node import StoredLog, StoredMap
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.values import state_key
from paxos_des.node.values.classes import SCALARS
from paxos_des.node.values.copies import CONSTANT_STRUCTS, IS_CONSTANT


class UncopyableStateError(TypeError):
    """A node holds state that cannot be copied."""

    attribute = ""  # the node's attribute that leads to this state


def _uncopyable(path: str, expected: str, got: str) -> UncopyableStateError:
    """Return the error for the state at a path such as `Server.log.cursor`."""
    error = UncopyableStateError(mismatch(path, expected, got))
    error.attribute = path.partition(".")[2].partition(".")[0]
    return error


def node_key(runtime: Runtime, shared: Container[int] = ()) -> Hashable:
    """Return a key that is the same only for nodes that will act alike. `shared` has the `id` of
    objects outside the node that do not change, such as `MISSING = object()`.

    State that cannot be copied, such as a generator, is a TypeError that names the attribute.
    """
    where = type(runtime.node).__name__
    if runtime.inbox is not None:
        refuse(_uncopyable(f"{where}.run", "handlers", "a process, which cannot be copied"))
    node = Walk(shared, runtime).key(runtime.node, where)
    names = frozenset(Walk(shared).key(one, where) for one in runtime.timer_names.items())
    return node, runtime.has_started, runtime.leader, names


class Walk:
    """Visits all objects that a value refers to. One that it meets again is named by its number."""

    def __init__(self, shared: Container[int] = (), outside: object = None) -> None:
        self._shared = shared
        # By `id`, with the object: it stays alive, so that no other one gets its `id`.
        self.seen: dict[int, tuple[int, object]] = {id(outside): (0, outside)}

    def key(self, value: Any, where: str) -> Hashable:  # noqa: ANN401, PLR0911 - any attribute
        """Return a key that is the same only for values that differ at most in the order of sets
        and in the identity of constants.
        """
        kind = type(value)
        if kind in SCALARS or kind in CONSTANT_STRUCTS:
            return state_key(value)
        if isinstance(value, (type, FunctionType, BuiltinFunctionType)):
            _require_no_state(value, where)
            return value
        is_constant = IS_CONSTANT[kind](value)
        if kind in CONSTANT_STRUCTS:  # `IS_CONSTANT` has just met it
            return state_key(value)
        if isinstance(value, Enum) or (not is_constant and id(value) in self._shared):
            return "shared", id(value)
        if not is_constant:
            if id(value) in self.seen:
                return "again", self.seen[id(value)][0]
            self.seen[id(value)] = len(self.seen), value
        if kind is tuple or kind is list or kind is dict:  # the same as below, but faster
            held = (*value, *value.values()) if kind is dict else value
            return kind, *[self.key(part, where) for part in held]
        members = self._members(value, where) if isinstance(value, (set, frozenset)) else None
        parts = [(step, self.key(part, where + step)) for step, part in _parts(value, where)]
        return kind, members, *parts

    def _members(self, members: Any, where: str) -> Hashable:  # noqa: ANN401 - any set
        found = list((set if isinstance(members, set) else frozenset).__iter__(members))
        if all(IS_CONSTANT[type(one)](one) for one in found):
            return len(found), frozenset([self.key(one, where) for one in found])

        def rank(member: object) -> int:
            """Give the members their numbers in an order that does not depend on addresses."""
            trial = Walk(self._shared)
            trial.seen = dict(self.seen)
            return hash(trial.key(member, where))

        return tuple([self.key(one, where) for one in sorted(found, key=rank)])


def _parts(value: Any, where: str) -> list[tuple[str, Any]]:  # noqa: ANN401 - any attribute
    """Return what an object consists of, each with the way to it; but not the members of a set."""
    if isinstance(value, MethodType):
        return [("", value.__func__), ("", value.__self__)]
    content, attributes = content_of(value, where)
    named = ((f".{name}", attributes[name]) for name in sorted(attributes))
    return [*(("", part) for part in content), *named]


def content_of(value: Any, where: str) -> tuple[list[Any], dict[str, Any]]:  # noqa: ANN401
    """Return what an object holds, except the members of a set, and its attributes. The methods of
    a user's class are not asked: they may leave something out. If a part is out of reach, it is a
    TypeError.
    """
    kind: Any = type(value)
    base = _base_of(kind)
    if base in (dict, OrderedDict):
        content = [*base.keys(value), *base.values(value), getattr(value, "default_factory", None)]
    elif base in (list, tuple, deque):
        content = [*base.__iter__(value), value.maxlen if base is deque else None]
    elif base in (set, frozenset, object):
        content = []
    else:
        content, state = _reduced(value, where)
        if base is kind:
            return (content, state) if type(state) is dict else ([*content, state], {})
        content.append(state)
    return content, {} if isinstance(value, (StoredMap, StoredLog)) else _attributes_of(value)


def _attributes_of(value: object) -> dict[str, Any]:
    """Return the attributes in the `__dict__` and the `__slots__` of an object."""
    state: Any = object.__getstate__(value)
    return {**(state[0] or {}), **state[1]} if type(state) is tuple else state or {}


@lru_cache(maxsize=1024)
def _base_of(kind: Any) -> Any:  # noqa: ANN401 - any class
    """Return the class that knows what an object holds besides its attributes: a container, a class
    of Python itself, `object` if it holds nothing else, or None.
    """
    for base in (OrderedDict, dict, list, tuple, deque, set, frozenset):
        if issubclass(kind, base):
            return base
    if _is_standard(kind):
        return kind
    try:
        object.__new__(kind)
    except TypeError:  # a base class is not written in Python
        return None
    return object


def _is_standard(kind: type) -> bool:
    return kind.__module__.partition(".")[0] in sys.stdlib_module_names


def _reduced(value: Any, where: str) -> tuple[list[Any], Any]:  # noqa: ANN401 - any attribute
    """Return the content and the state of an object, by the protocol of `copy` and `pickle`."""
    kind = type(value)
    if kind is count:  # from Python 3.14 on, it cannot be pickled
        return [repr(value)], None
    methods = (
        vars(one).get(name)
        for one in kind.__mro__
        if not _is_standard(one)
        for name in ("__reduce_ex__", "__reduce__", "__getstate__", "__getnewargs__")
    )
    found = None
    if not any(isinstance(one, FunctionType) for one in methods):
        with suppress(TypeError, PickleError, NotImplementedError):  # a class may refuse pickling
            found = value.__reduce_ex__(4)
    if isinstance(found, str) and not hasattr(value, "cache_info"):  # a name, such as `Ellipsis`
        return [found], None
    if not isinstance(found, tuple):
        refuse(_uncopyable(where, "state that can be copied", f"a {kind.__name__}"))
    _, arguments, *rest = found
    items = (list(one) for one in rest[1:] if isinstance(one, Iterator))
    return [*arguments, *items], rest[0] if rest else None


def _require_no_state(function: object, where: str) -> None:
    """Refuse a function that holds something that can change: copies of the node would share it."""
    held = [cell.cell_contents for cell in getattr(function, "__closure__", None) or ()]
    held += [*(getattr(function, "__defaults__", None) or ()), getattr(function, "__self__", None)]
    for one in held:
        if not isinstance(one, (type, FunctionType, ModuleType)) and not IS_CONSTANT[type(one)](
            one
        ):
            got = f"a function that holds a {type(one).__name__}"
            refuse(_uncopyable(where, "state that can be copied: use a method", got))
