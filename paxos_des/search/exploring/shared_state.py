"""What the code of a protocol can reach outside its nodes. A search refuses changes of it.

All schedules would share it: variables of modules, attributes of classes and functions, closures,
default arguments and caches. It is looked at after each event, as a later one may undo a change.
"""

# ruff: noqa: ANN401 - any object of the user

import dis
import gc
import re
import struct
import sys
import threading
import types
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextvars import ContextVar
from enum import Enum
from functools import cached_property, partial, partialmethod, singledispatchmethod
from itertools import chain
from logging import Logger
from operator import is_
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple, NoReturn

from paxos_des.errors import InputError, raise_if_from_outside
from paxos_des.node.runtime.node_copies import Walk, content_of
from paxos_des.node.values.classes import MAPPINGS, SCALARS
from paxos_des.node.values.copies import IS_CONSTANT
from paxos_des.node.values.identity import written_members
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.exploring.probe import place_in_class
from paxos_des.support.nested_code import nested_code
from paxos_des.workers.shipment import fingerprint_of

_WITHOUT_STATE = (
    re.Pattern, struct.Struct, Logger, Scenario, CodeType, types.GenericAlias, types.UnionType,
    types.MemberDescriptorType, types.GetSetDescriptorType, types.MethodDescriptorType,
    types.WrapperDescriptorType, types.ClassMethodDescriptorType,
)  # fmt: skip
_OF_PYTHON = frozenset(
    ("__slotnames__", "__builtins__", "__spec__", "__loader__", "__warningregistry__", "_abc_impl",
     "__annotations__", "__annotations_cache__", "__dataclass_fields__", "__dataclass_params__",
     "_value2member_map_", "_inverted_", "__annotate__", "__annotate_func__",
     "__conditional_annotations__", "__classdictcell__")
)  # fmt: skip
"""Attributes that Python keeps for itself."""
_WRAPPERS = {
    property: ("fget", "fset", "fdel"),
    cached_property: ("func",),
    partialmethod: ("func", "args", "keywords"),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    types.MethodType: ("__func__", "__self__"),
    types.BuiltinFunctionType: ("__self__",),
    types.MethodWrapperType: ("__self__",),
}
"""Classes whose objects only refer to others, by these attributes."""
_PLAIN_CONTAINERS = frozenset((*MAPPINGS, types.MappingProxyType, list, tuple, set, frozenset))
"""Iterating over one of these shows all that it holds."""
_MISSING = sentinel("_MISSING")

Look = Callable[[], list[Any]]
"""Returns what an object holds at present."""


class _Watch(NamedTuple):
    where: str
    look: Look
    before: list[Any]


class _Containers:
    """Tells whether any of many built-in containers has changed, without a call for each."""

    def __init__(self) -> None:
        self._known: dict[int, object] = {}
        self._views: list[Iterable[Any]] = []
        self._items: list[Any] = []

    def add(self, container: Iterable[Any]) -> None:
        if id(container) in self._known:
            return
        self._known[id(container)] = container
        self._views.append(container)
        if isinstance(container, Mapping):
            self._views.append(container.values())
        self._views.append((_MISSING,))  # else an item could move to the next one unnoticed

    def has_changed(self) -> bool:
        """Return whether an item has come, gone or been replaced since the last `remember`."""
        return not _are_identical(list(chain.from_iterable(self._views)), self._items)

    def remember(self) -> None:
        self._items = list(chain.from_iterable(self._views))


