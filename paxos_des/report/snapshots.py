"""Copies of whatever a node holds, which stay as they are while the run goes on."""

# ruff: noqa: ANN401 - data of any protocol

from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from itertools import chain, repeat
from operator import is_
from typing import Any

from paxos_des.errors import raise_if_from_outside
from paxos_des.node import Node
from paxos_des.node.values import fields_of
from paxos_des.node.values.classes import SCALARS

DEPTH_MAX = 8
_OF_HANDLES = ("asyncio", "io", "logging", "selectors", "socket")
"""Modules whose objects have a long `repr` that changes often, and hold no state of a protocol."""


@dataclass(slots=True)
class ObjectCopy:
    """The name of an object's class, and its fields."""

    name: str
    fields: dict[str, Any]


def snapshot_of(value: Any, earlier: Any = None) -> Any:
    """Return a copy of a value. What cannot change is not copied, and is not even looked at if the
    `earlier` snapshot has it in the same place. What cannot be copied becomes a text.
    """
    try:
        return _copy(value, earlier, ())
    except Exception as error:  # noqa: BLE001 - of the user's class
        raise_if_from_outside(error)
        return f"<{type(value).__name__}: {type(error).__name__}>"


def _copy(value: Any, earlier: Any, path: tuple[int, ...]) -> Any:  # noqa: PLR0911 - one for each kind
    kind: Any = type(value)
    if kind in SCALARS or value is earlier or isinstance(value, Enum):
        return value
    if len(path) >= DEPTH_MAX or id(value) in path:
        return "…"
    path = (*path, id(value))
    names, is_frozen = fields_of(kind)
    if names is not None:
        fields = {name: getattr(value, name) for name in names}
        copies = _copy_items(fields, getattr(earlier, "fields", None), path)
        is_same = is_frozen and all(map(is_, fields.values(), copies.values()))
        return value if is_same else ObjectCopy(kind.__name__, copies)
    if isinstance(value, Mapping):
        return _copy_items(value, earlier, path)
    if isinstance(value, set | frozenset):
        return frozenset(value)
    if isinstance(value, list | tuple | deque):
        before = earlier if isinstance(earlier, list | tuple) else ()
        pairs = zip(value, chain(before, repeat(None)), strict=False)
        items = [one if one is old else _copy(one, old, path) for one, old in pairs]
        return value if kind is tuple and all(map(is_, value, items)) else items
    return _copy_object(value, earlier, path)


def _copy_items(items: Mapping[Any, Any], earlier: Any, path: tuple[int, ...]) -> dict[Any, Any]:
    old = earlier.get if isinstance(earlier, dict) else {}.get
    return {
        key: one if one is old(key) else _copy(one, old(key), path) for key, one in items.items()
    }


def _copy_object(value: Any, earlier: Any, path: tuple[int, ...]) -> Any:
    """Return an object's own `repr`, or else its attributes. An address differs in each process."""
    name = type(value).__name__
    if isinstance(value, Node):
        return value.name
    if type(value).__module__.partition(".")[0].lstrip("_") in _OF_HANDLES:
        return f"<{name}>"
    text = repr(value)
    if " at 0x" not in text:
        return text
    if callable(value) or text != object.__repr__(value):
        return f"<{getattr(value, '__name__', name)}>"
    names = (*getattr(value, "__dict__", ()), *getattr(value, "__slots__", ()))
    fields = {one: getattr(value, one, None) for one in names if not one.startswith("_")}
    return ObjectCopy(name, _copy_items(fields, getattr(earlier, "fields", None), path))
