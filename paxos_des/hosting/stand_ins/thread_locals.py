"""Gives each simulated thread its own values of a `threading.local`, also of a shared module.

The hub and real threads keep the real values. A subclass gets methods that look for the present
thread. The class itself cannot, so its objects get the values of a thread for each of its turns.
"""

# ruff: noqa: ANN401 - attributes of any library

import _thread
import gc
import queue
import selectors
import threading
import weakref
from types import ModuleType
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting.aliases import attributes_of, foreign_modules, objects_of
from paxos_des.hosting.callers import is_foreign
from paxos_des.hosting.class_switches import class_switch
from paxos_des.hosting.gaps import stand_in
from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.patches import patch
from paxos_des.hosting.polling import Selector
from paxos_des.hosting.threads.threads import Threads, Values
from paxos_des.support.live_objects import live_objects

_Real: Any = threading.local
_ABSENT: Any = sentinel("_ABSENT")
_identity = object.__hash__  # unlike `id`, it is no audit event


def _real_names(local: Any) -> dict[str, Any]:
    names: dict[str, Any] = _Real.__getattribute__(local, "__dict__")
    return names


def _names(local: Any) -> dict[str, Any] | None:
    """Return the attributes of the simulated thread that runs, if one does."""
    system = RUNNING.system
    if system is None or (strand := system.owned[Threads].current) is None:
        return None
    if _identity(local) not in strand.locals:
        inherited = _real_names(local) if strand.ident == 1 else {}  # as if it had imported it
        strand.locals[_identity(local)] = local, dict(inherited)
        if not inherited and type(local).__init__ is not _Real.__init__:
            arguments, options = _arguments_of(local)
            type(local).__init__(local, *arguments, **options)
    return strand.locals[_identity(local)][1]


def _arguments_of(local: Any) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Return what it was created with. Python keeps that for other threads."""
    parts: list[Any] = [*gc.get_referents(local), (), None]
    at = next(index for index, one in enumerate(parts) if type(one) is tuple)
    options = parts[at + 1]
    has_options = type(options) is dict and all(type(key) is str for key in options)
    return parts[at], options if has_options else {}


def _member(local: Any, name: str) -> Any:
    return next((vars(one)[name] for one in type(local).__mro__ if name in vars(one)), _ABSENT)


def _new(kind: type, /, *arguments: Any, **options: Any) -> Any:
    local = _Real.__new__(kind, *arguments, **options)
    if RUNNING.system is not None and (strand := RUNNING.system.owned[Threads].current) is not None:
        strand.locals[_identity(local)] = local, {}  # Python calls `__init__` next
    return local


def _get(local: Any, name: str) -> Any:
    if (names := _names(local)) is None:
        return _Real.__getattribute__(local, name)
    if name == "__dict__":
        return names
    member = _member(local, name)
    if name in names and not hasattr(type(member), "__set__"):
        return names[name]
    if member is _ABSENT:
        message = f"{type(local).__name__!r} object has no attribute {name!r}"
        refuse(AttributeError(message))
    return member.__get__(local, type(local)) if hasattr(type(member), "__get__") else member


def _set(local: Any, name: str, value: Any) -> None:
    if (names := _names(local)) is None or hasattr(type(_member(local, name)), "__set__"):
        _Real.__setattr__(local, name, value)
    else:
        names[name] = value


def _delete(local: Any, name: str) -> None:
    if (names := _names(local)) is None or hasattr(type(_member(local, name)), "__delete__"):
        _Real.__delattr__(local, name)
    elif names.pop(name, _ABSENT) is _ABSENT:
        refuse(AttributeError(name))


_METHODS = {
    "__new__": staticmethod(_new),
    "__getattribute__": _get,
    "__setattr__": _set,
    "__delattr__": _delete,
}
Local = stand_in(type("local", (_Real,), {**_METHODS, "__module__": __name__, "__slots__": ()}))
"""Stands for `threading.local`."""


def _swap(plain: list[weakref.ref[Any]], values: Values, *, inherits: bool = False) -> None:
    """Exchange the attributes of objects of the plain class with those in `values`."""
    for weak in plain:
        if (local := weak()) is not None:
            names, stored = local.__dict__, values.get(_identity(local))
            if names or stored:
                values[_identity(local)] = local, names.copy()
                if stored or not inherits:
                    names.clear()
                    names.update(stored[1] if stored else ())


def _forwarding(module: ModuleType, name: str) -> Any:
    return lambda *arguments, **options: vars(module)[name](*arguments, **options)  # noqa: PLW0108


_OF_THREADING = (
    "get_ident", "get_native_id", "current_thread", "main_thread", "enumerate", "active_count",
)  # fmt: skip
_BY_NAME: dict[int, tuple[Any, Any]] = {
    id(real): (real, simulated)
    for real, simulated in (
        (_Real, Local),
        (queue.SimpleQueue, vars(queue)["_PySimpleQueue"]),
        (selectors.DefaultSelector, class_switch(selectors.DefaultSelector, Selector)),
        (_thread.start_new_thread, _forwarding(_thread, "start_new_thread")),
        *((vars(threading)[name], _forwarding(threading, name)) for name in _OF_THREADING),
    )
}
"""What a shared module may have imported by name, each with what replaces it there."""


class _SharedLocals:
    """Those that were not made with `Local`. The search waits until a node has a thread."""

    def __init__(self) -> None:
        self._is_needed = False
        self._plain: list[weakref.ref[Any]] = []
        self._aliases: list[tuple[dict[str, Any], str]] = []  # see `_BY_NAME`
        self._imports: object = None
        self._searched: object = None  # `_imports` at the last search
        self._turn: tuple[Values, bool] | None = None

    def require(self) -> None:
        if not self._is_needed:
            self._is_needed = True
            self.prepare(self._imports)

    def prepare(self, imports: object) -> None:
        """Patch the subclasses. Search again if `imports` has changed."""
        self._imports = imports
        if not self._is_needed:
            return
        if imports != self._searched:
            self._search()
        for names, name in self._aliases:
            if pair := _BY_NAME.get(id(names.get(name))):
                patch(names, {name: pair[1]})
        for kind in _Real.__subclasses__():
            if is_foreign(str(kind.__module__)) and not _METHODS.keys() & vars(kind):
                patch(kind, _METHODS)

    def _search(self) -> None:
        known, self._searched = set(map(id, self._plain)), self._imports
        self._plain = list(map(weakref.ref, objects_of(live_objects(), {_Real}.__contains__)))
        if self._turn is not None:  # its thread has imported a module
            new = [weak for weak in self._plain if id(weak) not in known]
            _swap(new, self._turn[0], inherits=self._turn[1])
        self._aliases = [
            (names, name)
            for names in map(attributes_of, foreign_modules().values())
            for name, value in list(names.items())
            if id(value) in _BY_NAME
        ]

    def begin_turn(self, values: Values, *, inherits: bool) -> None:
        self._turn = values, inherits
        if self._plain:
            _swap(self._plain, values, inherits=inherits)

    def end_turn(self) -> None:
        turn, self._turn = self._turn, None
        if self._plain and turn is not None:
            _swap(self._plain, turn[0])


SHARED_LOCALS = _SharedLocals()
