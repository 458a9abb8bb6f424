"""Data as traces and schedules show it. What checks compare says more: see `equality`."""

# ruff: noqa: ANN401 - data of any protocol

from collections import deque
from collections.abc import Iterable
from enum import Enum
from typing import Any

import msgspec

from paxos_des.errors import call_for_user
from paxos_des.names import is_of_package
from paxos_des.node.values.classes import (
    INTEGERS,
    SCALARS,
    SIMPLE,
    FunctionsByClass,
    fields_of,
)
from paxos_des.node.values.copies import IS_CONSTANT

_LONG = 4
"""The elements of a shorter sequence are often made for one message, and not worth keeping."""
_KEPT_BYTES_MAX = 2**22
_LOWEST, _HIGHEST = INTEGERS[0], INTEGERS[-1]  # `in` would divide
_TEXTS = SIMPLE - {int}


def to_json(value: Any) -> Any:  # noqa: PLR0911 - one for each kind of data
    """Return data as JSON has it. The order of a set is that of its elements' JSON; a dict whose
    keys are not all texts becomes a list of pairs; a huge integer becomes a text.
    """
    kind: Any = type(value)
    if kind in SCALARS:
        return (
            value if kind is not int or _LOWEST <= value <= _HIGHEST else call_for_user(str, value)
        )
    if kind is tuple:  # the most common case; subclasses follow
        return list(map(to_json, value))
    names, _ = fields_of(kind)
    if names is not None:
        if isinstance(value, msgspec.Struct) and _has_json(value):
            return value  # it has a form of its own
        return {name: to_json(getattr(value, name)) for name in names}
    if isinstance(value, (list, tuple, deque)):
        return list(map(to_json, value))
    if isinstance(value, dict):
        table = {key: to_json(part) for key, part in value.items()}
        are_texts = all(type(key) is str for key in value)
        return table if are_texts else [[to_json(key), part] for key, part in table.items()]
    if isinstance(value, (set, frozenset)):
        return sorted(map(to_json, value), key=msgspec.json.encode)
    return value.name if isinstance(value, Enum) and not _has_json(value) else value


def encodable(value: Any) -> Any:
    """Return a value that msgspec encodes alike in every process: itself, if possible."""
    return value if type(value) in SCALARS or _has_json(value) else to_json(value)


def _has_json(value: Any) -> bool:
    kind: Any = type(value)
    if kind in SCALARS or (isinstance(value, msgspec.Struct) and is_of_package(kind)):
        return True
    if isinstance(value, Enum):
        return _has_json(value.value)
    if isinstance(value, (list, tuple)):
        return all(map(_has_json, value))
    if isinstance(value, dict):
        return all(type(key) in (str, int) and _has_json(part) for key, part in value.items())
    names, _ = fields_of(kind)
    return names is not None and all(_has_json(getattr(value, name)) for name in names)


def message_identity(message: object) -> dict[str, Any]:
    """Return what names a message in a schedule: its type, and its fields with numbers and texts.
    Other fields may be long, and differ after each change of the run. A struct is named by the
    fields in its `IDENTITY`, or else by all.
    """
    identity: dict[str, Any] = _IDENTITIES[type(message)](message)
    return identity


def _write_identity(kind: Any) -> str:
    names = fields_of(kind)[0] or ()
    is_named, shown = "type(part) in simple", "to_json(part)"
    if issubclass(kind, msgspec.Struct):
        chosen = getattr(kind, "IDENTITY", None)
        names = names if chosen is None else chosen
        is_named, shown = "part is not None", "part" if is_of_package(kind) else "encodable(part)"
    pairs = "".join(f"({_free_name(name)!r}, it.{name}), " for name in names)
    return (
        f"{{name: {shown} for name, part in (('type', {kind.__name__!r}), {pairs}) if {is_named}}}"
    )


def to_table(value: object) -> Any:
    """Return a message or an event as JSON that begins with its type. Parts of it may be encoded
    already, so it is only good for an encoder.
    """
    return _TABLES[type(value)](value)


class _EncodedElements:
    """The JSON of elements that cannot change: an entry of a log is sent many times, and encoded
    once. They are known by `id`, since equal values such as 1 and True may have different JSON.
    """

    def __init__(self) -> None:
        # An element is kept alive beside its JSON, so that no other object gets the same `id`.
        self._known: dict[int, tuple[msgspec.Raw, object]] = {}
        self._bytes = 0

    def to_json(self, value: Any) -> Any:
        if type(value) is not tuple and type(value) is not list:
            return to_json(value)
        if len(value) >= _LONG and type(value[-1]) not in SCALARS:
            return self._of_elements(value)
        for one in value:
            if type(one) not in _TEXTS and not (type(one) is int and _LOWEST <= one <= _HIGHEST):
                return list(map(to_json, value))
        return value

    def _of_elements(self, elements: Iterable[object]) -> list[Any]:
        find = self._known.get
        return [known[0] if (known := find(id(one))) else self._add(one) for one in elements]

    def _add(self, element: object) -> Any:
        if not IS_CONSTANT[type(element)](element):
            return to_json(element)
        if self._bytes > _KEPT_BYTES_MAX:
            self._known.clear()
            self._bytes = 0
        encoded = msgspec.Raw(msgspec.json.encode(to_json(element)))
        self._known[id(element)] = encoded, element
        self._bytes += len(encoded) + 64  # or short elements could be millions
        return encoded


def _write_table(kind: Any) -> str:
    names, _ = fields_of(kind)
    if names is None:
        return f"{{'type': {kind.__name__!r}, 'value': to_json(it)}}"
    items = [
        f"{_free_name(name)!r}: part if (kind := type(part := it.{name})) in texts or kind is int "
        f"and {INTEGERS.start} <= part < {INTEGERS.stop} else to_json(part)"
        for name in names
    ]
    table = "{" + ", ".join((f"'type': {kind.__name__!r}", *items)) + "}"
    config = getattr(kind, "__struct_config__", None)
    names_its_type = config is not None and config.tag_field == "type" and not config.array_like
    return f"it if has_json(it) else {table}" if names_its_type else table


def _free_name(field: str) -> str:
    """Return another name for a field that is called `type`, which is the type of the message."""
    return "type_" if field == "type" else field


_IDENTITIES = FunctionsByClass(_write_identity, simple=SIMPLE, to_json=to_json, encodable=encodable)
_TABLES = FunctionsByClass(
    _write_table, texts=_TEXTS, to_json=_EncodedElements().to_json, has_json=_has_json
)
