"""What one life of a node has changed in the standard library. It is in place only while it runs.

A look at all state after each event would take too long. So a change is announced before it
happens: by the functions in `registrations`, and by the statements that `assignments` rewrites.
"""

# ruff: noqa: ANN401 - state can have any value

import builtins
import logging
import operator
import sys
import warnings
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from paxos_des.hosting.patches import ABSENT, set_members

_BUILTINS = vars(builtins)
_identity = object.__hash__
_NOT_FOR_IMPORTS = _identity(vars(logging)), "_loggerClass"
"""The loggers of a shared module outlast the node that imports it."""


class _Value:
    """Something that can be read and written, with its values inside and outside of the node."""

    def __init__(self, read: Callable[[], Any], write: Callable[[Any], object]) -> None:
        self.read, self._write = read, write
        self.own = self.outer = read()

    def show(self) -> None:
        outer = self.read()
        if outer is not self.outer and not self.is_same(outer, self.outer):
            self.own = self.updated(self.own, self.outer, outer)
            self.outer = outer
        if self.own is not outer and not self.is_same(self.own, outer):
            self._write(self.own)

    def hide(self) -> None:
        self.own = self.read()
        if self.own is not self.outer and not self.is_same(self.own, self.outer):
            self._write(self.outer)

    @staticmethod
    def is_same(one: Any, other: Any, /) -> bool:
        return one is other or (type(one) is type(other) in (str, int, float) and one == other)

    def updated(self, value: Any, old: Any, new: Any) -> Any:
        """Return one of the two values, after shared code has changed the other from old to new."""
        return new if self.is_same(value, old) else value


class _Content(_Value):
    """That of a list, dict or set. Other code refers to the object, so it stays the same one."""

    is_same = staticmethod(operator.eq)

    def updated(self, value: Any, old: Any, new: Any) -> Any:
        if type(value) is dict:
            return value | {key: one for key, one in new.items() if old.get(key, ABSENT) is not one}
        return type(value)([*value, *(one for one in new if one not in old and one not in value)])


class _Item(_Value):
    """That of a dict, or a variable of a module. It is common, so it takes few calls."""

    def __init__(self, names: dict[Any, Any], key: Hashable) -> None:
        self._names, self._key, self.read = names, key, partial(names.get, key, ABSENT)
        self.own = self.outer = self.read()

    def show(self) -> None:
        outer = self.read()
        if self.own is self.outer:
            self.own = outer
        elif self.own is ABSENT:
            self._names.pop(self._key, None)
        else:
            self._names[self._key] = self.own
        self.outer = outer

    def hide(self) -> None:
        self.own = self.read()
        if self.outer is ABSENT:
            self._names.pop(self._key, None)
        else:
            self._names[self._key] = self.outer


def _fill(container: Any, content: Any) -> None:
    if type(container) is list:
        container[:] = content
        _renew_warnings(container)
        return
    container.update(content)  # it is never empty, as another thread may need it
    if len(container) > len(content):
        for key in set(container).difference(content):
            container.pop(key) if type(container) is dict else container.remove(key)


def _assign(owner: Any, name: str, value: object) -> None:
    set_members(owner, {name: value})
    _renew_warnings(value)


def _renew_warnings(changed: object) -> None:
    if changed is warnings.filters:
        vars(warnings)["_filters_mutated"]()


class OwnState:
    """That of one life. It stays empty for most libraries."""

    def __init__(self) -> None:
        self._values: dict[Hashable, _Value] = {}
        self._builtins = 0  # their number at the start of the event

    def add(self, key: Hashable, read: Callable[[], Any], write: Callable[[Any], object]) -> None:
        """Announce that the node, which is running, may change something from now on."""
        if key not in self._values:
            self._values[key] = _Value(read, write)

    def add_item(self, names: dict[Any, Any], key: Hashable) -> None:
        """Likewise for an item of a dict."""
        if _identity(names) not in self._values:  # else all its content is the node's
            self._values.setdefault((_identity(names), key), _Item(names, key))

    def add_attribute(self, owner: Any, name: str) -> None:
        """Likewise for an attribute, and for its content if it is a list, dict or set."""
        names, is_class = vars(owner), isinstance(owner, type)
        if (key := (_identity(owner if is_class else names), name)) in self._values:
            return
        if is_class or owner is warnings:  # Python has caches for both
            self.add(key, partial(names.get, name, ABSENT), partial(_assign, owner, name))
        else:
            self.add_item(names, name)
        value: Any = getattr(owner, name, None) if is_class else names.get(name)
        if type(value) in (list, dict, set) and value is not sys.modules:
            self._values.setdefault(_identity(value), _Content(value.copy, partial(_fill, value)))

    def show(self) -> None:
        for value in self._values.values() if self._values else ():
            value.show()
        self._builtins = len(_BUILTINS)

    def hide(self) -> None:
        if len(_BUILTINS) > self._builtins:  # new names need no announcement
            for name in [*_BUILTINS][self._builtins :]:
                if (key := (_identity(_BUILTINS), name)) not in self._values:
                    self.add_item(_BUILTINS, name)
                    self._values[key].outer = ABSENT
        for value in reversed(self._values.values()) if self._values else ():
            value.hide()

    @contextmanager
    def importing(self) -> Iterator[None]:
        """Show the state to a shared module that the node imports. What that adds is for all."""
        values = [one for key, one in self._values.items() if key != _NOT_FOR_IMPORTS]
        for value in values:
            value.show()
        try:
            yield
        finally:
            for value in reversed(values):
                value.outer = value.updated(value.outer, value.own, value.read())
                value.hide()
