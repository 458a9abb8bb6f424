"""Keeps a hot loop away from the edge of a block of CPython's frame stack.

CPython 3.11 keeps frames in blocks of 16 KiB, and frees a block as soon as its first frame returns.
A loop whose calls cross that edge maps and unmaps memory each time, which can halve the speed of a
simulation. Whether they cross it depends only on how deep the caller's stack happens to be.
"""

from collections.abc import Callable
from typing import Any, TypeVar

_Function = TypeVar("_Function", bound=Callable[..., Any])
_FRAME_WORDS = 2**13
"""A frame of this size gets a new block of twice its size, which leaves room for 500 more."""


def with_room_for_calls(function: _Function) -> _Function:
    """Enlarge a function's frame, so that the frames of all its calls share one block."""
    function.__code__ = function.__code__.replace(co_stacksize=_FRAME_WORDS)
    return function
