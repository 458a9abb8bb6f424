"""Reads the call stack of a node: which handler runs, and in which loop."""

import ast
import linecache
import os
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path
from types import CodeType, FrameType

from paxos_des.program_hooks import program_hooks
from paxos_des.sim import network, processes, trace
from paxos_des.support.signals import package_of

_PACKAGE = f"{Path(__file__).parents[2]}{os.sep}"
HANDLER_CALLERS: list[CodeType] = []
"""Functions that call handlers without a process."""


def handler_stack(frame: FrameType | None) -> list[FrameType]:
    """Return the calls that a node's process has made to get to a frame, the innermost last. The
    first one is a new object for each event.
    """
    frames: list[FrameType] = []
    depth, hooks = 0, program_hooks()
    while frame is not None:
        if frame.f_globals is vars(processes) or frame.f_code in HANDLER_CALLERS:
            depth = len(frames)
        frames.append(frame)
        if hooks.lists_garbage(frame):
            frames.clear()  # a sample of these frames would keep alive the garbage that they list
        frame = frame.f_back
    if frames and hooks.begins_thread(frames[-1]):
        depth = len(frames)  # a simulated thread has a stack of its own
    return frames[:depth][::-1]


def users_frames(frames: Sequence[FrameType]) -> list[FrameType]:
    return [
        frame
        for frame in frames
        if not frame.f_code.co_filename.startswith(_PACKAGE) and package_of(frame) != "simpy"
    ]


def is_adding_event(frames: Sequence[FrameType]) -> bool:
    """Return whether an event is being added to the trace, or passed to its observers."""
    return any(one.f_globals is vars(trace) or one.f_globals is vars(network) for one in frames)


def loop_line(frame: FrameType) -> int | None:
    """Return the first line of the loop that a frame is in, if there is one.

    The answer must not depend on the moment at which the loop is interrupted. So of nested loops,
    it is the outermost `while` that does not wait; failing that, another outermost loop.
    """
    code, line = frame.f_code, frame.f_lineno
    if line is None:  # some jumps have no line
        lines = [at for start, _, at in code.co_lines() if at and start <= frame.f_lasti]
        line = lines[-1]
    source = "".join(linecache.getlines(code.co_filename, frame.f_globals))
    around = (
        first for first, last in _loops(source) if code.co_firstlineno < first <= line <= last
    )
    return next(around, None)


@lru_cache(maxsize=32)
def _loops(source: str) -> list[tuple[int, int]]:
    """Return the first and last line of each loop, those first that are likely to be endless."""

    def rank(loop: ast.While | ast.For) -> tuple[bool, bool, int]:
        waits = any(
            isinstance(one, ast.Yield | ast.YieldFrom | ast.Await) for one in ast.walk(loop)
        )
        return waits, isinstance(loop, ast.For), loop.lineno

    try:
        loops = [one for one in ast.walk(ast.parse(source)) if isinstance(one, ast.While | ast.For)]
    except SyntaxError, ValueError:  # the file has changed since it was imported
        return []
    return [(loop.lineno, loop.end_lineno or loop.lineno) for loop in sorted(loops, key=rank)]
