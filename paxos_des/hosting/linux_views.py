"""Shows Linux to a library that runs on Windows, so that it takes the same branches on both.

A hosted module that imports `sys`, `os` or the like gets a view of that module. The module itself
does not change: the standard library has chosen its code for Windows, and other threads use it.

Numbers that Windows has stay its own, such as those of `errno`: Python derives the class of an
`OSError` from them.

On a Windows host, modules in `packages` appear to run on Linux, while the adapter and shared
modules see Windows. Socket error numbers, `Path` strings and the `datetime` time zone still come
from the host, so a library that sends or stores them produces a different digest than on Linux.
"""

# ruff: noqa: ANN401 - members of any module

import errno
import ntpath
import os
import posixpath
import re
from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting import polling
from paxos_des.hosting.gaps import gap_unless_caught
from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.linux_names import NULL_DEVICE, OPEN_FLAGS, SOCKET_CONSTANTS, simulated_path

_Table = dict[str, dict[str, Any]]  # by module and name
_SEPARATORS = {"sep": "/", "altsep": None, "pathsep": ":", "devnull": NULL_DEVICE}
_OF_LINUX: _Table = {
    "sys": {"platform": "linux"},
    "platform": {"system": lambda: "Linux"},
    "os": {"name": "posix", "linesep": "\n", **_SEPARATORS, **OPEN_FLAGS}
    | dict.fromkeys(("getuid", "geteuid", "getgid", "getegid"), lambda: 0),
    os.path.__name__: _SEPARATORS | {"normcase": posixpath.normcase},
    "locale": dict.fromkeys(("getencoding", "getpreferredencoding"), lambda *_, **__: "UTF-8"),
    "errno": {"EWOULDBLOCK": errno.EAGAIN, "ENOTSUP": errno.EOPNOTSUPP},
    "socket": SOCKET_CONSTANTS,
    "select": {
        "POLLIN": polling.IN, "POLLPRI": 2, "POLLOUT": polling.OUT, "POLLERR": polling.ERROR,
        "POLLHUP": polling.HANG_UP, "POLLNVAL": polling.INVALID, "POLLRDHUP": polling.READ_HANG_UP,
    },
    "selectors": {},
    "fcntl": {
        "F_GETFD": 1, "F_SETFD": 2, "F_GETFL": 3, "F_SETFL": 4, "FD_CLOEXEC": 1,
        "LOCK_SH": 1, "LOCK_EX": 2, "LOCK_NB": 4, "LOCK_UN": 8,
    },
    "signal": {
        "SIGHUP": 1, "SIGQUIT": 3, "SIGKILL": 9, "SIGUSR1": 10, "SIGUSR2": 12, "SIGPIPE": 13,
        "SIGALRM": 14, "SIGCHLD": 17,
    },
    "ctypes": {},
    "_winapi": {},
}  # fmt: skip
_NOT_ON_LINUX = re.compile(
    r"sys\.(getwindowsversion|winver)|os\.(startfile|O_(BINARY|TEXT|NOINHERIT|TEMPORARY))"
    r"|errno\.WSA\w+|socket\.(SIO_\w+|SO_EXCLUSIVEADDRUSE)|select\.kqueue|selectors\.Kqueue\w+"
    r"|signal\.(SIGBREAK|CTRL_\w+)|ctypes\.(windll|oledll|Win\w+|OleDLL|WINFUNCTYPE)|_winapi\..+"
)
_MODULES_OF_WINDOWS = ("msvcrt", "nt", "winreg", "winsound", "_winapi")
_PATH_FUNCTIONS = (
    "abspath", "basename", "commonpath", "dirname", "exists", "expanduser", "isabs", "isdir",
    "isfile", "isjunction", "islink", "ismount", "join", "lexists", "normpath", "realpath",
    "relpath", "split", "splitext",
)  # fmt: skip

VIEWS: dict[str, ModuleType] = {}
"""By the name of the real module. It is empty except on Windows."""


def _view(real: ModuleType, added: dict[str, Any]) -> ModuleType:
    module = real.__name__

    class View(ModuleType):
        def __getattribute__(self, name: str) -> Any:
            if RUNNING.system is None and hasattr(real, name):
                return getattr(real, name)
            if name == "__dict__":
                return {key: getattr(self, key) for key in dir(self)}
            if name == "__all__":
                public = (key for key in dir(self) if not key.startswith("_"))
                return [key for key in public if key in added or key in getattr(real, name, [key])]
            is_hidden = _NOT_ON_LINUX.fullmatch(what := f"{module}.{name}")
            if is_hidden or not (name in added or hasattr(real, name)):
                error = AttributeError(f"module {module!r} has no attribute {name!r}")
                refuse(error if is_hidden else gap_unless_caught(error, f"{what} on Windows"))
            found = added[name] if name in added else getattr(real, name)
            return VIEWS.get(found.__name__, found) if type(found) is ModuleType else found

        def __dir__(self) -> list[str]:
            names = {*vars(real), *added}
            return sorted(one for one in names if not _NOT_ON_LINUX.fullmatch(f"{module}.{one}"))

        def __setattr__(self, name: str, value: object) -> None:
            setattr(real, name, value)

        def __delattr__(self, name: str) -> None:
            delattr(real, name)

    return View(module)


def make_views(simulated: _Table) -> dict[str, ModuleType]:
    """Return the views. They also have the simulated functions that the host lacks."""
    views = {}
    for module, names in _OF_LINUX.items():
        real = import_module(module) if find_spec(module) else ModuleType(module)
        functions = simulated.get(module, {}).items()
        views[module] = _view(real, {k: v for k, v in functions if k not in vars(real)} | names)
    return views


def import_view(name: str, fromlist: object) -> ModuleType | None:
    """Return what an import statement of a hosted module gets, if that is not the real module."""
    if name in _MODULES_OF_WINDOWS:
        message = f"No module named {name!r}"
        refuse(ModuleNotFoundError(message, name=name))
    if name == "os.path":
        return VIEWS[os.path.__name__ if fromlist else "os"]
    return None if name == os.path.__name__ else VIEWS.get(name)


def _converted(value: object) -> object:
    if isinstance(value, list | tuple):  # for `commonpath`
        return [*map(_converted, value)]
    if not isinstance(value, str | bytes | os.PathLike):
        return value
    text = simulated_path(os.fsdecode(value))
    return text if isinstance(os.fspath(value), str) else os.fsencode(text)


def _as_on_linux(name: str) -> Callable[..., Any]:
    return lambda *paths, **options: getattr(posixpath, name)(
        *map(_converted, paths), **{key: _converted(value) for key, value in options.items()}
    )


def path_functions() -> _Table:
    """Return what replaces `os.path` of Windows, which would ask the real disk. They also serve the
    adapter, and the standard library: `os.walk` and `glob` then return paths with slashes.
    """
    own = (one for one in _PATH_FUNCTIONS if vars(ntpath).get(one) is not vars(posixpath).get(one))
    return {"ntpath": {name: _as_on_linux(name) for name in own}}