class SharedState:
    """The objects that a user's protocol can reach.

    Attributes
    ----------
    objects
        By `id`, those that are watched.
    unseen
        Names what may hold state that cannot be watched.
    """

    def __init__(self, scenario: Scenario) -> None:
        self.objects: dict[int, object] = {}
        self.unseen: dict[str, None] = {}
        self._kinds = scenario.definition.classes
        self._container_watches: list[_Watch] = []
        self._containers = _Containers()
        self._other_watches: list[_Watch] = []
        self._caches: list[tuple[str, Any]] = []
        self._misses: dict[int, int] = {}
        self._variables: set[tuple[int, str]] = set()  # of modules, by the `id` of their names
        self._todo: deque[tuple[str, Any]] = deque()
        if not scenario.has_user_code:
            return
        code = fingerprint_of([scenario.protocol])
        self._modules = code.modules
        self._todo += [(kind.__name__, kind) for kind in self._kinds]
        self._todo += [(name, code.modules[name]) for name in sorted(code.whole)]
        self._todo += [
            ("the protocol", type(scenario.definition)),
            *vars(scenario.definition).items(),
        ]
        while self._todo:
            where, one = self._todo.popleft()
            if type(one) not in SCALARS and id(one) not in self.objects:
                self.objects[id(one)] = one
                self._visit(where, one)

    def require_unchanged(self) -> None:
        if self._containers.has_changed():
            are_identical = [self._require_equal(one) for one in self._container_watches]
            if all(are_identical):  # a copy may change later, although its container does not
                self._containers.remember()
        for watch in self._other_watches:
            self._require_equal(watch)
        for where, function in self._caches:
            if function.cache_info().misses != self._misses[id(function)]:
                self._examine_cache(where, function)

    def _require_equal(self, watch: _Watch) -> bool:
        """Refuse a change. Return whether all parts are even the same objects as at first."""
        now, before = watch.look(), watch.before
        if _are_identical(now, before):
            return True
        if len(now) != len(before) or not all(map(self._is_same, now, before)):
            self._refuse(f"it changes {watch.where}, which all nodes share", watch.where)
        return False

    def _is_same(self, now: object, before: object) -> bool:
        """Whether two parts are equal. Some objects make their parts anew for each look."""
        if now is before or (id(now) in self.objects and not _is_constant(now)):
            return now is before
        try:
            return Walk().key(now, "") == Walk().key(before, "")
        except TypeError:
            return False

    def _is_users(self, module: str | None) -> bool:
        return module in self._modules or module not in sys.modules

    def _refuse(self, why: str, where: str) -> NoReturn:
        kind = self._kinds[0]
        place = place_in_class(kind, re.findall(r"\w+", where)[-1])
        message = f"cannot explore {kind.__name__}: {why} ({place}); keep all state in the nodes"
        raise InputError(message)

    def _watch(self, where: str, look: Look, source: Any = None) -> None:
        """Watch what `look` returns. If that depends on one object, it is the `source`."""
        watch = _Watch(where, look, look())
        if type(source) in _PLAIN_CONTAINERS and _are_identical(look(), watch.before):
            self._container_watches.append(watch)
            self._containers.add(source)
        else:
            self._other_watches.append(watch)
        self._todo += [(where, part) for part in watch.before]

    def _watch_names(self, where: str, names: Mapping[str, Any]) -> None:
        own = written_members(names)
        self._todo += [(f"{where}.{name}", own[name]) for name in own if name not in _OF_PYTHON]
        self._watch(f"an attribute of {where}", partial(_own_items, names), names)

    def _visit(self, where: str, one: Any) -> None:
        kind = type(one)
        if isinstance(one, type | ModuleType):
            if self._is_users(one.__module__ if isinstance(one, type) else one.__name__):
                self._watch_names(one.__name__, vars(one))
                self._todo += [(where, base) for base in (kind, *getattr(one, "__bases__", ()))]
        elif kind is FunctionType:
            self._visit_function(one)
        elif kind in _WRAPPERS:
            self._todo += [(where, getattr(one, name)) for name in _WRAPPERS[kind]]
        elif kind is singledispatchmethod:
            self._todo.append((where, one.dispatcher))
        elif kind.__module__ == "functools" and hasattr(kind, "cache_info"):
            one.cache_clear()
            self._misses[id(one)] = 0
            self._caches.append((getattr(one, "__qualname__", where), one))
            self._watch_names(where, vars(one))
        elif isinstance(one, Enum):
            self._todo.append((where, kind))
            self._watch_names(where, vars(one))
        elif not isinstance(one, _WITHOUT_STATE) and kind.__module__ != "typing":
            self._visit_object(where, one)

    def _visit_function(self, function: Any) -> None:
        where, names, code = function.__qualname__, function.__globals__, function.__code__
        if names.get("__name__") == "functools" and hasattr(function, "registry"):
            self._todo.append((where, function.registry))  # `singledispatch` has a cache besides
            return
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            self._watch(name, partial(gc.get_referents, cell))
        self._watch_names(where, vars(function))
        defaults = *(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()
        self._todo += [(f"a default argument of {where}", one) for one in defaults]
        for name in _global_names(code) if self._is_users(names.get("__name__")) else ():
            if (id(names), name) not in self._variables and name not in _OF_PYTHON:
                self._variables.add((id(names), name))
                self._watch(name, partial(_variable, names, name), names)

    def _visit_object(self, where: str, one: object) -> None:
        self._todo.append((where, type(one)))
        try:
            self._watch(where, partial(_held_by, one), one)
        except TypeError:
            if isinstance(one, types.GeneratorType):
                self._refuse(f"all nodes share the generator {where}", where)
            self.unseen[f"what {where} holds (a {type(one).__name__})"] = None

    def _examine_cache(self, where: str, function: Any) -> None:
        """Refuse a cache with a result that its function would not give now."""
        are_constant = True
        for arguments, options in _cached_calls(function):
            result = function(*arguments, **options)
            is_fixed = _is_constant((*arguments, *options.values()))
            if is_fixed and _is_constant(result):
                continue
            are_constant = False
            if not is_fixed:  # a state without this result may count as the same
                self.unseen[f"what the cache of {where} holds"] = None
            is_fresh = False
            try:
                again = function.__wrapped__(*arguments, **options)
                keys = [Walk(self.objects).key(one, where) for one in (result, again)]
                is_fresh = again is result or keys[0] == keys[1]
            except Exception as error:  # noqa: BLE001 - of the user's function
                raise_if_from_outside(error)
            if not is_fresh:
                self._refuse(f"it keeps state in the cache of {where}", where)
        if not are_constant:
            function.cache_clear()
        self._misses[id(function)] = function.cache_info().misses


def _are_identical(now: list[Any], before: list[Any]) -> bool:
    return len(now) == len(before) and all(map(is_, now, before))


def _is_constant(value: object) -> bool:
    return bool(IS_CONSTANT[type(value)](value))


def _own_items(names: Mapping[str, Any]) -> list[Any]:
    if "__eq__" in names:
        names = written_members(names)
    return [part for one in names.items() if one[0] not in _OF_PYTHON for part in one]


def _variable(names: dict[str, Any], name: str) -> list[Any]:
    return [names[name]] if name in names else []


def _held_by(one: Any) -> list[Any]:
    """Return the parts of an object; a TypeError if they are not known."""
    if isinstance(one, ContextVar):
        return [one.get(_MISSING), *gc.get_referents(one)]
    if isinstance(one, threading.local | types.MappingProxyType):
        return _own_items(vars(one) if isinstance(one, threading.local) else one)
    content, attributes = content_of(one, "")
    members = one if isinstance(one, set | frozenset) else ()
    return [*members, *content, *attributes, *attributes.values()]


def _global_names(code: CodeType) -> Iterator[str]:
    for nested in nested_code(code):
        for step in dis.get_instructions(nested):
            if step.opname.endswith(("_GLOBAL", "LOAD_NAME")):
                yield step.argval


def _cached_calls(function: Any) -> Iterator[tuple[list[Any], dict[str, Any]]]:
    """Yield the arguments of each result that a `functools.lru_cache` holds.

    A key is a single number or text; or the positional arguments, a mark, each keyword with its
    argument, and with `typed` the classes of all arguments.
    """
    held = gc.get_referents(function)
    mark = next((one for one in held if type(one) is object), _MISSING)
    for table in (one for one in held if type(one) is dict and one is not vars(function)):
        for key in list(table):
            parts = list(key) if type(key) is tuple else [key]
            while function.cache_parameters()["typed"] and parts and isinstance(parts[-1], type):
                parts.pop()
            end = next((at for at, one in enumerate(parts) if one is mark), len(parts))
            yield parts[:end], dict(zip(parts[end + 1 :: 2], parts[end + 2 :: 2], strict=False))
