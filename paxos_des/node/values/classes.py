"""The classes that data consists of."""

# ruff: noqa: ANN401 - data of any protocol

from collections.abc import Callable
from dataclasses import fields, is_dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any, TypeVar, cast
from uuid import UUID

import msgspec

Fact = TypeVar("Fact")

SIMPLE = frozenset((type(None), bool, int, float, str, bytes))
SCALARS = SIMPLE | {Decimal, UUID, date, datetime, time, timedelta}
"""Classes whose objects have no parts, and cannot change."""
MAPPINGS = (dict, frozendict)
"""The built-in mappings. Neither is a subclass of the other, but both are data in the same way."""
SINGLETONS = (Enum, sentinel)
"""Classes whose objects have names, and are never copied."""
INTEGERS = range(-(2**63), 2**64)
"""Those that JSON can have here."""


def name_of_singleton(value: Enum | sentinel) -> str:
    return value.name if isinstance(value, Enum) else value.__name__


@lru_cache(maxsize=1024)
def fields_of(kind: Any) -> tuple[tuple[str, ...] | None, bool]:
    """Return the names of the fields of a dataclass, a named tuple or a msgspec struct, and whether
    they cannot be changed; None for any other class.
    """
    if is_dataclass(kind):
        names = tuple(field.name for field in fields(kind))
        return names, bool(cast("Any", kind).__dataclass_params__.frozen)
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return tuple(kind._fields), True
    if issubclass(kind, msgspec.Struct):
        return tuple(kind.__struct_fields__), kind.__struct_config__.frozen
    return None, False


class FactsByClass(dict[Any, Fact]):
    """Asks once about each class. A lookup is faster than a call of `functools.cache`."""

    def __init__(self, ask: Callable[[type], Fact]) -> None:
        self._ask = ask

    def __missing__(self, kind: type) -> Fact:
        return self.setdefault(kind, self._ask(kind))


class FunctionsByClass(FactsByClass[Callable[[Any], Any]]):
    """Each function is made when it is first needed, as `dataclass` makes methods: a loop over the
    fields would take four times as long. `write` returns its expression for `it`, which may use the
    `known` names.
    """

    def __init__(self, write: Callable[[Any], str], **known: object) -> None:
        super().__init__(lambda kind: eval(f"lambda it: {write(kind)}", known))  # noqa: S307 - names of fields
