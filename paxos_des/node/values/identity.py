"""Keeps `==` and `hash` working for copies of objects that Python compares by identity.

SimPy passes the object itself, so a model can count `votes[entry]` or compare two nodes' logs
although `Entry` has no `__eq__`. Here each node gets a copy, which would equal nothing. Such a
class therefore gets an `__eq__` and a `__hash__` that treat an object and its copies as one. For
all other objects of the class, they return what Python's defaults do.
"""

# ruff: noqa: ANN401 - data of any protocol

import sys
import weakref
from collections.abc import Mapping
from functools import partial
from threading import local
from typing import Any, NamedTuple

_HELD_MIN = 1024


class _Identity(NamedTuple):
    """Shared by an object and its copies, and compared with `is`: addresses are reused."""

    hash: int


class _Identities(dict[int, tuple[_Identity, object]]):
    """By `id`, the identity of each live object that is a copy or has one, and a weak reference."""

    def __init__(self) -> None:
        self._held: list[object] = []  # objects with slots may not allow weak references
        self._held_max = _HELD_MIN

    def add(self, value: object, identity: _Identity) -> None:
        if type(value).__weakrefoffset__:
            self[id(value)] = identity, weakref.ref(value, partial(self.pop, id(value)))
            return
        self[id(value)] = identity, None
        self._held.append(value)
        if len(self._held) > self._held_max:
            self._release_unused()

    def _release_unused(self) -> None:
        held, self._held = self._held, []
        held.append(object())  # its reference count is that of an unused object
        counts = list(map(sys.getrefcount, held))
        for value, count in zip(held, counts, strict=True):
            if count > counts[-1]:
                self._held.append(value)
            else:
                self.pop(id(value), None)
        self._held_max = max(_HELD_MIN, 2 * len(self._held))


class _Comparisons(local):
    """The last class for which this thread has relied on the identity of a copy."""

    last_class: type | None = None


_IDENTITIES = _Identities()
COMPARISONS = _Comparisons()


def share_identity(original: object, copied: object) -> None:
    """Make a copy equal to its original, unless their class defines equality itself."""
    kind: Any = type(original)
    if kind.__eq__ is object.__eq__:
        if kind.__hash__ is object.__hash__:
            kind.__hash__ = _hash
        kind.__eq__ = _equals
    if kind.__eq__ is _equals:
        if id(original) not in _IDENTITIES:
            _IDENTITIES.add(original, _Identity(object.__hash__(original)))
        _IDENTITIES.add(copied, _IDENTITIES[id(original)][0])


def written_members(members: Mapping[str, Any]) -> dict[str, Any]:
    """Return the members of a class without those that `share_identity` has added."""
    return {name: one for name, one in members.items() if one is not _equals and one is not _hash}


def _identity_of(value: object) -> _Identity | None:
    if id(value) not in _IDENTITIES:
        return None
    COMPARISONS.last_class = type(value)
    return _IDENTITIES[id(value)][0]


def _equals(value: object, other: object) -> Any:
    if value is other:
        return True
    if type(value) is type(other):
        identity = _identity_of(value)
        if identity is not None and identity is _identity_of(other):
            return True
    return NotImplemented


def _hash(value: object) -> int:
    identity = _identity_of(value)
    return object.__hash__(value) if identity is None else identity.hash
