"""Caches of what was read from a user's code. `scenario.code_versions` empties them when a test or
a notebook has changed that code.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Any, TypeVar, cast

Function = TypeVar("Function", bound=Callable[..., Any])

ON_CODE_CHANGE: list[Callable[[], object]] = []
"""Each of these functions empties a cache."""


def code_cache(maxsize: int) -> Callable[[Function], Function]:
    """Return an `lru_cache` for a function whose result depends on the members of a class."""

    def decorate(function: Function) -> Function:
        cached = lru_cache(maxsize)(function)
        ON_CODE_CHANGE.append(cached.cache_clear)
        return cast("Function", cached)

    return decorate
