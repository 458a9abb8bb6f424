"""Points the exceptions of a node's environment at the user's line."""

import sys
from collections.abc import Iterator
from traceback import walk_tb
from types import FrameType, TracebackType
from typing import Any

from paxos_des.node.wait_events import WaitEvent
from paxos_des.support.signals import package_of


def frames_of(steps: Any) -> Iterator[FrameType]:  # noqa: ANN401 - a generator or a coroutine
    """Yield the frame of a generator or coroutine, and of those that it waits for."""
    while frame := getattr(steps, "gi_frame", None) or getattr(steps, "cr_frame", None):
        if frame.f_code is not WaitEvent.__await__.__code__:
            yield frame
        steps = getattr(steps, "gi_yieldfrom", None) or getattr(steps, "cr_await", None)


def at_yield(error: BaseException, steps: object) -> BaseException:
    """Give an error the traceback of the line at which a generator is suspended."""
    traceback = None
    for frame in reversed(list(frames_of(steps))):
        traceback = TracebackType(traceback, frame, frame.f_lasti, frame.f_lineno)
    return error.with_traceback(traceback)


def point_at_caller(error: BaseException) -> None:
    """Give an error that was never raised the traceback of the current call of `Event.fail`."""
    frame = sys._getframe()
    while frame.f_back and package_of(frame) != "simpy":
        frame = frame.f_back
    caller = frame.f_back
    if caller and package_of(caller) not in ("simpy", "paxos_des"):
        error.__traceback__ = TracebackType(None, caller, caller.f_lasti, caller.f_lineno)


def is_from_simpy(error: BaseException) -> bool:
    """Return whether all calls below the frame that caught an error are in SimPy."""
    _, *calls = walk_tb(error.__traceback__)
    return all(package_of(frame) == "simpy" for frame, _ in calls)


def original_of(error: BaseException) -> BaseException:
    """Return the exception as it was first raised. SimPy copies it for each waiting process."""
    while (cause := error.__cause__) is not None and cause.__traceback__ is not None:
        if type(cause) is not type(error) or cause.args != error.args:
            break
        error = cause
    return error
