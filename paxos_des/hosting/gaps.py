"""Which node's code runs, and what happens if it uses something that is not simulated."""

import os
import sys
import threading
from collections.abc import Callable, Iterable
from functools import cache
from traceback import walk_stack
from types import FrameType
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from paxos_des.errors import InputError, NotSimulatedError, describe_call

if TYPE_CHECKING:
    from paxos_des.hosting.system import System

Result = TypeVar("Result")
_AUDITED = {
    "open": "a real file",
    "sqlite3.connect": "SQLite",
    "subprocess.Popen": "a subprocess",
    "_thread.start_new_thread": "a thread",
    "_thread.start_joinable_thread": "a thread",
    "ctypes.dlopen": "a C library",
    "builtins.input": "standard input",
    **dict.fromkeys(("fcntl.fcntl", "fcntl.ioctl"), "fcntl"),
    **{
        f"socket.{name}": "a real socket"
        for name in ("__new__", "bind", "connect", "sendto", "sendmsg")
    },
    **{
        f"socket.{name}": "a real name server"
        for name in ("getaddrinfo", "gethostbyname", "gethostbyaddr", "getnameinfo")
    },
    **{
        f"os.{name}": f"the real os.{name}"
        for name in ("fork", "listdir", "mkdir", "remove", "rename", "rmdir", "scandir", "system")
    },
}
"""Audit events of Python. They also report a function that was looked up before the run."""
_NOT_FOREIGN = {"paxos_des", "simpy", *sys.stdlib_module_names}
_SOURCE_READERS = ("tokenize", "importlib._bootstrap_external")
"""They read lines of code for tracebacks and warnings."""


class _Running(threading.local):
    system: "System | None" = None


RUNNING = _Running()


class Abandoned(BaseException):
    """Unwinds a library. If the library catches it, `System.refusal` still ends the run."""


def running_system() -> "System":
    assert RUNNING.system is not None, "no Program is running"
    return RUNNING.system


def outside_node(function: Callable[..., Result], *arguments: object) -> Result:
    """Call a function of the simulator that needs real files."""
    system, RUNNING.system = RUNNING.system, None
    try:
        return function(*arguments)
    finally:
        RUNNING.system = system


def abandon(error: InputError) -> NoReturn:
    """End the run with an error that the library cannot suppress."""
    system = running_system()
    system.refusal = system.refusal or error
    raise Abandoned


def gap(what: str) -> NoReturn:
    """End the run without a verdict, and name the innermost line outside the standard library."""
    name, (_, where) = running_system().name, first_foreign(walk_stack(sys._getframe()))
    abandon(NotSimulatedError(f"{name} uses {what}, which is not simulated{where}"))


def first_foreign(calls: Iterable[tuple[FrameType, int]]) -> tuple[str, str]:
    """Return the module of the first call outside the simulator and the standard library, and its
    place as the end of a sentence. Both are empty if there is none.
    """
    for frame, line in calls:
        module = str(frame.f_globals.get("__name__"))
        if module.partition(".")[0] not in _NOT_FOREIGN:
            return module, f" ({describe_call(frame.f_code, line)})"
    return "", ""


def gap_function(what: str) -> Any:  # noqa: ANN401 - it stands for any function
    return lambda *_, **__: gap(what)


def os_error(code: int, *path: object) -> OSError:
    return OSError(code, os.strerror(code), *path)


@cache
def watch_real_calls() -> None:
    """Add the audit hook. Python cannot remove it; it does nothing while no library runs."""
    sys.addaudithook(_audit)


def _audit(event: str, arguments: tuple[object, ...]) -> None:
    if event in _AUDITED and RUNNING.system is not None:
        if event == "open" and arguments[0] in ("<unknown>", "<string>"):
            return  # Python looks for the line of a SyntaxError
        reader = sys._getframe(1).f_globals.get("__name__")
        if reader not in _SOURCE_READERS:
            gap(_AUDITED[event])
