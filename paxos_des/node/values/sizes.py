"""How many bytes a message has on a link. The rule needs no encoder, so a size is the same in every
process and with every version of Python.
"""

# ruff: noqa: ANN401 - data of any protocol

from collections import deque
from collections.abc import Iterable
from inspect import ismethod
from itertools import repeat
from numbers import Integral
from typing import Any

from paxos_des.errors import (
    ScenarioError,
    describe_exception,
    mismatch,
    raise_if_from_outside,
    short_repr,
)
from paxos_des.node.values.classes import MAPPINGS, SINGLETONS, fields_of
from paxos_des.node.values.objects import all_attributes, is_array, is_plain_class
from paxos_des.node.values.parcels import Parcel
from paxos_des.support.code_caches import code_cache

NUMBER_BYTES = 8
FRAME_BYTES = 4
"""What a collection or a class with fields takes beyond its parts."""
WIRE_SIZE_MAX = 10**15


def wire_size_of(value: Any, known: dict[int, int] | None = None) -> int:  # noqa: PLR0911 - one for each kind of data
    """Return the `wire_size` of a message or of a part of it; without one, the sum of its parts.
    `known` has the sizes of earlier parts by `id`, because very many paths may lead to one part.
    """
    kind: Any = type(value)
    if kind is int:
        return max(NUMBER_BYTES, (int.bit_length(value) + 7) // 8)
    if kind is str and value.isascii():
        return len(value)
    if known and id(value) in known:
        return known[id(value)]
    if _declares_size(kind) or (is_plain_class(kind) and "wire_size" in all_attributes(value)):
        return _declared_size(value)
    if value is None or kind is bool or isinstance(value, SINGLETONS):
        return 1
    if isinstance(value, (str, bytes)):
        return len(value.encode(errors="surrogatepass") if isinstance(value, str) else value)
    if isinstance(value, Parcel):
        return wire_size_of(value.content)
    parts = value if kind is tuple else _parts_of(value)
    if parts is None:
        return getattr(value, "nbytes", None) or len(value) if is_array(kind) else NUMBER_BYTES
    known = known or {}
    known[id(value)] = NUMBER_BYTES  # a reference that closes a cycle counts as a number
    size = known[id(value)] = FRAME_BYTES + sum(map(wire_size_of, parts, repeat(known)))
    return size


def _parts_of(value: Any) -> Iterable[Any] | None:
    """Return the declared fields or the items of a value; failing that, its attributes."""
    kind: Any = type(value)
    if names := fields_of(kind)[0]:
        return [getattr(value, name) for name in names]
    if isinstance(value, MAPPINGS):
        return *value, *value.values()
    if isinstance(value, (tuple, list, deque, set, frozenset)):
        return value
    is_object = names is not None or is_plain_class(kind)
    return all_attributes(value).values() if is_object else None


@code_cache(maxsize=1024)
def _declares_size(kind: type) -> bool:
    return hasattr(kind, "wire_size") or "wire_size" in (fields_of(kind)[0] or ())


def _declared_size(value: Any) -> int:
    """Return a `wire_size`. A wrong one is wrong input: a message may leave outside any handler."""
    where, expected = f"{type(value).__name__}.wire_size", "a number of bytes, an integer from 0"
    try:
        size = value.wire_size
        size = size() if ismethod(size) else size
    except Exception as error:  # noqa: BLE001 - a user's property
        raise_if_from_outside(error)
        raise ScenarioError(mismatch(where, expected, describe_exception(error)[1])) from None
    is_whole = isinstance(size, Integral) or (isinstance(size, float) and size.is_integer())
    if not is_whole or isinstance(size, bool) or not 0 <= int(size) <= WIRE_SIZE_MAX:
        raise ScenarioError(mismatch(where, expected, short_repr(size)))
    return int(size)
