"""List the objects of the process without disturbing its other threads."""

import gc
from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import compress, repeat
from operator import call, is_not
from typing import Any


def live_objects(generation: int | None = None) -> list[Any]:
    """Return what `gc.get_objects` does, without plain tuples.

    Another thread may be in the middle of `itertools.batched`, which raises `SystemError` if
    anything else refers to its tuple. Threads take turns only in Python code, so the steps that
    hold tuples run within one call into C.
    """
    every: list[Any] = []
    found: list[Any] = []
    steps: tuple[Callable[[], object], ...] = (
        partial(next, map(every.extend, map(gc.get_objects, [generation]))),
        partial(found.extend, compress(every, map(is_not, map(type, every), repeat(tuple)))),
        every.clear,
    )
    deque(map(call, steps), maxlen=0)
    return found
