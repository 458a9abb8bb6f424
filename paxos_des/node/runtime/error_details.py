"""The facts about an exception that identify its bug, independent of any wording."""

from collections.abc import Iterable
from pathlib import Path
from types import FrameType

import msgspec

from paxos_des.errors import LimitError, protocol_calls, stack_of, text_of_exception


class Line(msgspec.Struct, frozen=True):
    """A line of a protocol's code."""

    file: str  # without its folder
    number: int
    function: str


class ErrorDetails(msgspec.Struct, frozen=True, omit_defaults=True):
    """The fields of a `Violation` that come from an exception. They are documented there."""

    exception: str | None = None
    line: Line | None = None
    runaway: str | None = None
    is_at_end: bool = False
    invariant: str | None = None
    advice: str | None = None


def details_of(
    error: BaseException,
    classes: Iterable[type],
    *,
    is_at_end: bool = False,
    invariant: str | None = None,
) -> ErrorDetails:
    """Return the details of an exception in a protocol with these node classes."""
    is_plain_assertion = type(error) is AssertionError and bool(text_of_exception(error))
    return ErrorDetails(
        exception=None if is_plain_assertion else type(error).__name__,
        line=innermost_line(stack_of(error), classes),
        runaway=error.limit if isinstance(error, LimitError) else None,
        is_at_end=is_at_end,
        invariant=invariant,
    )


def innermost_line(stack: Iterable[tuple[FrameType, int]], classes: Iterable[type]) -> Line | None:
    """Return the last of the `protocol_calls`, if there is one."""
    calls = protocol_calls(stack, classes)
    if not calls:
        return None
    code, number = calls[-1]
    return Line(Path(code.co_filename).name, number, code.co_name)
