"""How `program_rules = "v1"` guesses whether the exception of a failed task will be asked for.

Failures that were saved with these rules need the same guess for their digests.
"""

import asyncio
import dis
import gc
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from types import CellType, CodeType, CoroutineType, FunctionType, GeneratorType, ModuleType
from typing import Any

_ASKING = {"result", "exception", "gather", "wait_for", "shield"}
_HOLDERS = list, tuple, set, dict, deque, CellType, GeneratorType, asyncio.Queue
_NOT_DATA = FunctionType, ModuleType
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


@lru_cache(maxsize=1024)
def _unread_names(code: CodeType) -> set[str]:
    loads = (one.argval for one in dis.get_instructions(code) if "LOAD_FAST" in one.opname)
    read = {name for one in loads for name in (one if isinstance(one, tuple) else (one,))}
    return set(code.co_varnames) - read - set(code.co_cellvars)


def _attributes_of(holder: object) -> dict[str, Any]:
    with suppress(AttributeError):
        if type(names := object.__getattribute__(holder, "__dict__")) is dict:
            return names
    return {}


def _values_of(coroutine: "CoroutineType[Any, Any, Any]") -> list[Any]:
    """Return what it may await: its stack, the variables that it reads, and their attributes."""
    values, code = gc.get_referents(coroutine), coroutine.cr_code
    if _asks_tasks(code):
        cells = gc.get_referents(*(one for one in values if type(one) is CellType))
        objects = (one for one in (*values, *cells) if type(one) not in _NOT_DATA)
        tables = [*map(_attributes_of, objects)]
        values += (table[name] for table in tables for name in code.co_names if name in table)
    elif "cancel" in code.co_names:  # it passes them to no other coroutine
        return []
    if coroutine.cr_frame and (unread := _unread_names(code)):
        names = coroutine.cr_frame.f_locals
        skipped = {id(names), *(id(names.get(name)) for name in unread)}
        values = [one for one in values if id(one) not in skipped]
    return values


def _is_holder(one: object) -> bool:
    return issubclass(type(one), _HOLDERS) or type(one).__name__.lower().endswith("iterator")


def may_be_awaited(failed: asyncio.Task[Any], tasks: Iterable[asyncio.Task[Any]]) -> bool:
    """Whether a coroutine that waits has the task at hand. One that may be called later does not
    count: most libraries have a `stop` that awaits the tasks which are to run for good.
    """
    waiting = (one for task in tasks if not task.done() for one in coroutines_of(task))
    holders = list(map(_values_of, waiting))
    for _ in range(_DEPTH):
        found = {id(one): one for one in gc.get_referents(*holders)}
        if id(failed) in found:
            return True
        holders = list(filter(_is_holder, found.values()))
    return False


def is_lost(failed: asyncio.Task[Any]) -> bool:
    tasks = vars(failed.get_loop())["tasks"]
    return isinstance(failed._exception, AssertionError) or not may_be_awaited(failed, tasks)
