"""Keeps the finalizers of a node's objects from running outside the node, where files are real.

A finalizer is a `__del__`, the callback of a weak reference, or the rest of a generator. Python
lists new objects in the order of their creation. So those between the two marks of an event are the
node's. The ones with a finalizer are *kept* whenever other code could free them, and are released
only where nothing has an effect.

The simulator treats every object created during a node's event as belonging to that node. If a real
(unsimulated) thread creates an object at that moment, the object's finalizer therefore has no
effect.

If the library leaves files or sockets for the garbage collector to close, the moment of closing can
vary. This happens only if you step through the run, or an event takes over 0.25 s of CPU time.
"""

# ruff: noqa: ANN401 - objects of any library

import ctypes
import gc
import io
import weakref
from collections.abc import Callable
from contextlib import suppress
from itertools import repeat
from operator import indexOf, is_
from types import (
    AsyncGeneratorType,
    BuiltinFunctionType,
    CoroutineType,
    FunctionType,
    GeneratorType,
    WrapperDescriptorType,
)
from typing import Any

from paxos_des.hosting.aliases import objects_of
from paxos_des.hosting.files.file_objects import RawFile
from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.patches import C_FUNCTION
from paxos_des.support.live_objects import live_objects

_FRAMES = {GeneratorType: "gi_frame", CoroutineType: "cr_frame", AsyncGeneratorType: "ag_frame"}
_HARMLESS = ("asyncio.", "paxos_des.hosting.")
"""Their `__del__` has no effect outside its node. That of a hosted package is one of them."""
_WRAPPERS = {io.TextIOWrapper: "buffer"} | dict.fromkeys(
    (io.BufferedReader, io.BufferedWriter, io.BufferedRandom), "raw"
)
_PLAIN_FILES = (RawFile, io.FileIO, io.BytesIO, io.StringIO, type(None))
_CONTAINERS = ("WeakSet.", "WeakKeyDictionary.", "WeakValueDictionary.", "_destroy")
"""The callbacks with these names only remove an entry."""
_FINALIZE, _HOLD = ctypes.pythonapi.PyObject_CallFinalizer, ctypes.pythonapi.Py_IncRef


class _Mark(list[Any]):
    """The start of an event, with its system. It is empty for the end."""

    __slots__ = ()


class Remains:
    """The objects with finalizers that one life of a node has made."""

    def __init__(self) -> None:
        self.has_ended = False
        self.kept: list[Any] = []
        self._weak: list[weakref.ref[Any]] = []
        self._strong: list[Any] = []  # they have no weak references

    def watch(self, one: object) -> None:
        try:
            self._weak.append(weakref.ref(one))
        except TypeError:
            self._strong.append(one)
        _all[self] = _released[self] = GROWN[self] = None

    def objects(self) -> list[Any]:
        return [one for weak in self._weak if (one := weak()) is not None] + self._strong

    def keep(self) -> None:
        self.kept = self.objects()
        self._weak = [weak for weak in self._weak if weak() is not None]
        _released.pop(self, None)
        if not self.kept:
            _all.pop(self, None)

    def release(self) -> None:
        _released[self], self.kept = None, []
        while self.has_ended and self._strong:  # nothing tells whether it is garbage
            _call(_FINALIZE, self._strong.pop())


_marks: list[_Mark] = []
_all: dict[Remains, None] = {}  # those that have objects
_released: dict[Remains, None] = {}  # those that do not keep all their objects
GROWN: dict[Remains, None] = {}
"""Those that have got objects since `free_remains`."""
SPARED: list[Any] = []
"""Objects of the user. A garbage collection in a node must not run their finalizers."""


def mark(*system: Any) -> None:
    """Note that the code of a system runs from now on, or that of none."""
    _marks.append(_Mark(system))


def keep_remains(free: Callable[[Remains], bool] = lambda _: False) -> bool:
    """Keep the objects of all nodes, except the free ones. Return whether there are any."""
    if marks := _marks[:]:
        _watch_new_objects(marks)
    for remains in list(_released):
        if not free(remains):
            remains.keep()
    return bool(_all)


