"""Distinct names for the processes and timers that come from one function."""

from collections import defaultdict
from heapq import heappop, heappush


class NamePool:
    """Hands out `worker`, `worker-2` and so on. Released names are reused, so that a name in a
    schedule still fits after the shrinker has removed earlier events.
    """

    def __init__(self, suffix: str = "") -> None:
        self._suffix = suffix
        self._counts: dict[str, int] = defaultdict(int)
        self._free: dict[str, list[str]] = defaultdict(list)

    def take(self, function: str) -> str:
        if free := self._free[function]:
            return heappop(free)
        count = self._counts[function] = self._counts[function] + 1
        return (function if count == 1 else f"{function}-{count}") + self._suffix

    def release(self, function: str, name: str) -> None:
        heappush(self._free[function], name)
