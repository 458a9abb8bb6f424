"""Remembers work on the items of long collections, which nodes store and send again and again."""

from collections.abc import Callable, Iterable
from itertools import compress, count, repeat
from operator import is_
from typing import Any

_ITEMS_MAX = 2**15
_MISSING = sentinel("_MISSING")


class ItemCache:
    """The results of one function for items that cannot change. Items are known by `id`, and are
    kept alive so that no other object gets the same one.
    """

    def __init__(self, is_constant: Callable[[Any], bool]) -> None:
        self._is_constant = is_constant
        self._results: dict[int, Any] = {}
        self._items: list[object] = []
        self._last: tuple[tuple[object, ...], list[Any]] = (), []  # often a prefix of the next

    def map(self, function: Callable[[Any], Any], collection: Iterable[object]) -> list[Any]:
        """Return the result for each item. Only new and mutable items need a call."""
        items, (earlier, results) = tuple(collection), self._last
        results = results[: len(items)] if all(map(is_, items, earlier)) else []
        if len(self._items) > _ITEMS_MAX + len(items):
            self._results, self._items = {}, []
        start, are_constant = len(results), True
        rest = list(map(self._results.get, map(id, items[start:]), repeat(_MISSING)))
        results += rest
        for position in compress(count(start), map(is_, rest, repeat(_MISSING))):
            item = items[position]
            results[position] = function(item)
            if self._is_constant(item):
                self._items.append(item)
                self._results[id(item)] = results[position]
            else:
                are_constant = False
        if are_constant:
            self._last = items, results.copy()
        return results
