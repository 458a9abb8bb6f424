"""A limit of real time, at which runs are abandoned, however long they would take.

The limit changes no run that ends before it. It is checked between two calls of a protocol's code,
so the exception never passes through that code.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf
from time import monotonic

_ENDS_AT_S = ContextVar("ends_at_s", default=inf)  # on the clock `time.monotonic`
_CLOSING_SHARE, _CLOSING_S = 0.1, 1.2
"""`--max-seconds` holds within a tenth and two seconds. The rest is for printing and exiting."""


class TimeIsUp(BaseException):
    """Ends the work within a `time_limit`. Like KeyboardInterrupt, it is no Exception: no clause
    may take it for an error of a protocol.
    """


@contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    """Let the runs in a block raise TimeIsUp after so many seconds, or at an outer limit."""
    token = _ENDS_AT_S.set(min(monotonic() + seconds, _ENDS_AT_S.get()))
    try:
        yield
    finally:
        _ENDS_AT_S.reset(token)


def closing_time_s(max_seconds: float) -> float:
    """Return how long a command may take after `--max-seconds`, to save and explain its result."""
    return _CLOSING_SHARE * max_seconds + _CLOSING_S


def seconds_left() -> float:
    """Return the time until the limit; infinity if there is none."""
    return _ENDS_AT_S.get() - monotonic()


def raise_if_time_is_up() -> None:
    if monotonic() >= _ENDS_AT_S.get():
        raise TimeIsUp
