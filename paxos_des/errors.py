"""Errors caused by wrong input. The message of each is one sentence for the user.

Bugs in this package raise an `AssertionError` instead. What a node of a protocol raises is a
finding: see `describe_exception`.
"""

import re
from pathlib import Path
from traceback import walk_tb
from types import CodeType
from typing import NamedTuple


class InputError(ValueError):
    """Wrong input. The message has the form `WHERE: expected X, got Y`."""


class ScenarioError(InputError):
    """An invalid scenario: an unknown key, a wrong type, or a number out of range."""


class ScheduleError(InputError):
    """An invalid schedule: an unknown kind of choice, or a malformed key."""


class TraceError(InputError):
    """A file that is not a trace, is damaged, or has another version."""


class NotReproducibleError(InputError):
    """A run that is another one when it is simulated again."""


class NotSimulatedError(InputError):
    """A hosted library uses something that is not simulated, so the verdict is unknown.

    `simulate` returns such a run: see `Run.gap`. Functions that judge or measure runs raise this.
    """


GAP = "not simulated"
"""The `check` of the `ErrorEvent` for a NotSimulatedError. No invariant can have this name."""


class Tolerated(NamedTuple):
    """An exception that a `Program` has tolerated. Observers of the trace get it, but it is no
    entry of the trace.
    """

    what: str  # its class and its line


class FailureError(InputError):
    """A failure file that cannot be read, written or replayed."""


class RunawayError(BaseException):
    """Ends a protocol that has exceeded a limit. The simulation turns it into a violation."""


_PACKAGE = Path(__file__).parent
_SIMULATOR = tuple(
    str(_PACKAGE / part)
    for part in ("sim/", "cluster/", "node/", "runtime/", "values/", "hosting/", "explore/")
)
"""Files whose calls say nothing about a bug in a protocol."""
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
_EXPLANATION = re.compile(r"(?:^|\n)assert .*", re.DOTALL)
"""What pytest adds to the message of an assertion. Without pytest, it is not there."""
ERROR_MAX = 500
"""Maximum length of the text of an exception, in characters."""


def is_runaway(message: str) -> bool:
    """Return whether this is the message of a violation by an endless handler or a storm."""
    return message.partition(": ")[2].startswith(f"{RunawayError.__name__}: ")


AT_END = ", at the end of the run"
"""Follows the text of an invariant that held after the last event, but not when the run ended."""


def is_at_end(message: str) -> bool:
    """Return whether this is the message of a violation by such an invariant."""
    return f"{AT_END} (" in message or message.endswith(AT_END)


def describe_exception(error: BaseException) -> tuple[str, str, tuple[str, ...]]:
    """Return the name of the handler that raised an exception, the exception as text, and the calls
    in the protocol's own code, the innermost last: `raft.py, line 42, in on_message`.
    """
    found = [*walk_tb(error.__traceback__)]
    frames = [
        (frame.f_code, line)
        for frame, line in found
        if not frame.f_code.co_filename.startswith(_SIMULATOR)
        and frame.f_globals.get("__package__") != "asyncio"
    ]
    calls = tuple(describe_call(code, line) for code, line in frames)
    try:
        text = str(error)
        if found and "@pytest_ar" in found[-1][0].f_globals:  # a test module
            text = _EXPLANATION.sub("", text)
        text = " ".join(text.split())
    except Exception:  # noqa: BLE001 - it is a user's own
        text = "its text raises another exception"
    if not text or not isinstance(error, AssertionError):
        text = f"{type(error).__name__}: {text}".removesuffix(": ")
    text = _ADDRESS.sub("", text)  # it would be another one in each process
    return frames[0][0].co_name if frames else "", text[:ERROR_MAX], calls


def describe_call(code: CodeType, line: int) -> str:
    return f"{Path(code.co_filename).name}, line {line}, in {code.co_name}"


SHOWN_MAX = 60
"""Maximum length of a value in a message, in characters."""


def short_repr(value: object) -> str:
    """Return a value for a message, on one line and shortened."""
    try:
        text = " ".join(repr(value).split())  # the repr of an array has several lines
    except (RecursionError, ValueError):  # nested too deeply; an integer of thousands of digits
        text = f"a {type(value).__name__}"
    return text if len(text) <= SHOWN_MAX else text[: SHOWN_MAX - 3] + "..."


def mismatch(where: str, expected: str, got: str, hint: str = "") -> str:
    """Return "WHERE: expected X, got Y"; advice after a colon in `expected` comes last."""
    expected, colon, advice = expected.partition(": ")
    place = f"{where}: " if where else ""
    return f"{place}expected {expected}, got {got}{hint}{colon}{advice}"


def printable(text: str) -> str:
    """Return text that is safe to print: control characters are escaped."""
    if text.isprintable():
        return text
    return "".join(
        character if character.isprintable() else repr(character)[1:-1] for character in text
    )
