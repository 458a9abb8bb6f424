"""What a node keeps when it crashes: containers of which each change is one write."""

# ruff: noqa: ANN401 - data of any protocol

from collections import deque
from collections.abc import Callable, Iterable, Mapping, MutableMapping, MutableSequence
from contextvars import ContextVar
from copy import deepcopy
from functools import wraps
from typing import TYPE_CHECKING, Any, Self, SupportsIndex, cast

from paxos_des.errors import call_for_user, mismatch, refuse, refuse_failed, short_repr
from paxos_des.node.values import copy_of
from paxos_des.node.values.copies import is_constant

if TYPE_CHECKING:
    from paxos_des.node import Node

Change = tuple[str, Any, Any, bool]
"""An item of a node's storage, a key in it (None: the whole item), the new value, and whether it
was deleted instead."""

Write = tuple[Change, ...]
"""Changes that become durable together, or not at all."""


KEPT_WRITES: ContextVar[Iterable[Write]] = ContextVar("KEPT_WRITES", default=())
"""What a disk has kept, while its node is made. So even `__init__` reads it, whoever calls it."""


class LogChange(Change):
    """A change whose key is an index, so that its item is restored as a list."""

    __slots__ = ()


def _reduce(stored: "StoredMap | StoredLog", _: SupportsIndex) -> tuple[Any, ...]:
    """Let `copy.copy` and `pickle` make an ordinary dict or list, whose changes write nothing."""
    return stored.COPIED_AS, (stored.copy(),)


def _deep_copy(stored: Any, memo: dict[int, Any]) -> Any:
    """Do the same for `copy.deepcopy`. But a copy of the whole node gets a storage of its own."""
    content = deepcopy(stored.copy(), memo)
    if id(stored._node) not in memo:
        return content
    copied = stored.COPIED_AS.__new__(type(stored))
    stored.COPIED_AS.__init__(copied, content)
    copied._node, copied._name = memo[id(stored._node)], stored._name
    return copied


class StoredMap(dict[Any, Any]):
    """A dict in the storage of a node. Each change is one write."""

    __slots__ = ("_name", "_node")
    COPIED_AS = dict
    __reduce_ex__ = _reduce
    __deepcopy__ = _deep_copy

    def __init__(self, node: "Node", name: str, content: Mapping[Any, Any]) -> None:
        if content:
            super().__init__(content)
        self._node = node
        self._name = name

    def __setitem__(self, key: Any, value: Any) -> None:
        if key is None:
            self._refuse_none()
        try:
            dict.__setitem__(self, key, value)
        except TypeError:  # so that only a wrong key pays for the further call
            call_for_user(dict.__setitem__, self, key, value)
        self._node.host.write(((self._name, key, value, False),))

    def __delitem__(self, key: Any) -> None:
        call_for_user(super().__delitem__, key)
        self._node.host.write(((self._name, key, None, True),))

    def update(self, *content: Any, **named: Any) -> None:
        """Set several keys in one write."""
        new = call_for_user(dict, *content, **named)
        if None in new:
            self._refuse_none()
        super().update(new)
        if new:
            changes = ((self._name, key, value, False) for key, value in new.items())
            self._node.host.write(tuple(changes))

    def pop(self, key: Any, *default: Any) -> Any:
        if default and not call_for_user(self.__contains__, key):
            return default[0]
        value = call_for_user(self.__getitem__, key)
        del self[key]
        return value

    def popitem(self) -> tuple[Any, Any]:
        key, value = call_for_user(super().popitem)
        self._node.host.write(((self._name, key, None, True),))
        return key, value

    def clear(self) -> None:
        deleted = tuple((self._name, key, None, True) for key in self)
        super().clear()
        if deleted:
            self._node.host.write(deleted)

    def setdefault(self, key: Any, default: Any = None) -> Any:
        if not call_for_user(self.__contains__, key):
            self[key] = default
        return self[key]

    def __ior__(self, other: Any) -> Self:  # type: ignore[misc]
        self.update(other)
        return self

    def _refuse_none(self) -> None:
        """Refuse the key None: in a write, it stands for the whole map."""
        message = f"storage, {self._name!r}: expected a key, got None"
        refuse(TypeError(message))


def _then_write_all(change: Callable[..., Any]) -> Any:
    """Return a method that changes a log, and then writes the whole log."""

    @wraps(change)
    def method(log: "StoredLog", *arguments: Any, **options: Any) -> Any:
        result = call_for_user(change, log, *arguments, **options)
        log._node.host.write(((log._name, None, list(log), False),))
        return result

    return method


class StoredLog(list[Any]):
    """A list in the storage of a node. `append`, `extend` and `del log[n:]` write only what they
    change; anything else writes the whole list.
    """

    __slots__ = ("_name", "_node")
    COPIED_AS = list
    __reduce_ex__ = _reduce
    __deepcopy__ = _deep_copy

    def __init__(self, node: "Node", name: str, content: Iterable[Any]) -> None:
        super().__init__(content)
        self._node = node
        self._name = name

    def append(self, value: Any) -> None:
        super().append(value)
        self._write([(self._name, len(self) - 1, value, False)])

    def extend(self, values: Iterable[Any]) -> None:
        """Append several entries in one write."""
        start = len(self)
        call_for_user(super().extend, values)
        self._write([(self._name, at, self[at], False) for at in range(start, len(self))])

    def __delitem__(self, index: SupportsIndex | slice) -> None:
        length = len(self)
        call_for_user(super().__delitem__, index)
        if isinstance(index, slice) and index.stop is None and index.step is None:
            deleted = reversed(range(len(self), length))
            self._write([(self._name, at, None, True) for at in deleted])
        else:
            self._node.host.write(((self._name, None, list(self), False),))

    def clear(self) -> None:
        del self[:]

    __setitem__ = _then_write_all(list.__setitem__)
    insert = _then_write_all(list.insert)
    sort = _then_write_all(list.sort)
    reverse = _then_write_all(list.reverse)
    __imul__ = _then_write_all(list.__imul__)
    pop = cast("Any", MutableSequence.pop)
    remove = cast("Any", MutableSequence.remove)
    __iadd__ = cast("Any", MutableSequence.__iadd__)

    def _write(self, changes: list[Change]) -> None:
        if changes:
            self._node.host.write(tuple(map(LogChange, changes)))


