"""Says whose code calls a function, or has raised an exception."""

import sys
from collections.abc import Iterable, Iterator
from traceback import walk_tb
from types import FrameType

from paxos_des.errors import describe_call
from paxos_des.names import is_of_package

_PASSED = ("simpy", "gevent", "grpc", "uvloop", "zmq")
"""A gap names no line of SimPy, or of the packages in `refused_methods`."""


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def callers() -> Iterator[FrameType]:
    """Yield the calls on the stack, the innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        yield frame
        frame = frame.f_back


def is_foreign(module: str) -> bool:
    """Whether a module is neither of this package nor of the standard library."""
    return not is_of_package(module) and module.partition(".")[0] not in sys.stdlib_module_names


def first_foreign(calls: Iterable[tuple[FrameType, int]]) -> tuple[str, str]:
    """Return the module of the first call outside the simulator and the standard library, and its
    place as the end of a sentence. Both are empty if there is none.
    """
    for frame, line in calls:
        module = module_of(frame)
        if is_foreign(module) and module.partition(".")[0] not in _PASSED:
            return module, f" ({describe_call(frame.f_code, line)})"
    return "", ""


def raised_at(error: BaseException) -> tuple[str, str]:
    """Return `first_foreign` of the calls through which an exception has passed."""
    return first_foreign(reversed([*walk_tb(error.__traceback__)]))


def causes_of(error: BaseException) -> list[BaseException]:
    """Return an exception, and all that have led to it."""
    errors = [error]
    for one in errors:
        parts = one.exceptions if isinstance(one, BaseExceptionGroup) else ()
        for other in (one.__cause__, one.__context__, *parts):
            if other is not None and not any(other is known for known in errors):
                errors.append(other)
    return errors