def free_remains() -> None:
    """Free the kept objects that are garbage."""
    for remains in list(_all):
        remains.release()
    gc.collect()
    GROWN.clear()


def finalize_remains() -> None:
    """Leave no finalizer for the end of the process. Python calls none twice."""
    for one in [one for remains in list(_all) for one in remains.objects()]:
        _call(_FINALIZE, one)
        for weak in filter(_calls_back, weakref.getweakrefs(one)):
            if not isinstance(weak.__callback__, weakref.finalize):  # that one is off by then
                _call(_HOLD, one)


def finalize(one: object) -> None:
    """Run a finalizer now. Python will not run it again."""
    _call(_FINALIZE, one)


def _call(function: Any, one: object) -> None:
    C_FUNCTION.__call__(function, ctypes.py_object(one))


def _objects_since(first: _Mark) -> list[Any]:
    """Return the new objects from a mark on. Those before it can be of hundreds of runs."""
    objects = live_objects(0)
    with suppress(ValueError):  # the mark is no longer new
        del objects[: -1 - indexOf(map(is_, reversed(objects), repeat(first)), True)]  # noqa: FBT003
    return objects


def _watch_new_objects(marks: list[_Mark]) -> None:
    remains = None
    for one in objects_of(_objects_since(marks[0]), _is_of_interest):
        if type(one) is weakref.ref and one.__callback__ is None:  # each class has such a one
            continue
        if type(one) is _Mark:
            remains = one[0].remains if one else None
        elif remains is not None and (target := _finalized_with(one)) is not None:
            remains.watch(target)
            if issubclass(type(one), weakref.ref) and type(one.__callback__) is weakref.finalize:
                one.__callback__.atexit = False
    del _marks[: len(marks)]
    if marks and marks[-1] and not _marks:  # the event goes on
        mark(*marks[-1])
    for one in marks:
        one.clear()


def _is_of_interest(kind: type) -> bool:
    if kind is _Mark or kind in _FRAMES or issubclass(kind, weakref.ref):
        return True
    if not hasattr(kind, "__del__"):
        return False
    finalizer = next((vars(one)["__del__"] for one in kind.__mro__ if "__del__" in vars(one)), None)
    if (
        finalizer is None or type(finalizer) is WrapperDescriptorType
    ):  # that of a file calls `close`
        return io.IOBase.__base__ in kind.__mro__
    return not str(getattr(finalizer, "__module__", "")).startswith(_HARMLESS)


def _finalized_with(one: Any) -> Any:
    """Return the object at whose end this one runs code, or None."""
    if type(one) in _FRAMES:
        return one if getattr(one, _FRAMES[type(one)]) else None
    if issubclass(type(one), weakref.ref):
        return weakref.ref.__call__(one) if _calls_back(one) else None
    inner = one
    with suppress(ValueError):  # it is detached
        while type(inner) in _WRAPPERS:
            inner = getattr(inner, _WRAPPERS[type(inner)])
    return None if type(inner) in _PLAIN_FILES else one


def _calls_back(weak: Any) -> bool:
    callback = weak.__callback__ if issubclass(type(weak), weakref.ref) else None
    if type(callback) in (FunctionType, BuiltinFunctionType):
        return not callback.__qualname__.startswith(_CONTAINERS)  # type: ignore[union-attr]
    return callback is not None


def _on_collection(phase: str, _: object) -> None:
    system = RUNNING.system
    if phase == "stop":
        if _marks and _marks[-1]:  # the mark of this event is no longer among the new objects
            mark(*_marks[-1])
    elif system is None:
        keep_remains()
    else:
        keep_remains(system.may_finalize)
        of_nodes = {id(one) for remains in list(_released) for one in remains.objects()}
        found = objects_of(live_objects(), lambda kind: kind is not _Mark and _is_of_interest(kind))
        SPARED.extend(one for one in map(_finalized_with, found) if id(one) not in of_nodes)


gc.callbacks.append(_on_collection)
weakref.finalize(_Mark, int).detach()  # the first one calls `atexit`, which must be the real one
