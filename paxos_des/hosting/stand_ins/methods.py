"""Replaces methods inside their classes, so that `datetime` and `Random` stay the real classes.

Outside a node, each replacement calls the real method.
"""

# ruff: noqa: ANN401 - arguments are passed on

import ctypes
import datetime as dt
import gc
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from random import Random
from types import BuiltinMethodType, FunctionType
from typing import Any
from weakref import WeakKeyDictionary

from paxos_des.hosting.aliases import Alias, aliases_of, attributes_of
from paxos_des.hosting.gaps import RUNNING, running_system
from paxos_des.hosting.imports.real_sets import prepare_shared_modules
from paxos_des.hosting.isolation.real_objects import C_FUNCTION
from paxos_des.hosting.isolation.refused_methods import GUARDED_MODULES, guard_methods
from paxos_des.hosting.loops.loop_functions import LOOP_METHODS
from paxos_des.hosting.threads.locks import stored_lock_methods
from paxos_des.hosting.threads.thread_functions import THREAD_METHODS
from paxos_des.hosting.threads.thread_locals import SHARED_LOCALS

_TYPE_MODIFIED = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("PyType_Modified", ctypes.pythonapi))
_IMMUTABLE = 1 << 8  # a flag of classes that are written in C
_OF_GENERATORS = ("random", "getrandbits", "gauss", "seed", "getstate", "setstate")
"""The methods of `Random` that use its state. The others call these."""
_FIXED_SEED = re.compile(rb"""(Random|\.seed)\((\w+=)?(\d|b?["']|[A-Z_]+\))""")


def _set_in_class(kind: type, name: str, value: object) -> None:
    """Like `setattr`, but also for a class that is written in C."""
    gc.get_referents(vars(kind))[0][name] = value
    C_FUNCTION.__call__(_TYPE_MODIFIED, kind)  # Python caches the attributes of classes


def _set_members(kind: type, members: dict[str, Any]) -> None:
    """Set members of any class, and remove those that are None."""
    names = gc.get_referents(vars(kind))[0] if kind.__flags__ & _IMMUTABLE else None
    for name, value in members.items():
        if names is None:
            delattr(kind, name) if value is None else setattr(kind, name, value)
        elif name in names:
            names[name] = value
    C_FUNCTION.__call__(_TYPE_MODIFIED, kind)


def _now(kind: Any, tz: dt.tzinfo | None = None) -> Any:
    seconds = running_system().clock.read_wall_us() / 1e6
    return kind.fromtimestamp(seconds, tz or dt.UTC).replace(tzinfo=tz)


def _today(kind: Any) -> Any:
    return kind.fromtimestamp(running_system().clock.read_wall_us() / 1e6)


def _class_method(real: Any, simulated: Callable[..., Any]) -> Any:
    def method(kind: type, *arguments: Any, **options: Any) -> Any:
        return (real if RUNNING.system is None else simulated)(kind, *arguments, **options)

    method.__name__, method.__qualname__ = real.__name__, real.__qualname__
    return classmethod(method)


def _seed(generator: Random, a: Any = None, version: int = 2, real: Any = Random.seed) -> None:
    if a is None and RUNNING.system is not None:
        a = RUNNING.system.entropy.randbytes(16)
    real(generator, a, version)


_CLOCKS = {
    name: (kind, _class_method(vars(kind)[name], simulated))
    for kind, name, simulated in (
        (dt.datetime, "now", _now),
        (dt.datetime, "utcnow", _now),
        (dt.date, "today", _today),
    )
}


def _stored_methods() -> list[tuple[Alias, Any]]:
    """Find methods that were stored before the run, as by `default_factory=datetime.now`."""
    found = (
        tuple(
            one
            for one in gc.get_referrers(dt.datetime, dt.date)
            if type(one) is BuiltinMethodType and one.__name__ in _CLOCKS
        )
        + stored_lock_methods()
    )
    return [(alias, alias.read()) for alias in aliases_of([*found], ())] if found else []


