"""Notices when learned dataclasses are equal only because an attribute is not one of their fields.

Such an attribute is usually local bookkeeping. If it is meant to be part of the value, though, the
checks would miss a disagreement, so the run warns about it. A private attribute may be a cache,
which is either unfilled or the same everywhere, so only two different contents count.
"""

# ruff: noqa: ANN401 - data of any protocol

from collections import Counter, deque
from collections.abc import Hashable, Iterator
from contextlib import suppress
from typing import Any

from paxos_des.node.values.classes import MAPPINGS, SCALARS
from paxos_des.node.values.equality import ANY_OBJECT, ValueRecorder, recorded, recorded_key
from paxos_des.node.values.objects import (
    LAYOUTS,
    compared_attributes,
    declared_fields,
    undeclared_attributes,
)

_Path = tuple[Hashable, ...]
"""The attribute names, indexes and keys that lead from a learned value to one of its parts."""
_Contents = dict[str, bytes]
"""The recorded attributes of one dataclass, by name."""
_EMPTY: tuple[object, ...] = (None, "", b"", [], {}, set())
_UNFILLED = frozenset(recorded_key(recorded(empty)) for empty in _EMPTY)
_PATHS_MAX = 8
"""How many paths to the same part are followed. Shared parts can have exponentially many."""


class IgnoredAttributes(ValueRecorder):
    """Records the learned values of one run, and compares the attributes that it omits."""

    def __init__(self) -> None:
        self.differing: dict[tuple[str, str], None] = {}  # names of a class and of its attribute
        self._owners: set[type] = set()  # of omitted attributes in the value being recorded
        self._omitted: dict[object, dict[_Path, _Contents]] = {}  # by slot

    def attributes(self, value: Any) -> dict[str, Any]:
        attributes = undeclared_attributes(value)
        if attributes and LAYOUTS[type(value)].is_defined_by_fields:
            self._owners.add(type(value))
            return {}
        return attributes

    def record_learned(self, slot: object, value: object, earlier: object) -> object:
        """Record a value. `earlier` is the last record for the same slot, or None."""
        self._owners.clear()
        form = self.record(value)
        if self._owners or slot in self._omitted:
            earlier_had_none = form == earlier and slot not in self._omitted
            if earlier_had_none or form != earlier:
                self._omitted[slot] = {}
            for path, part, contents in _dataclasses_in(value):
                known = self._omitted[slot].setdefault(path, {} if earlier_had_none else contents)
                self._compare(part, contents, known)
                known.update(contents)
        return form

    def _compare(self, part: object, contents: _Contents, known: _Contents) -> None:
        for name in contents | known:
            is_comparable = (name in contents and name in known) or not _may_be_cache(part, name)
            if is_comparable and contents.get(name) != known.get(name):
                self.differing[type(part).__name__, name] = None


def _may_be_cache(owner: Any, name: str) -> bool:
    """Return whether an attribute is private and holds no argument, such as an `InitVar`."""
    return name.startswith("_") and name.lstrip("_") not in owner.__dataclass_fields__


def _contents_of(owner: object) -> _Contents:
    """Record the ignored attributes of a dataclass, except for its unfilled caches."""
    contents = {}
    for name, part in undeclared_attributes(owner).items():
        if not _may_be_cache(owner, name):
            contents[name] = _key_of(part)
            continue
        if type(part) is sentinel:  # it marks the cache as unfilled
            continue
        # What is not data, such as a lock, cannot be part of the value.
        with suppress(TypeError, ValueError, AttributeError, RecursionError):
            if (content := recorded_key(recorded(part))) not in _UNFILLED:
                contents[name] = content
    return contents


def _key_of(part: object) -> bytes:
    return recorded_key(recorded(part, ANY_OBJECT))


def _dataclasses_in(value: object) -> Iterator[tuple[_Path, object, _Contents]]:
    """Yield the parts of a value that are defined by their fields, including the value itself."""
    visits: Counter[int] = Counter()
    parts: list[tuple[_Path, Any]] = [((), value)]
    for path, part in parts:  # the list grows
        visits[id(part)] += 1
        if visits[id(part)] > _PATHS_MAX:
            continue
        inner_parts = list(_compared_parts(part))
        if LAYOUTS[type(part)].is_defined_by_fields:
            contents = _contents_of(part)
            yield path, part, contents
            private = [name for name in contents if _may_be_cache(part, name)]
            inner_parts += [(name, getattr(part, name)) for name in private]
        for step, inner in inner_parts:
            if type(inner) not in SCALARS:
                parts.append(((*path, step), inner))


def _compared_parts(value: object) -> Iterator[tuple[Hashable, object]]:
    """Yield the direct parts of a value, each with a step that is the same in all equal values."""
    yield from (declared_fields(value) | compared_attributes(value)).items()
    if isinstance(value, MAPPINGS):
        yield from ((_key_of(item[0]), item) for item in value.items())
    elif isinstance(value, set | frozenset):
        yield from ((_key_of(member), member) for member in value)
    elif isinstance(value, list | tuple | deque) and not declared_fields(value):
        yield from enumerate(value)
