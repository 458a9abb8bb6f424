"""Turns a `recorded` value into data again, for code of a user that looks at it."""

# ruff: noqa: ANN401 - data of any protocol

from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Context, Decimal
from enum import Enum
from types import SimpleNamespace
from typing import Any
from uuid import UUID

import msgspec

from paxos_des.node.values.classes import fields_of
from paxos_des.node.values.equality import CONTENT, TYPE, name_of_class
from paxos_des.node.values.object_copies import container_base
from paxos_des.node.values.objects import IMMUTABLE_BASES, LAYOUTS
from paxos_des.node.values.sentinels import find_sentinel
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import code_of


class _Items(tuple[Any, ...]):
    """A tuple that also equals a list: a record does not say which of them it was."""

    __slots__ = ()
    COPIED_AS = tuple
    __hash__ = tuple.__hash__

    def __eq__(self, other: object) -> bool:
        return super().__eq__(tuple(other) if isinstance(other, list) else other)

    def __ne__(self, other: object) -> bool:
        return not self == other


def _decimal(text: str) -> Decimal:
    above, _, below = text.partition("/")
    return Context(prec=4 * len(text)).divide(Decimal(above), Decimal(below or 1))


def _duration(text: str) -> timedelta:
    days, _, clock = text.rpartition(", ")
    hours, minutes, seconds = map(float, clock.split(":"))
    return timedelta(int(days.partition(" ")[0] or 0), seconds, hours=hours, minutes=minutes)


_PARSERS: dict[str, Callable[[str], object]] = {
    "int": int, "float": float, "bytes": bytes.fromhex, "Decimal": _decimal, "UUID": UUID,
    "date": date.fromisoformat, "datetime": datetime.fromisoformat, "time": time.fromisoformat,
    "timedelta": _duration,
}  # fmt: skip


def restored(value: Any, reader: object) -> Any:
    """Return new data that equals what was recorded, with tuples for lists and frozen sets for
    sets. `reader` is the function that gets it. What has no known class stays a dict.
    """
    return _restored(value, reader, (), dict)


def _restored(value: Any, reader: object, shared: Sequence[object], mapping: type) -> Any:  # noqa: PLR0911 - one for each form
    """`shared` holds the restored parts of a value in the form of `shared_parts`. `mapping` is the
    class for mappings, which is `frozendict` inside a key or a member of a set.
    """
    if isinstance(value, (list, tuple)):
        return _Items(_restored(part, reader, shared, mapping) for part in value)
    if not isinstance(value, dict):
        return value
    with suppress(TypeError, ValueError):  # a file may hold anything
        match value:
            case {"$type": "$part", "number": int(number)} if 0 <= number < len(shared):
                return shared[number]
            case {"$type": "$shared", "value": whole, "parts": list(parts)}:
                known: list[object] = []
                for part in parts:  # each refers only to earlier ones
                    known.append(_restored(part, reader, known, mapping))
                return _restored(whole, reader, known, mapping)
            case {"$type": "set", "items": items}:
                return frozenset(_restored(items, reader, shared, frozendict))
            case {"$type": "dict", "items": items}:
                keys = _restored([key for key, _ in items], reader, shared, frozendict)
                values = _restored([part for _, part in items], reader, shared, mapping)
                return mapping(zip(keys, values, strict=True))
    table = mapping({key: _restored(part, reader, shared, mapping) for key, part in value.items()})
    return _described_by(table, reader)


def _described_by(table: Any, reader: object) -> Any:
    """Return the object that a table of restored parts stands for, or else the table."""
    with suppress(TypeError, ValueError, KeyError, ArithmeticError):
        match table:
            case {"$type": "sentinel", "member": str(name), "of": str(origin)}:
                return find_sentinel(name, origin, code_of(reader).objects.values()) or table
            case {"$type": str(name), "value": str(text)} if name in _PARSERS:
                return _PARSERS[name](text)
            case {"$type": str(name)}:
                fields = {key: part for key, part in table.items() if key != TYPE}
                if kind := _class_named(name, frozenset(fields), reader):
                    return _object_of(kind, fields)
    return table


def _object_of(kind: Any, fields: dict[str, Any]) -> object:
    if issubclass(kind, Enum):
        member = fields["member"]
        return kind[member] if isinstance(member, str) else kind(member)
    if CONTENT in fields and (base := container_base(kind)):
        made = base.__new__(kind)
        base.__init__(made, fields.pop(CONTENT))
    elif CONTENT in fields:
        immutable: Any = next((one for one in IMMUTABLE_BASES if issubclass(kind, one)), object)
        made = immutable.__new__(kind, fields.pop(CONTENT))
    elif issubclass(kind, (tuple, msgspec.Struct, SimpleNamespace)):
        made = kind(**{name: fields.pop(name) for name in fields_of(kind)[0] or ()})
    else:
        made = object.__new__(kind)  # a dataclass may compute fields, or take other arguments
    for name, part in fields.items():
        object.__setattr__(made, name, part)
    return made


def _can_hold(kind: type, fields: frozenset[str]) -> bool:
    if issubclass(kind, Enum):
        return fields == {"member"}
    layout = LAYOUTS[kind]
    return fields >= layout.declared if layout.is_open else fields == layout.declared


@code_cache(maxsize=256)
def _class_named(name: str, fields: frozenset[str], reader: object) -> type | None:
    """Return a class with this name and these fields. Of several, it is one that the reader's code
    names, or else one of its module, or else the newest.
    """
    found: dict[int, Any] = {}
    waiting: list[Any] = [object]
    while waiting:
        below: list[Any] = type.__subclasses__(waiting.pop())
        new = {id(one): one for one in below if id(one) not in found}
        found |= new
        waiting += new.values()
    fitting = [
        kind for kind in found.values() if name_of_class(kind) == name and _can_hold(kind, fields)
    ]
    near, module = code_of(reader).objects, getattr(reader, "__module__", None)
    return max(
        reversed(fitting),
        key=lambda kind: (
            id(kind) in near,
            kind.__module__ == module,
            fields == LAYOUTS[kind].declared,
        ),
        default=None,
    )
