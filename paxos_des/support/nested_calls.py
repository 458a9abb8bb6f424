"""Keeps the state of a call such as `sweep` from the calls that its callbacks make.

Our functions call each other, and then share their state. They also call the user's code, such as a
metric or an invariant, which may call them again. The nearest frame of the user's code on the stack
tells the two apart, so no callback needs a wrapper.
"""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from types import FrameType
from typing import Any, TypeVar

_Value = TypeVar("_Value")
_OURS = sys.stdlib_module_names | {"paxos_des", "click"}
"""The packages through which our functions call each other."""
_DELEGATING = ("importlib._bootstrap", "paxos_des.search.fuzzing.worker")
"""What these modules run works for the current call: a protocol's file, or a custom strategy."""
_DEFAULTS: dict[ContextVar[Any], Any] = {}
CALLERS: ContextVar[tuple[FrameType | None, ...]] = ContextVar("callers", default=())
"""The user's frame for each call in progress, the innermost last."""


def call_variable(name: str, default: _Value) -> ContextVar[_Value]:
    """Return a context variable that has its default again in each call by the user."""
    variable = ContextVar(name, default=default)
    _DEFAULTS[variable] = default
    return variable


@contextmanager
def in_call(values: Mapping[ContextVar[Any], object] | None = None) -> Iterator[None]:
    """Set some variables for a block, which begins a new call if the user's code has led to it."""
    callers, caller, values = CALLERS.get(), _caller(), values or {}
    if not callers or callers[-1] is not caller:
        values = {**_DEFAULTS, CALLERS: (*callers, caller), **values}
    tokens = [variable.set(value) for variable, value in values.items()]
    try:
        yield
    finally:
        for token in tokens:
            token.var.reset(token)


def is_nested() -> bool:
    """Return whether a callback of another call has made the current one."""
    return len(CALLERS.get()) > 1


def _caller() -> FrameType | None:
    frame: FrameType | None = sys._getframe()
    found = None
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        if module in _DELEGATING:
            found = None
        elif module.partition(".")[0] not in _OURS:
            found = found or frame
        elif found:
            break
        frame = frame.f_back
    return found
