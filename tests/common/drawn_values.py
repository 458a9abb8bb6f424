"""Values of all kinds that nodes may send, store and learn."""

from collections import Counter, OrderedDict, defaultdict, deque
from copy import deepcopy
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from typing import NamedTuple

import msgspec
from hypothesis import strategies as st


@dataclass(frozen=True)
class Commit:
    content: object


@dataclass(frozen=True)
class Abort:
    content: object


class Yes(NamedTuple):
    content: object


class No(NamedTuple):
    content: object


class Frozen(msgspec.Struct, frozen=True):
    content: object


class Tagged(msgspec.Struct, frozen=True, tag_field="type", tag=True):
    content: object


class Open(msgspec.Struct):
    content: object


@dataclass(eq=False, slots=True)
class Box:
    content: object


class Colour(Enum):
    RED = 1
    ODD = object()


class Light(Enum):
    RED = 1


class Clock(dict):
    def __init__(self, owner, times):
        super().__init__(times)
        self.owners = [owner]


CLASSES = (Commit, Abort, Yes, No, Frozen, Tagged, Open, Box)
DIFFERENT = (
    None, True, 1, 1.0, "1", b"1", "MQ==", "31", 2**70, str(2**70), Decimal(1),
    float("inf"), -float("inf"), float("nan"), "inf", Colour.RED, Light.RED, Colour.ODD, "RED",
    (), frozenset(), {}, (1,), frozenset({1}), {1: 1}, {"1": 1}, {True: 1}, ((1, 1),),
    {"content": 1}, *(kind(1) for kind in CLASSES),
)  # fmt: skip
"""No two of these are equal."""

WRAPPERS = (
    *CLASSES,
    lambda it: [it, 0],
    lambda it: (it, {"x", "y", "z"}, {0, 8, 16}),
    lambda it: deque([it], 3),
    lambda it: {"a": it, "b": 0},
    lambda it: {(1, 2): it, 3: 0, frozenset("ab"): 1},
    lambda it: OrderedDict(a=it, b=0),
    lambda it: defaultdict(list, a=it, b=Counter("aab")),
    lambda it: Clock("me", {"a": it, "b": 0}),
)
wrappers = st.lists(st.sampled_from(WRAPPERS), min_size=1, max_size=3)
leaves = st.sampled_from(DIFFERENT)


def wrapped(value, functions):
    value = deepcopy(value)
    for function in functions:
        value = function(value)
    return value


def parts_of(value):
    """Yield a value and all that it contains, except keys and the elements of sets."""
    yield value
    if isinstance(value, CLASSES):
        yield from parts_of(value.content)
    elif isinstance(value, list | tuple | deque | dict):
        for part in value.values() if isinstance(value, dict) else value:
            yield from parts_of(part)
    if isinstance(value, Clock):
        yield value.owners


def reordered(value):
    """Fill all dicts and sets of a value again, backwards."""
    for part in list(parts_of(value)):
        if isinstance(part, dict):
            for key in reversed(list(part)):
                part[key] = part.pop(key)
        elif isinstance(part, set):
            elements = list(part)
            part.clear()
            part.update(reversed(elements))
    return value


def spoil(value):
    """Change all parts of a value that can change."""
    for part in list(parts_of(value)):
        if isinstance(part, Open | Box):
            part.content = "spoiled"
        elif isinstance(part, list | deque | dict | set):
            part.clear()


def picture(value):
    """Return the classes and sizes of all parts of a value, without the code under test."""
    return [
        (type(part), len(part), getattr(part, "default_factory", getattr(part, "maxlen", None)))
        if isinstance(part, list | tuple | deque | dict | set)
        else type(part)
        if isinstance(part, CLASSES)
        else repr(part)
        for part in parts_of(value)
    ]
