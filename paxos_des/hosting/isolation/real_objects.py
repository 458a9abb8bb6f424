"""Keeps nodes from real files, databases and C functions that were opened before the run.

Their methods raise no audit event. Other code can use them as before.

Some references escape this protection: `os.write` stored in a list, an open file's bound method, an
open database or `mmap`, and anything created before `gc.freeze`.
"""

# ruff: noqa: ANN401 - arguments are passed on

import ctypes
import gc
import io
import logging
import operator
import os
import re
import stat
import sys
import weakref
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from types import MemberDescriptorType
from typing import Any

from paxos_des.hosting.aliases import Alias, attributes_of, objects_of
from paxos_des.hosting.callers import module_of
from paxos_des.hosting.gaps import gap, is_restricted
from paxos_des.hosting.isolation.own_loggers import OwnLoggers
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.patches import C_FUNCTION, patch, patch_alias
from paxos_des.names import is_of_package
from paxos_des.support.live_objects import live_objects
from paxos_des.support.shell_words import is_windows

FILE_CLASSES = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom, io.FileIO)
_HANDLES = {
    "sqlite3": ("Connection", "Cursor", "Blob"),
    "_dbm": ("dbm",),
    "_gdbm": ("gdbm",),
    "mmap": ("mmap",),
}
"""Classes whose objects have no attributes of their own, so that they are replaced as a whole."""
_CLOSED_MAX = 64
"""No open descriptor is expected after so many closed ones: a new file gets the lowest."""
_C_LIBRARY = re.compile(r"(.*/)?(None|lib(c|System|python[\d.]*)[.-].*)?")


def is_c_library(library: object) -> bool:
    """Whether an object of `ctypes` stands for the system's own library, or for Python."""
    return isinstance(library, ctypes.CDLL) and bool(_C_LIBRARY.fullmatch(str(library._name)))


def _call_c_function(function: Any, *arguments: Any, **options: Any) -> Any:
    if RUNNING.system is not None and any(map(is_c_library, (function._objects or {}).values())):
        gap("a C library")
    return C_FUNCTION.__call__(function, *arguments, **options)


def _close_log_file(handler: logging.FileHandler, close: Any = logging.FileHandler.close) -> None:
    """Leave the user's log open, also after `basicConfig(force=True)`."""
    if RUNNING.system is None or handler in running_system().owned[OwnLoggers].handlers:
        close(handler)


def _refusing(method: Callable[..., Any]) -> Callable[..., Any]:
    def refuse(*arguments: Any, **options: Any) -> Any:
        # These two write what nodes log and print to the files that the user has chosen.
        caller = module_of(sys._getframe(1))
        if is_restricted() and not (caller.partition(".")[0] == "logging" or is_of_package(caller)):
            gap("a real file that is already open")
        return method(*arguments, **options)

    return refuse


