"""Notices that nodes have changed a package that they import, but that is not in `packages`.

Its modules are looked at when a node first imports it, and again only after a violation.
"""

# ruff: noqa: ANN401 - objects of any package

import gc
import logging
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import EXTENSION_SUFFIXES
from inspect import unwrap
from itertools import count
from random import Random
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, ModuleType
from typing import Any, NamedTuple

from paxos_des.hosting.aliases import attributes_of
from paxos_des.hosting.callers import is_foreign
from paxos_des.names import is_of_package
from paxos_des.node.values.classes import MAPPINGS

STORED_ADDRESSES: set[int] = set()
"""The numbers in shared packages that may be results of `id` from their import."""
_ADDRESS_MIN = 2**16
_DEPTH = 8
_TOOLS = ("__main__", "_pytest", "pytest", "hypothesis", "IPython", "ipykernel")
_ATOMS = frozenset((str, bytes, int, float, bool, type(None)))
_CLOSED = (ModuleType, CodeType, FrameType, BuiltinFunctionType, logging.Logger, Random)
"""They have no state, or each node has its own."""
_identity = object.__hash__


class _Seen(NamedTuple):
    module: ModuleType
    checksum: int
    imported: set[str]  # packages


_seen: dict[str, dict[str, _Seen]] = {}
"""By package and module."""


@lru_cache(maxsize=4096)
def dependency_of(module: str) -> str | None:
    """Return the package of a module, if a library may depend on it."""
    package = module.partition(".")[0]
    return package if is_foreign(package) and package not in _TOOLS else None


def _home_of(value: Any) -> str:
    if issubclass(type(value), ModuleType):
        return str(attributes_of(value).get("__name__"))
    if type(value) is FunctionType:
        return str(value.__globals__.get("__name__"))
    kind = value if issubclass(type(value), type) else type(value)
    return str(type.__getattribute__(kind, "__dict__").get("__module__", "builtins"))


def imported_by(module: object) -> set[str]:
    """Return the packages to which the global names of a module refer."""
    homes = (_home_of(one) for name, one in [*attributes_of(module).items()] if name[:2] != "__")
    return set(filter(None, map(dependency_of, homes)))


def named_by(adapter: type) -> set[str]:
    """Return the modules that the methods of an adapter use through global names."""
    members = (
        one for base in adapter.__mro__ if not is_of_package(base) for one in vars(base).values()
    )
    methods = (unwrap(one) for one in members if type(one) is FunctionType)
    return {
        _home_of(method.__globals__.get(name))
        for method in methods
        if type(method) is FunctionType
        for name in method.__code__.co_names
    } - {base.__module__ for base in adapter.__mro__}


def _variables(names: Any) -> list[Any]:
    """Leave out what Python and the simulator add: caches, submodules, and the name `set`."""
    return [
        value
        for name, value in [*names.items()]
        if not (str(name).endswith(("__", "_abc_impl")) or name == "set")
        and type(value) is not ModuleType
    ]


def _parts_of(value: Any, module: str) -> list[Any] | None:
    """Return what an object refers to; None if it is no state of this module."""
    kind = type(value)
    if kind in MAPPINGS:
        return [*value, *value.values()]
    if kind is FunctionType:
        parts = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
        return [*parts, *(value.__closure__ or ())] if dependency_of(_home_of(value)) else None
    if issubclass(kind, type):
        is_own = dependency_of(_home_of(value)) == dependency_of(module)
        return _variables(type.__getattribute__(value, "__dict__")) if is_own else None
    if issubclass(kind, _CLOSED) or is_of_package(_home_of(value)):
        return None
    if kind is count or kind is bytearray:
        return [repr(value)]
    with suppress(TypeError):
        attributes_of(value)  # Python makes this dict on demand, and then refers to it
    return gc.get_referents(value)


def _checksum(name: str, module: ModuleType, numbers: set[int], passed: set[int]) -> int:
    """Sum up the state of a module, and run none of its code. Collect its large numbers."""
    level, found = _variables(attributes_of(module)), list[object]()
    for _ in range(_DEPTH):
        below = []
        for value in level:
            if type(value) in _ATOMS:
                found.append(value)
                if type(value) is int and value > _ADDRESS_MIN:
                    numbers.add(value)
            elif (identity := _identity(value)) in passed:
                found.append(identity)
            elif (parts := _parts_of(value, name)) is None:
                found.append(())  # a run replaces some functions
            else:
                passed.add(identity)
                found.append(identity)
                below += parts
        level = below
    return hash(tuple(found))


def watch(package: str, *, has_grown: bool = False) -> None:
    """Remember the state of a package and of those that it imports, unless it is known."""
    known = _seen.get(package, {}).get(package)
    if known is None or known.module is not sys.modules.get(package):
        _seen[package] = {}
    elif not has_grown:
        return
    modules, passed = _seen[package], set[int]()
    names = attributes_of(sys.modules.get(package))
    if "__ids__" in names or getattr(names.get("__spec__"), "name", None) != package:
        return  # it is a node's own
    for name, one in modules.items():
        _checksum(name, one.module, set(), passed)
    for name, module in [*sys.modules.items()]:
        if name.partition(".")[0] == package and name not in modules:
            checksum = _checksum(name, module, STORED_ADDRESSES, passed)
            modules[name] = _Seen(module, checksum, imported_by(module))
    for other in _imports_of(package):
        watch(other)


def _imports_of(package: str) -> set[str]:
    return {other for one in _seen.get(package, {}).values() for other in one.imported}


def with_imports(packages: Iterable[str]) -> set[str]:
    """Return some watched packages, and all that they need."""
    found = [*packages]
    for package in found:
        found += _imports_of(package).difference(found)
    return set(found)


def is_watched(package: str) -> bool:
    """Whether it was imported by this name. Parts of a compiled package may have any name."""
    return bool(_seen.get(package))


def is_changed(package: str) -> bool:
    passed = set[int]()
    modules = _seen.get(package, {}).items()
    return any(_checksum(name, one.module, set(), passed) != one.checksum for name, one in modules)


def is_compiled(package: str) -> bool:
    """Whether a watched package has a module that is not written in Python."""
    modules = _seen.get(package, {}).values()
    files = (str(attributes_of(one.module).get("__file__")) for one in modules)
    return any(file.endswith(tuple(EXTENSION_SUFFIXES)) for file in files)
