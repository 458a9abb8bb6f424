"""Keeps a node's memory and its disk apart: copies what is written, and notices what is not."""

# ruff: noqa: ANN401 - data of any protocol

from operator import is_
from typing import Any

from paxos_des.errors import mismatch, refuse, refuse_failed, short_repr
from paxos_des.node.storage import Storage, StoredLog, StoredMap, Write
from paxos_des.node.values import copy_of, fields_of, same_value

WATCHED_MAX = 100
"""How many stored values are looked at after each event, to see whether they changed in place."""


class WatchedValues(dict[tuple[str, Any], Any]):
    """What was last written, of the stored values that can change in place; by item and key."""

    __slots__ = ()

    def copy_write(self, write: Write, storage: Storage) -> Write:
        """Return a write that shares nothing with the node, and watch its values from now on."""
        changes = []
        for change in write:
            item, key, value, is_deleted = change
            if type(item) is not str:
                refuse(TypeError(mismatch("storage", "a name that is a str", short_repr(item))))
            where = f"storage[{item!r}]" if key is None else f"storage, {item!r}, {key!r}"
            copied = copy_of(value, where)
            kind: Any = type(change)  # it may be a `LogChange`
            changes.append(kind((item, copy_of(key, where), copied, is_deleted)))
            if key is None or (item, None) in self:  # the latter has become a map or a log
                self.watch_item(item, storage)
            else:
                self._watch(item, key, value, copied)
        return tuple(changes)

    def watch_item(self, item: str, storage: Storage) -> None:
        """Take all that an item holds now for written."""
        for place in [place for place in self if place[0] == item]:
            del self[place]
        value = storage.get(item)
        parts: list[tuple[Any, Any]] = [(None, value)]
        if isinstance(value, (StoredMap, StoredLog)):
            parts = list(value.items() if isinstance(value, dict) else enumerate(value))
        for key, part in parts[-WATCHED_MAX:]:
            self._watch(item, key, part, copy_of(part))

    def _watch(self, item: str, key: object, value: object, copied: object) -> None:
        self.pop((item, key), None)
        if copied is not value:
            self[item, key] = copied
            if len(self) > WATCHED_MAX:
                del self[next(iter(self))]

    def require_unchanged(self, storage: Storage) -> None:
        """Raise a ValueError if a stored value differs from what was written."""
        for (item, key), written in self.items():
            try:
                value = storage[item] if key is None else storage[item][key]
            except LookupError as error:  # `heapq`, for example, calls no method of a list
                expected = "changes only through its methods"
                refuse_failed(error, f"storage[{item!r}]", expected, storage.get(item))
            if not _has_same_parts(value, written) and not same_value(value, written):
                what = f"storage[{item!r}]" + ("" if key is None else f"[{key!r}]")
                message = (
                    f"{what} was changed in place, which is not written: assign it again, or use "
                    "storage.log or storage.map"
                )
                refuse(ValueError(message))


def _has_same_parts(value: Any, copied: Any) -> bool:
    """Whether a value and its copy still consist of the same constants: a quick proof that they
    are equal.
    """
    kind: Any = type(copied)
    if value is copied or not isinstance(value, kind):
        return value is copied
    if isinstance(copied, dict):
        value, copied = (*value, *value.values()), (*copied, *copied.values())
    elif isinstance(copied, set):
        return set(map(id, value)) == set(map(id, copied))
    elif kind is not list and kind is not tuple:
        names, _ = fields_of(kind)
        if names is None or type(value) is not kind:
            return False
        value, copied = ([getattr(one, name) for name in names] for one in (value, copied))
    return len(value) == len(copied) and (
        all(map(is_, value, copied)) or all(map(_has_same_parts, value, copied))
    )
