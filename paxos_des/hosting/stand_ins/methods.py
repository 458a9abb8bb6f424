"""Replaces methods inside their classes, so that `datetime` and `Random` stay the real classes.

Outside a node, each replacement calls the real method.
"""

# ruff: noqa: ANN401 - arguments are passed on

import datetime as dt
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random
from threading import Condition
from types import BuiltinMethodType, FunctionType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from paxos_des.hosting.aliases import Alias, aliases_of, attributes_of, foreign_modules, objects_of
from paxos_des.hosting.gaps import in_node
from paxos_des.hosting.imports.real_sets import prepare_shared_modules
from paxos_des.hosting.isolation.node_logging import patch_logging
from paxos_des.hosting.isolation.refused_methods import GUARDED_MODULES, guard_methods
from paxos_des.hosting.isolation.registrations import separate_caches
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.loops.loop_functions import LOOP_METHODS
from paxos_des.hosting.network.socket_objects import SOCKET_METHODS
from paxos_des.hosting.patches import patch, patch_alias
from paxos_des.hosting.stand_ins.thread_locals import SHARED_LOCALS
from paxos_des.hosting.threads.locks import LOCK_METHODS
from paxos_des.hosting.threads.thread_functions import THREAD_METHODS
from paxos_des.support.live_objects import live_objects

_OF_GENERATORS = ("random", "getrandbits", "gauss", "seed", "getstate", "setstate")
"""The methods of `Random` that use its state. The others call these."""
_FIXED_SEED = re.compile(rb"""(Random|\.seed)\((\w+=)?(\d|b?["']|[A-Z_]+\))""")
_SEEDING = rb"\b%s(?:\s*(?::[^=\n]*)?=\s*(?:\w+\.)?Random|\.seed)\((\)?)"
"""Finds where a name gets a generator or a seed. Its group is empty if there is an argument."""


def _now(kind: Any, tz: dt.tzinfo | None = None) -> Any:
    seconds = running_system().clock.read_wall_us() / 1e6
    now = kind.fromtimestamp(seconds, dt.UTC if tz is None else tz)
    return now.replace(tzinfo=None) if tz is None else now


def _today(kind: Any) -> Any:
    return kind.fromtimestamp(running_system().clock.read_wall_us() / 1e6)


def _class_method(real: Any, simulated: Callable[..., Any]) -> Any:
    method = in_node(real, simulated)
    method.__name__, method.__qualname__ = real.__name__, real.__qualname__
    return classmethod(method)


def _seed(generator: Random, a: Any = None, version: int = 2, real: Any = Random.seed) -> None:
    if a is None and RUNNING.system is not None:
        a = RUNNING.system.entropy.randbytes(16)
    real(generator, a, version)


_CLOCKS: dict[type, dict[str, Any]] = {
    dt.datetime: {name: _class_method(vars(dt.datetime)[name], _now) for name in ("now", "utcnow")},
    dt.date: {"today": _class_method(vars(dt.date)["today"], _today)},
}
_MEMBERS = _CLOCKS | {Random: {"seed": _seed}} | THREAD_METHODS | LOOP_METHODS | SOCKET_METHODS


def _is_replaced(method: Any) -> bool:
    owner, name = method.__self__, method.__name__
    if owner is dt.datetime or owner is dt.date:
        return any(name in members for members in _CLOCKS.values())
    return name in LOCK_METHODS.get(type(owner), ())


def _stored_methods() -> list[Any]:
    """Find real methods that were stored before the run, as by `default_factory=datetime.now` or
    `acquire = LOCK.acquire`. A `Condition` looks its own up again.
    """
    found = objects_of(live_objects(), {BuiltinMethodType, Condition}.__contains__)
    known = {id(method) for one in found if type(one) is Condition for method in vars(one).values()}
    methods = (one for one in found if type(one) is BuiltinMethodType and id(one) not in known)
    return list(filter(_is_replaced, methods))


def _generators_in(names: Any, *, is_class: bool = False) -> Iterator[tuple[str, Random]]:
    """Find those in the variables, classes and default arguments of a module, with their names."""
    for name, value in list(names.items()):
        if type(value) is Random:
            yield name, value
        elif type(value) is FunctionType and (value.__defaults__ or value.__kwdefaults__):
            parameters = value.__code__.co_varnames[: value.__code__.co_argcount]
            last_first = zip(parameters[::-1], (value.__defaults__ or ())[::-1], strict=False)
            defaults = *last_first, *(value.__kwdefaults__ or {}).items()
            yield from (one for one in defaults if type(one[1]) is Random)
        elif not is_class and issubclass(type(value), type):
            members = type.__getattribute__(value, "__dict__")
            if members.get("__module__") == names.get("__name__"):
                yield from _generators_in(members, is_class=True)


def _has_fixed_seed(names: dict[str, Any], name: str) -> bool:
    """Whether a module may seed this generator with a constant. Its state does not tell."""
    with suppress(OSError):
        source = Path(str(names.get("__file__"))).read_bytes()
        word = re.escape(str(name).encode(errors="replace"))
        is_unseeded = set(re.findall(_SEEDING % word, source)) == {b")"}
        return bool(_FIXED_SEED.search(source)) and not is_unseeded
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
        self._modules: object = None  # `_imports` after the last run
        self._seen: dict[str, ModuleType] = {}  # the modules that were searched for generators
        self._seen_size = 0  # of `sys.modules`, at that time
        self._stored: list[tuple[Alias, Any]] = []
        self._generators: WeakKeyDictionary[Random, bool] = WeakKeyDictionary()

    def replace(self) -> None:
        is_changed = _imports() != self._modules
        if is_changed:
            self._stored = [(one, one.read()) for one in aliases_of(_stored_methods(), ())]
        for kind, members in _MEMBERS.items():
            patch(kind, members)
        SHARED_LOCALS.prepare(_imports())
        for alias, real in self._stored:
            if alias.read() is real:
                patch_alias(alias, getattr(real.__self__, real.__name__))
        prepare_shared_modules()
        patch_logging()
        separate_caches()
        for module in GUARDED_MODULES:
            guard_methods(module)
        if is_changed or self._seen_size != len(sys.modules):
            self._find_generators()
        for generator, is_fixed in self._generators.items():
            own = partial(_of_own_generator, generator, is_fixed)
            patch(generator, {name: partial(own, name) for name in _OF_GENERATORS})

    def release(self) -> None:
        self._modules = _imports()  # what was imported meanwhile has stored replacements

    def _find_generators(self) -> None:
        seen, self._seen, self._seen_size = self._seen, foreign_modules(), len(sys.modules)
        for name, module in self._seen.items():
            if seen.get(name) is not module:
                for variable, generator in _generators_in(names := attributes_of(module)):
                    is_fixed = self._generators.get(generator) or _has_fixed_seed(names, variable)
                    self._generators[generator] = is_fixed


METHODS = _Methods()
