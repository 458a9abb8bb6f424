"""Tells whether a coroutine may still ask for the exception of a task that has failed.

`for task in tasks: await task` gets each exception, but later than it was raised.
"""

import asyncio
import dis
import gc
from collections import deque
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import pairwise
from types import CellType, CodeType, CoroutineType, GeneratorType
from typing import Any

_ASKING = {"result", "exception", "gather", "wait_for", "shield"}
_HOLDERS = list, tuple, set, dict, deque, CellType, GeneratorType, asyncio.Queue
_DEPTH = 6
"""So many references lead from a coroutine to a task in the queue of `as_completed`."""


def coroutines_of(task: asyncio.Task[Any]) -> Iterator[Any]:
    """Yield the coroutine of a task, and those for which it waits."""
    coroutine: Any = task.get_coro()
    while isinstance(coroutine, CoroutineType):
        yield coroutine
        coroutine = coroutine.cr_await


@lru_cache(maxsize=1024)
def _asks_tasks(code: CodeType) -> bool:
    """Whether it awaits something besides the result of a call, or names a way to get a result."""
    steps = pairwise(one.opname for one in dis.get_instructions(code))
    awaited = (one for one, then in steps if then == "GET_AWAITABLE")
    is_plain = any(not one.startswith(("CALL", "BEFORE", "WITH")) for one in awaited)
    return is_plain or not _ASKING.isdisjoint(code.co_names)


def _is_holder(one: object) -> bool:
    return issubclass(type(one), _HOLDERS) or type(one).__name__.lower().endswith("iterator")


def may_be_awaited(failed: asyncio.Task[Any], tasks: Iterable[asyncio.Task[Any]]) -> bool:
    """Whether such a coroutine has the task in a variable. Attributes do not count: that is where
    libraries keep the tasks that are to run for good.
    """
    waiting = (one for task in tasks if not task.done() for one in coroutines_of(task))
    holders = [one for one in waiting if _asks_tasks(one.cr_code)]
    for _ in range(_DEPTH):
        found = {id(one): one for one in gc.get_referents(*holders)}
        if id(failed) in found:
            return True
        holders = list(filter(_is_holder, found.values()))
    return False