_CONTAINERS = frozenset((StoredMap, StoredLog))


class Storage(StoredMap):
    """A persistent dict with string keys, which survives crashes. Each change is one write.

    After changing a stored value in place, assign it again, or the change is not written.
    """

    __slots__ = ()

    def __init__(self, node: "Node") -> None:
        self._node, self._name = node, ""

    def __setitem__(self, name: str, value: Any) -> None:
        if type(name) is str and type(self.get(name)) not in _CONTAINERS and is_constant(value):
            dict.__setitem__(self, name, value)  # a ballot or a vote needs no copy
            self._node.host.write(((name, None, value, False),))
            return
        try:
            new = {name: value}
        except TypeError as error:
            refuse_failed(error, "storage", "a name that is a str", name)
        self._store(new)

    def __delitem__(self, name: str) -> None:
        """Delete an item; a map or a log becomes empty."""
        self._delete(name)
        self._node.host.write(((name, None, None, True),))

    def pop(self, name: str, *default: Any) -> Any:
        value = call_for_user(self.get, name, *default)
        content = value.copy() if isinstance(value, StoredMap | StoredLog) else value
        super().pop(name, *default)
        return content

    popitem = cast("Any", MutableMapping.popitem)

    def clear(self) -> None:
        names = list(self)
        for name in names:
            self._delete(name)
        if names:
            self._node.host.write(tuple((name, None, None, True) for name in names))

    def _delete(self, name: str) -> None:
        if isinstance(call_for_user(self.__getitem__, name), StoredMap | StoredLog):
            self._set(name, ())
        else:
            dict.__delitem__(self, name)

    def update(self, *content: Any, **named: Any) -> None:
        """Set several items in one atomic write. Assigning to a map or log replaces its
        contents.
        """
        self._store(call_for_user(dict, *content, **named))

    def _store(self, new: dict[str, Any]) -> None:
        for name, value in new.items():
            if not is_constant(value):
                new[name] = copy_of(value, f"storage[{name!r}]")
        changes = []
        for name, value in new.items():
            self._set(name, value)
            changes.append((name, None, copy_of(self[name]), False))
        if changes:
            self._node.host.write(tuple(changes))

    def map(self, name: str) -> StoredMap:
        """Return a persistent dict in which each change is one write."""
        found = self.get(name, {}) if type(name) is str else call_for_user(self.get, name, {})
        if not isinstance(found, StoredMap):
            try:
                content = dict(found)
            except (TypeError, ValueError) as error:
                refuse_failed(error, f"storage[{name!r}]", "a dict for a map", found)
            found = StoredMap(self._node, name, content)
            dict.__setitem__(self, name, found)
        return found

    def log(self, name: str) -> StoredLog:
        """Return a persistent list that is cheap to append to and truncate."""
        found = self.get(name, ()) if type(name) is str else call_for_user(self.get, name, ())
        if not isinstance(found, StoredLog):
            found = StoredLog(self._node, name, _entries(name, found))
            dict.__setitem__(self, name, found)
        return found

    def restore(self, writes: Iterable[Write]) -> None:
        """Have the content that these writes result in. A host calls this before a restart."""
        content: dict[str, Any] = {}
        for write in writes:
            for change in write:
                name, key, value, is_deleted = change
                if key is not None:
                    _restore_key(content, change)
                elif is_deleted:
                    content.pop(name, None)
                else:
                    content[name] = copy_of(value)
        for name, value in content.items():
            self._set(name, value)

    def content(self) -> Write:
        """Return one write that restores everything."""
        changes: list[Change] = []
        for name, value in self.items():
            if isinstance(value, StoredMap):
                changes += [(name, key, copy_of(one), False) for key, one in value.items()]
            else:
                changes.append((name, None, copy_of(value), False))
        return tuple(changes)

    def _set(self, name: str, value: Any) -> None:
        known = self.get(name)
        if isinstance(known, StoredMap):
            dict.clear(known)
            try:
                dict.update(known, value)
            except TypeError, ValueError:
                expected = "a dict, as the class or its base class has a map of this name"
                refuse(TypeError(mismatch(f"storage[{name!r}]", expected, short_repr(value))))
        elif isinstance(known, StoredLog):
            list.__setitem__(known, slice(None), _entries(name, value))
        else:
            dict.__setitem__(self, name, value)


def _restore_key(content: dict[str, Any], change: Change) -> None:
    name, key, value, is_deleted = change
    kind = list if isinstance(change, LogChange) else dict
    if type(content.get(name)) is not kind:
        content[name] = kind(content.get(name, ()))
    if kind is list:
        content[name][key:] = () if is_deleted else (copy_of(value),)
    elif is_deleted:
        content[name].pop(key, None)
    else:
        content[name][copy_of(key)] = copy_of(value)


def _entries(name: str, content: Any) -> Iterable[Any]:
    """Return the entries of a log; refuse what would silently become something else."""
    if not isinstance(content, (list, tuple, deque)):
        refuse(TypeError(mismatch(f"storage[{name!r}]", "a list for a log", short_repr(content))))
    return content