def _generators_in(names: Any, *, is_class: bool = False) -> Iterator[Random]:
    """Find those in the variables, classes and default arguments of a module."""
    for value in list(names.values()):
        if type(value) is Random:
            yield value
        elif type(value) is FunctionType:
            defaults = *(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()
            yield from (one for one in defaults if type(one) is Random)
        elif not is_class and issubclass(type(value), type):
            members = type.__getattribute__(value, "__dict__")
            if members.get("__module__") == names.get("__name__"):
                yield from _generators_in(members, is_class=True)


def _has_fixed_seed(names: dict[str, Any]) -> bool:
    """Whether a module seeds with a constant. The state of a generator does not tell."""
    with suppress(OSError):
        return bool(_FIXED_SEED.search(Path(str(names.get("__file__"))).read_bytes()))
    return False


def _of_own_generator(shared: Random, is_fixed: bool, name: str, /, *values: Any, **by: Any) -> Any:  # noqa: FBT001
    """Call a method of a shared generator. Each life of a node has its own in its place."""
    if (system := RUNNING.system) is not None:
        if shared not in system.own_copies:
            own = system.own_copies[shared] = Random()  # noqa: S311 - seeded by the run
            if is_fixed:
                own.setstate(Random.getstate(shared))
        shared = system.own_copies[shared]
    return getattr(Random, name)(shared, *values, **by)


def _imports() -> tuple[int, object]:
    """Return what changes if a module is imported, also if another was removed."""
    return len(sys.modules), next(reversed(sys.modules.values()))


class _Methods:
    def __init__(self) -> None:
        self._undo = ExitStack()
        self._modules: object = None  # `_imports` after the last run
        self._seen: dict[str, object] = {}  # the modules that were searched for generators
        self._stored: list[tuple[Alias, Any]] = []
        self._generators: WeakKeyDictionary[Random, bool] = WeakKeyDictionary()

    def replace(self) -> None:
        is_changed = _imports() != self._modules
        if is_changed:
            self._stored = _stored_methods()
        for name, (kind, method) in (_CLOCKS | {"seed": (Random, _seed)}).items():
            self._undo.callback(_set_in_class, kind, name, vars(kind)[name])
            _set_in_class(kind, name, method)
        self._replace_for_threads()
        for alias, real in self._stored:
            if alias.read() is real:
                alias.write(method := getattr(real.__self__, real.__name__))
                self._undo.callback(self._put_back, alias, method, real)
        prepare_shared_modules(self._undo)
        for module in GUARDED_MODULES:
            self.add_module(module)
        if is_changed or len(self._seen) != len(sys.modules):
            self._find_generators()
        for generator, is_fixed in self._generators.items():
            for name in _OF_GENERATORS:
                vars(generator)[name] = partial(_of_own_generator, generator, is_fixed, name)
                self._undo.callback(vars(generator).pop, name, None)

    def _replace_for_threads(self) -> None:
        for kind, members in (THREAD_METHODS | LOOP_METHODS).items():
            self._undo.callback(_set_members, kind, {one: vars(kind).get(one) for one in members})
            _set_members(kind, members)
        SHARED_LOCALS.prepare(self._undo, _imports())

    def add_module(self, module: str) -> None:
        guard_methods(module, self._undo)

    def restore(self) -> None:
        self._undo.close()
        self._modules = _imports()  # what was imported meanwhile has stored replacements

    @staticmethod
    def _put_back(alias: Alias, method: object, real: object) -> None:
        if alias.read() is method:
            alias.write(real)

    def _find_generators(self) -> None:
        seen, self._seen = self._seen, dict(sys.modules)
        for name, module in self._seen.items():
            package = name.partition(".")[0]
            is_foreign = package != "paxos_des" and package not in sys.stdlib_module_names
            if is_foreign and seen.get(name) is not module:
                for generator in _generators_in(names := attributes_of(module)):
                    is_fixed = self._generators.get(generator) or _has_fixed_seed(names)
                    self._generators[generator] = is_fixed


METHODS = _Methods()
