"""A compact JSON form for values that reach the same parts by very many paths.

In a chain of blocks, each block may refer to its parent both directly and through a certificate.
Written as a tree, such a chain doubles with each block. The compact form lists each repeated part
once, and refers to it by its position:

    {"$type": "$shared", "value": {"parent": {"$type": "$part", "number": 0}, …}, "parts": […]}

Parts are identified by their content, so equal values get the same form even if one of them was
built from copies. Values that are shallow, or that the compact form would not shorten much, stay
trees.
"""

# ruff: noqa: ANN401 - JSON

from collections import Counter
from hashlib import blake2b
from typing import Any, NamedTuple

import msgspec

from paxos_des.errors import call_for_user

TYPE = "$type"
"""In recorded values, the key for the name of a class that JSON does not have."""
SHARED, PART = "$shared", "$part"
SHALLOW = 8
"""Up to this depth, a value is encoded as a tree without looking for shared parts."""
HEIGHT_MIN = SHALLOW + 3
"""The encoders do not count the levels of a leaf such as an enum. With this margin, they have
noticed every value that is high enough for the compact form."""
GAIN_MIN = 16
"""The compact form is used if the tree has this many times as many items."""
_SORTED_BY_JSON_MAX = 1_000
"""Members of a set with more items are sorted by fingerprint, which needs no encoding."""

encode_in_order = msgspec.json.Encoder(order="deterministic").encode


class DeepValueError(Exception):
    """A value is nested more deeply than `SHALLOW`."""


class _Shape(NamedTuple):
    """Describes a list or a dict as if it were written as a tree."""

    height: int
    fingerprint: str
    items: int


class SharedParts:
    """Examines JSON data in which a list or a dict may occur many times. Each is visited once."""

    def __init__(self) -> None:
        self._shapes: dict[int, tuple[_Shape, object]] = {}  # with the data, to reserve its `id`
        self._distinct: dict[_Shape, Any] = {}
        self._uses: Counter[_Shape] = Counter()

    def sort_key(self, data: Any) -> tuple[str, bytes]:
        """Order the members of a set by their JSON, unless that is too long to write out."""
        if isinstance(data, list | dict):
            shape = self._shape_of(data)
            if shape.items > _SORTED_BY_JSON_MAX:
                return shape.fingerprint, b""
        return "", encode_in_order(data)

    def shortened(self, data: Any, *, always: bool = False) -> Any:
        """Return the compact form of a list or a dict if that pays, or else the data itself."""
        items, items_on_path = _count_items(data, {})
        if items < GAIN_MIN * items_on_path and not always:  # a quick test for a plain chain
            return data
        shape = self._shape_of(data)
        gain = shape.items / max(1, sum(map(len, self._distinct.values())))
        if not (always or (shape.height >= HEIGHT_MIN and gain >= GAIN_MIN)):
            return data
        repeated = sorted(one for one, uses in self._uses.items() if uses > 1)
        numbers = {one: number for number, one in enumerate(repeated)}
        parts = [self._with_references(self._distinct[one], numbers) for one in repeated]
        return {TYPE: SHARED, "value": self._with_references(data, numbers), "parts": parts}

    def _shape_of(self, data: Any) -> _Shape:
        if known := self._shapes.get(id(data)):
            return known[0]
        layer, inner = data.copy(), []
        for key, part in data.items() if isinstance(data, dict) else enumerate(data):
            if type(part) is list or type(part) is dict:
                inner.append(self._shape_of(part))
                layer[key] = [inner[-1].fingerprint]
        shape = _Shape(
            height=1 + max(inner).height if inner else 1,
            fingerprint=blake2b(call_for_user(encode_in_order, layer), digest_size=16).hexdigest(),
            items=len(data) + sum([one.items for one in inner]),
        )
        self._shapes[id(data)] = shape, data
        if shape not in self._distinct:
            self._distinct[shape] = data
            self._uses.update(inner)
        return shape

    def _with_references(self, data: Any, numbers: dict[_Shape, int]) -> Any:
        layer = data.copy()
        for key, part in data.items() if isinstance(data, dict) else enumerate(data):
            if type(part) is list or type(part) is dict:
                number = numbers.get(self._shape_of(part))
                if number is None:
                    layer[key] = self._with_references(part, numbers)
                else:
                    layer[key] = {TYPE: PART, "number": number}
        return layer


def _count_items(data: Any, known: dict[int, tuple[int, int]]) -> tuple[int, int]:
    """Count the items of a tree, and those along its largest path. The compact form has at least
    the latter, because no list or dict can equal one that it contains.
    """
    items = on_path = 0
    for part in data.values() if type(data) is dict else data:
        if type(part) is list or type(part) is dict:
            inner, inner_on_path = known.get(id(part)) or _count_items(part, known)
            items, on_path = items + inner, max(on_path, inner_on_path)
    counts = known[id(data)] = len(data) + items, len(data) + on_path
    return counts


def is_compact(data: object) -> bool:
    return type(data) is dict and data.get(TYPE) == SHARED
