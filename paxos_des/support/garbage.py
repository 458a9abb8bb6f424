"""Collects garbage less often during many runs, which leave little of it."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

YOUNG_OBJECTS = 5_000
"""A higher threshold saves hardly any time, and keeps the cyclic data of many finished runs."""


@contextmanager
def few_collections(young: int = YOUNG_OBJECTS, *older: int) -> Iterator[None]:
    """Raise the collector's thresholds, unless a first threshold of 0 has turned it off."""
    before = gc.get_threshold()
    gc.set_threshold(before[0] and max(before[0], young), *older)
    try:
        yield
    finally:
        gc.set_threshold(*before)
