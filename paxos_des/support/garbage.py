"""Collects garbage less often during many runs, which leave little of it."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

YOUNG_OBJECTS = 5_000
"""A higher threshold saves hardly any time, and keeps the cyclic data of many finished runs."""
_CACHED_OBJECTS, _NEVER = 1_000, 1_000_000


@contextmanager
def few_collections(young: int = YOUNG_OBJECTS, *older: int) -> Iterator[None]:
    """Raise the collector's thresholds, unless a first threshold of 0 has turned it off."""
    before = gc.get_threshold()
    gc.set_threshold(before[0] and max(before[0], young), *older)
    try:
        yield
    finally:
        gc.set_threshold(*before)


@contextmanager
def only_young_collections() -> Iterator[None]:
    """Examine each object once, while it is in the processor's cache. This suits a block that
    makes many objects and keeps them: the default would examine them again and again.
    """
    before = gc.get_threshold()
    gc.set_threshold(min(before[0], _CACHED_OBJECTS), _NEVER)
    try:
        yield
    finally:
        gc.set_threshold(*before)
