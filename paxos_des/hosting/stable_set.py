"""A set that iterates in the order of insertion, whatever the hash seed and the addresses are."""

# ruff: noqa: ANN401 - any elements

from collections.abc import Callable, Iterable, Iterator
from typing import Any


class _LikeSet(type):
    def __instancecheck__(cls, found: object) -> bool:
        return isinstance(found, set) if cls is StableSet else super().__instancecheck__(found)


def _operator(method: Callable[..., Any]) -> Any:
    def apply(one: Any, other: Any) -> Any:
        if not isinstance(other, set | frozenset):
            return NotImplemented
        result = method(one, other)
        return one if result is None else result

    return apply


def _on_copy(change: Callable[..., None]) -> Any:
    def apply(one: Any, *others: Any) -> Any:
        result = StableSet(one)
        change(result, *others)
        return result

    return apply


class StableSet(set[Any], metaclass=_LikeSet):
    """What `set`, `{a, b}` and set comprehensions make in a hosted package."""

    _order: dict[Any, None]

    def __new__(cls, *_: Any, **__: Any) -> Any:
        made = super().__new__(cls)
        made._order = {}
        return made

    def __init__(self, items: Iterable[Any] = (), /) -> None:
        self._order = dict.fromkeys(items)
        super().__init__(self._order)

    def __iter__(self) -> Iterator[Any]:
        return iter(self._order)

    def __repr__(self) -> str:
        return f"{{{repr(list(self))[1:-1]}}}" if self else "set()"

    def __reduce__(self) -> tuple[Any, ...]:
        state = {name: value for name, value in vars(self).items() if name != "_order"}
        return type(self), (list(self),), state or None

    def add(self, item: Any) -> None:
        super().add(item)
        self._order[item] = None

    def discard(self, item: Any) -> None:
        if item in self:
            StableSet.remove(self, item)

    def remove(self, item: Any) -> None:
        super().remove(item)
        del self._order[frozenset(item) if isinstance(item, set) else item]

    def pop(self) -> Any:
        for item in self:
            StableSet.remove(self, item)
            return item
        return super().pop()

    def clear(self) -> None:
        super().clear()
        self._order.clear()

    def update(self, *others: Iterable[Any]) -> None:
        for added in map(dict.fromkeys, others):
            super().update(added)
            self._order.update(added)

    def difference_update(self, *others: Iterable[Any]) -> None:
        super().difference_update(*others)
        self._reorder()

    def intersection_update(self, *others: Iterable[Any]) -> None:
        super().intersection_update(*others)
        self._reorder()

    def symmetric_difference_update(self, other: Iterable[Any]) -> None:
        items = list(other)
        super().symmetric_difference_update(items)
        self._reorder(*items)

    def _reorder(self, *added: Any) -> None:
        """Change the order in place, so that a loop over the set fails as in Python."""
        self._order.update(dict.fromkeys(added))
        for item in [item for item in self._order if item not in self]:
            del self._order[item]

    copy = union = _on_copy(update)
    difference = _on_copy(difference_update)
    intersection = _on_copy(intersection_update)
    symmetric_difference = _on_copy(symmetric_difference_update)
    __or__, __ior__ = _operator(union), _operator(update)
    __sub__, __isub__ = _operator(difference), _operator(difference_update)
    __and__, __iand__ = _operator(intersection), _operator(intersection_update)
    __xor__, __ixor__ = _operator(symmetric_difference), _operator(symmetric_difference_update)
