"""Whether a command has `--verbose`, which adds the lines that only confirm what a user expects."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_IS_VERBOSE = ContextVar("is_verbose", default=False)


def is_verbose() -> bool:
    return _IS_VERBOSE.get()


@contextmanager
def verbosity(*, verbose: bool) -> Iterator[None]:
    token = _IS_VERBOSE.set(verbose)
    try:
        yield
    finally:
        _IS_VERBOSE.reset(token)
