"""A set that iterates in the order of insertion, whatever the hash seed and the addresses are.

Code listed in `packages` creates its sets from an order-preserving `set` subclass. The subclass is
visible in pickles, and makes `type(x) is set` false in shared code.
"""

# ruff: noqa: ANN401 - any elements

from collections.abc import Callable, Iterable, Iterator
from typing import Any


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


class OrderedSet(set[Any]):
    """The base of hosted subclasses of `set`. A metaclass here could conflict with theirs."""

    __slots__ = ("__order",)
    __order: dict[Any, None]

    def __new__(cls, *_: Any, **__: Any) -> Any:
        made = super().__new__(cls)
        made.__order = {}
        return made

    def __init__(self, items: Iterable[Any] = (), /) -> None:
        self.__order = dict.fromkeys(items)
        super().__init__(self.__order)

    def __iter__(self) -> Iterator[Any]:
        if len(self.__order) != len(self):  # compiled code has changed the set
            self._reorder(*super().__iter__())
        return iter(self.__order)

    def __reduce__(self) -> tuple[Any, ...]:
        """Name this class. The pickle of a real set would be loaded in the order of hashes."""
        state: Any = self.__getstate__()
        if type(state) is tuple and type(self).__getstate__ is object.__getstate__:
            del state[1]["_OrderedSet__order"]
            state = state if state[1] else state[0]
        return type(self), (list(self),), state or None

    def add(self, item: Any) -> None:
        super().add(item)
        self.__order[item] = None

    def discard(self, item: Any) -> None:
        if item in self:
            OrderedSet.remove(self, item)

    def remove(self, item: Any) -> None:
        super().remove(item)
        self.__order.pop(frozenset(item) if isinstance(item, set) else item, None)

    def pop(self) -> Any:
        for item in self:
            OrderedSet.remove(self, item)
            return item
        return super().pop()

    def clear(self) -> None:
        super().clear()
        self.__order.clear()

    def update(self, *others: Iterable[Any]) -> None:
        for added in map(dict.fromkeys, others):
            super().update(added)
            self.__order.update(added)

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
        self.__order.update(dict.fromkeys(added))
        for item in [item for item in self.__order if item not in self]:
            del self.__order[item]

    copy = union = _on_copy(update)
    difference = _on_copy(difference_update)
    intersection = _on_copy(intersection_update)
    symmetric_difference = _on_copy(symmetric_difference_update)
    __or__, __ior__ = _operator(union), _operator(update)
    __sub__, __isub__ = _operator(difference), _operator(difference_update)
    __and__, __iand__ = _operator(intersection), _operator(intersection_update)
    __xor__, __ixor__ = _operator(symmetric_difference), _operator(symmetric_difference_update)


OrderedSet.COPY_BASE = OrderedSet  # type: ignore[attr-defined] # see `copy_of`


class _LikeSet(type):
    """The class equals `set`, so that a table with classes as keys has an entry for it."""

    def __eq__(cls, other: object) -> bool:
        return cls is other or (cls is StableSet and other is set)

    def __hash__(cls) -> int:
        return hash(set)

    def __repr__(cls) -> str:
        return repr(set)

    def __instancecheck__(cls, found: object) -> bool:
        return isinstance(found, set) if cls is StableSet else super().__instancecheck__(found)

    def __subclasscheck__(cls, found: type) -> bool:
        return issubclass(found, set) if cls is StableSet else super().__subclasscheck__(found)


class StableSet(OrderedSet, metaclass=_LikeSet):
    """What `set()`, `{a, b}` and set comprehensions make in a hosted package."""

    __slots__ = ()

    def __repr__(self) -> str:
        return f"{{{repr(list(self))[1:-1]}}}" if self else "set()"


StableSet.__name__ = "set"  # pickles use `__qualname__`
