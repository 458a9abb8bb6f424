"""Collects garbage less often during many runs, which leave little of it."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def few_collections(young: int = 50_000, *older: int) -> Iterator[None]:
    """Raise the collector's thresholds, unless a first threshold of 0 has turned it off."""
    before = gc.get_threshold()
    gc.set_threshold(before[0] and max(before[0], young), *older)
    try:
        yield
    finally:
        gc.set_threshold(*before)
