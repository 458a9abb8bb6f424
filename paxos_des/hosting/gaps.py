"""Which node's code runs, and what happens if it uses something that is not simulated."""

import os
import sys
import threading
from functools import cache
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, NoReturn

from paxos_des.errors import InputError, NotSimulatedError, describe_call

if TYPE_CHECKING:
    from paxos_des.hosting.system import System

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


def abandon(error: InputError) -> NoReturn:
    """End the run with an error that the library cannot suppress."""
    system = running_system()
    system.refusal = system.refusal or error
    raise Abandoned


def gap(what: str) -> NoReturn:
    """End the run without a verdict, and name the innermost line outside the standard library."""
    ours = {"paxos_des", "simpy", *sys.stdlib_module_names}
    calls = (
        f" ({describe_call(frame.f_code, line)})"
        for frame, line in walk_stack(sys._getframe())
        if str(frame.f_globals.get("__name__")).partition(".")[0] not in ours
    )
    name = running_system().name
    abandon(NotSimulatedError(f"{name} uses {what}, which is not simulated{next(calls, '')}"))


def gap_function(what: str) -> Any:  # noqa: ANN401 - it stands for any function
    return lambda *_, **__: gap(what)


def os_error(code: int, *path: object) -> OSError:
    return OSError(code, os.strerror(code), *path)


@cache
def watch_real_calls() -> None:
    """Add the audit hook. Python cannot remove it; it does nothing while no library runs."""
    sys.addaudithook(_audit)


def _audit(event: str, _: object) -> None:
    if event in _AUDITED and RUNNING.system is not None:
        reader = sys._getframe(1).f_globals.get("__name__")
        if reader not in _SOURCE_READERS:
            gap(_AUDITED[event])
