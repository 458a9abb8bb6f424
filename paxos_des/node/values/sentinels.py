"""Names a `sentinel` in the same way in every process, and tells apart those that share a name.

Its address cannot do that: each process, and each life of a hosted program, creates the sentinel
anew. So it is identified by its name, its file, and its position among the namesakes in that file.
"""

import sys
from collections.abc import Iterable
from functools import lru_cache
from pathlib import PurePath
from typing import Any

from paxos_des.node.values.classes import MAPPINGS

_HOLDERS = (tuple, list, *MAPPINGS)
_DEPTH_MAX = 3
"""Enough to reach a sentinel in a table that is an attribute of a class."""

_LATEST: dict[tuple[str, str], sentinel] = {}
"""The sentinel that was last identified by each name and origin."""


def identify(value: sentinel) -> tuple[str, str]:
    """Return the name and the origin of a sentinel: `("NOOP", "raft")`, or `("NOOP", "raft#2")` for
    the second one of that name in `raft.py`.
    """
    key = value.__name__, origin_of(value)
    _LATEST[key] = value
    return key


def find_sentinel(name: str, origin: str, preferred: Iterable[object]) -> sentinel | None:
    """Return a sentinel with this name and origin: one of `preferred`, or else the latest."""
    for one in preferred:
        if type(one) is sentinel and (one.__name__, origin_of(one)) == (name, origin):
            return one
    return _LATEST.get((name, origin))


@lru_cache(maxsize=4096)
def is_defined_by_module(value: sentinel) -> bool:
    """Return whether importing a module has created a sentinel, rather than a later call."""
    return value in _defined_in(value.__module__)


@lru_cache(maxsize=4096)
def origin_of(value: sentinel) -> str:
    """Return where a sentinel comes from. All namesakes that the functions of one file create share
    an origin, because only the variables and classes of a module have a reproducible order.
    """
    module = str(value.__module__)
    path = PurePath(_variables_of(module).get("__file__") or module.rpartition(".")[2])
    # The name of a module depends on how its file was loaded.
    file = path.parent.name if path.stem == "__init__" else path.stem
    namesakes = [one for one in _defined_in(module) if one.__name__ == value.__name__]
    position = namesakes.index(value) if value in namesakes else len(namesakes)
    return f"{file}#{position + 1}" if position else file


def _variables_of(module: str) -> dict[str, Any]:
    return getattr(sys.modules.get(module), "__dict__", {})


def _defined_in(module: str) -> list[sentinel]:
    """Return a module's own sentinels, from its variables, classes, sequences and mappings."""
    found: dict[sentinel, None] = {}
    level = [value for name, value in _variables_of(module).items() if name != "__builtins__"]
    for _ in range(_DEPTH_MAX):
        below: list[object] = []
        for value in level:
            if type(value) is sentinel and value.__module__ == module:
                found[value] = None
            else:
                below += _parts_of(value, module)
        level = below
    return list(found)


def _parts_of(value: object, module: str) -> Iterable[object]:
    if issubclass(type(value), type):
        return vars(value).values() if value.__module__ == module else ()
    if type(value) in _HOLDERS and isinstance(value, _HOLDERS):
        return (*value, *value.values()) if isinstance(value, MAPPINGS) else value
    return ()
