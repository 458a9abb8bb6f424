"""Stands in for the time and for random numbers, so that one execution covers all their values."""

# ruff: noqa: ANN401 - any operand

import operator
from collections.abc import Callable
from functools import partialmethod
from math import log
from random import Random
from typing import Any, NoReturn, Protocol

from paxos_des.errors import call_for_user

RANDOM = "it uses random numbers, other than a delay that scales uniform, expovariate or randint"
TIME = "it reads the time"
REWRITES = {
    TIME: "for a deadline, let a generator create `deadline = self.env.timeout(delay)` once and "
    "`yield event | deadline`, or call `self.set_timer`",
    RANDOM: "for a delay, call `self.random.uniform(low, high)`, and apply any cap to `high`",
}
"""By the reason for a refusal: what the search supports instead."""
_RANDOM_STEP = 2.0**-53
"""`random()` returns multiples of this. We disregard the one case in 2**53 in which it is 0."""


class NumberSource(Protocol):
    """What an `UnknownNumber` needs from the search."""

    def unsupported(self, why: str) -> NoReturn: ...

    def number(self, low: float, high: float, why: str) -> Any: ...

    def sample(self, low: float, high: float) -> float: ...


class UnknownNumber:
    """Any number from `low` to `high`. An operation is refused unless it succeeds for all of them,
    and a comparison unless it has the same result.
    """

    __slots__ = ("_source", "_why", "high", "low")

    def __init__(self, low: Any, high: Any, source: NumberSource, why: str) -> None:
        self.low, self.high, self._source, self._why = low, high, source, why

    @property  # type: ignore[misc] # read-only
    def __class__(self) -> type:
        return type(self.high)

    def refuse(self, *_: object) -> NoReturn:
        self._source.unsupported(self._why)

    def _why_with(self, other: Any) -> str:
        """Blame the time if either operand depends on it, as a random deadline does."""
        return TIME if type(other) is UnknownNumber and other._why is TIME else self._why

    def _at_bounds(self, function: Callable[[Any, Any], Any], other: Any) -> list[Any]:
        if not isinstance(other, int | float):
            self.refuse()
        return [function(mine, its) for mine in bounds_of(self) for its in bounds_of(other)]

    def _combine(self, function: Callable[[Any, Any], Any], other: Any) -> "UnknownNumber":
        results = self._at_bounds(function, other)
        return UnknownNumber(min(results), max(results), self._source, self._why_with(other))

    def _compare(self, function: Callable[[Any, Any], bool], other: Any) -> bool:
        results = self._at_bounds(function, other)
        return all(results) or (any(results) and self._source.unsupported(self._why_with(other)))

    __add__ = __radd__ = partialmethod(_combine, operator.add)
    __mul__ = __rmul__ = partialmethod(_combine, operator.mul)
    __sub__ = partialmethod(_combine, operator.sub)
    __rsub__ = partialmethod(_combine, lambda mine, other: other - mine)
    __lt__, __le__ = partialmethod(_compare, operator.lt), partialmethod(_compare, operator.le)
    __gt__, __ge__ = partialmethod(_compare, operator.gt), partialmethod(_compare, operator.ge)

    def __truediv__(self, other: Any) -> "UnknownNumber":
        return self._combine(operator.truediv, other or self.refuse())

    def __round__(self, digits: int | None = None) -> "UnknownNumber":
        return self._combine(lambda mine, _: round(mine, digits), 0)

    def __eq__(self, other: object) -> bool:
        return not (self < other or self > other)

    def __bool__(self) -> bool:
        return self != 0

    def __format__(self, spec: str = "") -> str:
        if self._why is RANDOM and type(self.high) is int:  # its text may well be compared
            self.refuse()
        sample = self.__class__(self._source.sample(self.low, self.high))
        return str(call_for_user(format, sample, spec))

    def __float__(self) -> NoReturn:
        self._source.unsupported(f"{self._why}, and needs the number; to print it, use an f-string")

    def __getattr__(self, name: str) -> NoReturn:
        if hasattr(self.high, name) or name.startswith("__array"):  # NumPy asks for the latter
            self.refuse()
        raise AttributeError(name)

    __repr__, __int__ = __format__, __float__
    # Without these, Python would raise a TypeError, which the node could catch.
    __hash__ = __reduce_ex__ = __index__ = __trunc__ = refuse
    __neg__ = __pos__ = __abs__ = __invert__ = __pow__ = __rpow__ = __rtruediv__ = refuse
    __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = __divmod__ = __rdivmod__ = refuse
    __and__ = __rand__ = __or__ = __ror__ = __xor__ = __rxor__ = refuse
    __lshift__ = __rlshift__ = __rshift__ = __rrshift__ = refuse


def bounds_of(number: Any) -> tuple[Any, Any]:
    return (number.low, number.high) if type(number) is UnknownNumber else (number, number)


class UnknownRandom(Random):
    """Replaces `Node.random` and `NodeGenerators`. It inherits `uniform` and `randint`."""

    def __init__(self, source: NumberSource) -> None:
        self._source = source

    def call(self, kind: type, name: str, arguments: Any, options: dict[str, Any]) -> Any:
        method = getattr(self, name) if kind is Random else self._refuse
        return call_for_user(method, *arguments, **options)

    def random(self) -> Any:
        return self._source.number(_RANDOM_STEP, 1 - _RANDOM_STEP, RANDOM)

    def expovariate(self, lambd: float = 1) -> Any:
        return self._source.number(_RANDOM_STEP, -log(_RANDOM_STEP), RANDOM) / lambd

    def _randbelow(self, end: int) -> Any:
        return self._source.number(0, end - 1, RANDOM) if end > 1 else 0

    def seed(self, *_: Any, **__: Any) -> None:
        """Do nothing: the search covers every seed."""

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        self._source.unsupported(RANDOM)

    getrandbits = getstate = setstate = gauss = _refuse
    entropy = property(_refuse)