class _Handle:
    """Stands for a database or a memory map."""

    _real: Any

    def __init__(self, real: object) -> None:
        vars(self)["_real"] = real

    def _use(self, function: Callable[..., Any], *arguments: Any) -> Any:
        if is_restricted():
            gap(f"a real file that is already open, through {type(self._real).__module__}")
        return function(self._real, *arguments)

    def __getattr__(self, name: str) -> Any:
        return self._use(getattr, name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return type(self._real)


def _forwarding(function: Callable[..., Any]) -> Callable[..., Any]:
    return lambda handle, *arguments: handle._use(function, *arguments)


for _name, _function in {
    **{name: vars(operator)[name] for name in ("getitem", "setitem", "delitem", "contains")},
    **{one.__name__: one for one in (setattr, len, iter, next, bool)},
    "enter": lambda real: real.__enter__(),
    "exit": lambda real, *error: real.__exit__(*error),
}.items():
    setattr(_Handle, f"__{_name}__", _forwarding(_function))


def _open_files(numbers: Iterable[int] | None = None) -> dict[int, int]:
    """Return the inodes of the open files that have a name, by their descriptors."""
    if numbers is None and is_windows():
        return _open_on_windows()
    if numbers is None:
        numbers = map(int, os.listdir("/dev/fd") if os.path.isdir("/dev/fd") else ())  # noqa: PTH112, PTH208
    found = {}
    for number in numbers:
        with suppress(OSError):
            status = os.fstat(number)
            if number > 2 and stat.S_ISREG(status.st_mode) and status.st_nlink:  # noqa: PLR2004 - stderr
                found[number] = status.st_ino
    return found


def _open_on_windows() -> dict[int, int]:
    """Try each descriptor, as Windows has no list of them. Leave out standard output and error:
    pytest captures them in temporary files, which have names there.
    """
    inodes, number, last = {}, 0, 0
    while number <= last + _CLOSED_MAX:
        with suppress(OSError):
            inodes[number], last = os.fstat(number).st_ino, number
        number += 1
    outputs = inodes.get(1), inodes.get(2)
    return _open_files(one for one, inode in inodes.items() if inode not in outputs)


def _is_handle(kind: type) -> bool:
    names = ((str(getattr(one, "__module__", "")), one.__name__) for one in kind.__mro__)
    is_handle = any(name in _HANDLES.get(module, ()) for module, name in names)
    return is_handle and not any(map(is_of_package, kind.__mro__))  # else it is simulated


def _is_writable(file: Any, numbers: dict[int, int]) -> bool:
    with suppress(AttributeError, ValueError):  # it is closed or detached
        while type(file) in FILE_CLASSES[:-1]:
            file = file.buffer if type(file) is io.TextIOWrapper else file.raw
        return type(file) is io.FileIO and file.writable() and file.fileno() in numbers
    return False


def _store(owner: object, name: str, value: object) -> None:
    if issubclass(type(owner), type):
        type.__setattr__(owner, name, value)
    elif name in _slots(owner):
        object.__setattr__(owner, name, value)
    else:
        attributes_of(owner)[name] = value


def _slots(owner: object) -> dict[str, Any]:
    found = {}
    for kind in type(owner).__mro__:
        for name, slot in vars(kind).items() if "__slots__" in vars(kind) else ():
            if type(slot) is MemberDescriptorType:
                with suppress(AttributeError):  # it is empty
                    found[name] = slot.__get__(owner)
    return found


def _attributes(owner: Any) -> Any:
    return vars(owner) if issubclass(type(owner), type) else attributes_of(owner) | _slots(owner)


def _attribute(owner: object, name: str) -> Alias:
    return Alias(lambda: _attributes(owner).get(name), partial(_store, owner, name))


class _RealObjects:
    """Between runs it refers to them weakly, so that they are closed when they are dropped."""

    def __init__(self) -> None:
        self._searched: dict[int, int] = {}  # the open files whose objects are known
        self._holds_owner = False  # of a handle
        self._files: list[weakref.ref[Any]] = []
        self._handles: list[tuple[Callable[[], Any], str]] = []  # owners and attributes

    def will_open(self, path: object) -> None:
        """Forget the files whose descriptors a new object may get. A search takes long, so other
        files do not cause one.
        """
        still_open = _open_files(number for number in self._searched if number != path)
        self._searched = dict(self._searched.items() & still_open.items())

    def protect(self) -> None:
        numbers = _open_files()
        if not numbers.items() <= self._searched.items():
            self._searched, self._files, self._handles = numbers, [], []
            self._search(numbers)
        for file in (one for weak in self._files if (one := weak()) is not None):
            names = {"write", "truncate", "close"} - vars(file).keys()
            patch(file, {name: _refusing(getattr(file, name)) for name in names})
        for weak, name in self._handles:
            alias = _attribute(weak(), name)
            if _is_handle(type(real := alias.read())):
                patch_alias(alias, _Handle(real))
        for kind in C_FUNCTION.__subclasses__():
            if "__call__" not in vars(kind):
                patch(kind, {"__call__": _call_c_function})
        patch(logging.FileHandler, {"close": _close_log_file})

    def release(self) -> None:
        if self._holds_owner:
            self._searched, self._handles, self._holds_owner = {}, [], False

    def _search(self, numbers: dict[int, int]) -> None:
        found = objects_of(live_objects(), lambda kind: kind in FILE_CLASSES or _is_handle(kind))
        self._files = [weakref.ref(one) for one in found if _is_writable(one, numbers)]
        if handles := [one for one in found if _is_handle(type(one))]:
            owners = gc.get_referrers(*handles)
            owners += gc.get_referrers(*(one for one in owners if type(one) is dict))
            for owner in owners:
                for name, value in list(_attributes(owner).items()):
                    if _is_handle(type(value)):
                        self._handles.append((self._refer_to(owner), name))

    def _refer_to(self, owner: object) -> Callable[[], Any]:
        try:
            return weakref.ref(owner)
        except TypeError:  # it has no weak references, so the next run has to search again
            self._holds_owner = True
            return lambda: owner


REAL_OBJECTS = _RealObjects()
