"""Lets shared modules, which are not rewritten, accept and make a `StableSet`."""

# ruff: noqa: ANN401 - any values

import marshal
import pickle
import sys
from collections.abc import Callable
from functools import wraps
from types import FunctionType
from typing import Any

from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.patches import patch
from paxos_des.hosting.stable_set import StableSet

_IN_PICKLES = StableSet.__module__, StableSet.__qualname__
_WITH_SETS_OF_TASKS = (
    *("aiohttp.connector", "aiohttp.helpers", "aiohttp.web_runner"),
    *("aiohappyeyeballs.impl", "aiohappyeyeballs._staggered"),
)
"""Like asyncio, they loop over sets of objects that are hashed by their addresses."""


def knowing_sets(find_class: Any) -> Any:
    """Wrap a method of a restricted unpickler. Python does not ask it for the class of a set."""

    @wraps(find_class)
    def find(*arguments: Any, **options: Any) -> Any:
        if RUNNING.system is not None and arguments[1:] == _IN_PICKLES:
            return StableSet
        return find_class(*arguments, **options)

    return find


def _unpicklers() -> list[Any]:
    """Return the classes that define `find_class` in Python."""
    kinds: list[Any] = [pickle.Unpickler]
    for kind in kinds:
        kinds += [one for one in type.__subclasses__(kind) if one not in kinds]
    return [kind for kind in kinds if type(vars(kind).get("find_class")) is FunctionType]


def prepare_shared_modules() -> None:
    """Patch them. Outside a node, they give the same results as before."""
    for kind in _unpicklers():
        patch(kind, {"find_class": knowing_sets(kind.find_class)})
    for name in sys.modules.keys() & _WITH_SETS_OF_TASKS:
        patch(sys.modules[name], {"set": StableSet})


def _with_real_sets(value: Any, copies: dict[int, Any]) -> Any:
    """Copy the containers of a value, which may contain itself."""
    kind = type(value)
    if id(value) in copies:
        return copies[id(value)]
    if kind is StableSet:
        return copies.setdefault(id(value), set(value))
    if kind is tuple:
        return copies.setdefault(id(value), tuple(_with_real_sets(one, copies) for one in value))
    if kind is frozendict:
        table = {key: _with_real_sets(one, copies) for key, one in value.items()}
        return copies.setdefault(id(value), frozendict(table))
    if kind is list:
        items = copies[id(value)] = list[Any]()
        items += [_with_real_sets(one, copies) for one in value]
    elif kind is dict:
        parts = copies[id(value)] = dict[Any, Any]()
        parts |= {key: _with_real_sets(one, copies) for key, one in value.items()}
    return copies.get(id(value), value)


def _taking_stable_sets(function: Callable[..., Any]) -> Callable[..., Any]:
    def write(value: Any, /, *arguments: Any, **options: Any) -> Any:
        try:
            return function(value, *arguments, **options)
        except ValueError:  # nothing has been written
            return function(_with_real_sets(value, {}), *arguments, **options)

    return write


def marshal_functions() -> dict[str, Any]:
    return {name: _taking_stable_sets(vars(marshal)[name]) for name in ("dump", "dumps")}
