"""Replaces the lowest functions of the standard library while a node's code runs.

Modules that build on them, such as `pathlib`, `shutil`, `gzip` and `uuid`, then work unchanged.
Other threads still get the real functions.
"""

# ruff: noqa: ANN401 - arguments are passed on

import builtins
import glob
import io
import os
import random
import re
import sched
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from importlib import import_module, metadata
from importlib.util import find_spec
from operator import attrgetter
from types import BuiltinFunctionType
from typing import Any

from paxos_des.hosting.file_objects import FolderScan, MappedFile, open_simulated
from paxos_des.hosting.file_system import TEMPORARY, FileSystem
from paxos_des.hosting.gaps import RUNNING, gap_function, outside_node, running_system
from paxos_des.hosting.polling import Poll, Selector, select_simulated
from paxos_des.hosting.sockets import Socket
from paxos_des.hosting.stable_set import StableSet
from paxos_des.hosting.time_functions import time_functions

_HARMLESS = re.compile(
    r"W[A-Z]+|get\w*(id|groups?|grouplist|login|pgrp|terminal_size)|fspath|strerror|cpu_count|uname"
    r"|sysconf|confstr|isatty|device_encoding|major|minor|makedev|putenv|unsetenv|sched_get\w+"
    r"|waitstatus_to_exitcode"
)
"""Functions of `os` that stay real. Any other one is simulated, or is a gap."""
_FIND_AND_LOAD = vars(import_module("importlib._bootstrap"))["_find_and_load"]


class NodeRandom(random.Random):
    """Without a seed, it takes one from the run."""

    def seed(self, a: Any = None, version: int = 2) -> None:
        super().seed(os.urandom(16) if a is None else a, version)


class _Scheduler(sched.scheduler):
    """The defaults of the real class are the real functions."""

    def __init__(self, timefunc: Any = None, delayfunc: Any = None) -> None:
        super().__init__(timefunc or time.monotonic, delayfunc or time.sleep)


def _import(name: str, *further: Any) -> Any:
    """Import a module that is not loaded yet. One that all nodes share sees the real system."""
    system = running_system()
    if system.modules.hosts(name):
        return system.modules.load(name)
    system.modules.require_found(name)
    system.leave()
    FUNCTIONS.restore()
    try:
        return _FIND_AND_LOAD(name, *further)
    finally:
        system.enter()


def _of_system(path: str) -> Callable[..., Any]:
    method = attrgetter(path)
    return lambda *arguments, **options: method(RUNNING.system)(*arguments, **options)  # noqa: PLW0108


def _constant(value: object) -> Callable[..., Any]:
    return lambda *_, **__: value


def _random_bytes(size: int, *_: int) -> bytes:
    return running_system().entropy.randbytes(size)


def _temporary_names() -> Iterator[str]:
    while True:
        yield _random_bytes(8).hex()


def _os_functions() -> dict[str, Any]:
    return {
        name: _of_system(f"files.{name}")
        if name in vars(FileSystem)
        else gap_function(f"os.{name}")
        for name, one in vars(os).items()
        if isinstance(one, BuiltinFunctionType) and not _HARMLESS.fullmatch(name)
    } | {
        "scandir": FolderScan,
        "urandom": _random_bytes,
        "getrandom": _random_bytes,
        "getpid": lambda: running_system().pid,
        "umask": _constant(0o022),
        "listxattr": _constant(()),
        "register_at_fork": _constant(None),
    }


def _functions() -> dict[str, dict[str, Any]]:
    """Return the simulated functions, by module and name."""
    draws = [name for name in random.__all__ if name.islower()]
    starts = ("start_new_thread", "start_joinable_thread")
    selectors = ("Default", "Select", "Poll", "Epoll", "Kqueue")
    return {
        "importlib._bootstrap": {"_find_and_load": _import},
        "builtins": {"open": open_simulated},
        "io": {"open": open_simulated},
        "os": _os_functions(),
        "fcntl": dict.fromkeys(("flock", "lockf"), _constant(None)),  # a node has one process
        "tempfile": {"_gettempdir": _constant(TEMPORARY), "_get_candidate_names": _temporary_names},
        # These reads take no time, as the level of `logging` must not change a run.
        "time": time_functions(
            lambda: running_system().clock.steady_us, lambda: running_system().clock.wall_us
        ),
        "timeit": {"default_timer": lambda: time.perf_counter()},  # noqa: PLW0108 - the replaced one
        "importlib.metadata": {"version": partial(outside_node, metadata.version)},
        "logging": {
            "open": lambda *_, **__: io.StringIO(),  # for the same reason
            "_addHandlerRef": _of_system("log_handlers.append"),
        },
        "random": {name: _of_system(f"random.{name}") for name in draws}
        | {"_urandom": _random_bytes},
        "uuid": {name: gap_function(f"uuid.{name}") for name in ("uuid1", "getnode")},
        "socket": {
            "getaddrinfo": _of_system("sockets.getaddrinfo"),
            "gethostbyname": _of_system("sockets.gethostbyname"),
            "gethostname": lambda: running_system().name,
            "getfqdn": lambda name="": name or running_system().name,
            "socketpair": gap_function("socket.socketpair"),
        },
        "select": {"select": select_simulated, "poll": Poll}
        | {name: gap_function(f"select.{name}") for name in ("epoll", "kqueue")},
        "selectors": {f"{name}Selector": Selector for name in selectors},
        "threading": {"_allocate_lock": gap_function("a wait for another thread")}
        | {f"_{name}": gap_function("a thread") for name in starts},
        "_thread": dict.fromkeys(starts, gap_function("a thread")),
        "signal": {"signal": _constant(None)}
        | {name: gap_function(f"signal.{name}") for name in ("alarm", "setitimer", "raise_signal")},
        "atexit": {"register": lambda function, *_, **__: function},
        "asyncio": {
            "run": gap_function("asyncio.run"),
            "new_event_loop": gap_function("a second event loop"),
            "set_event_loop": _constant(None),
            "all_tasks": lambda *_, **__: StableSet(
                task for task in running_system().loop.tasks if not task.done()
            ),
        },
    }


class _Switch:
    """Stands for a function. It adds no frame: `forbidden_calls` has to see who calls."""

    is_replacement = True  # so `forbidden_calls` never puts it back in place of the function

    def __init__(self, module: str, name: str, real: Any, simulated: Any) -> None:
        self.__module__, self.__name__, self.__qualname__ = module, name, name
        self.__wrapped__, self._simulated = real, simulated

    @property
    def __call__(self) -> Any:
        return self.__wrapped__ if RUNNING.system is None else self._simulated

    def __reduce__(self) -> str:
        return self.__name__  # `copy` and `pickle` then treat it as a function


def _names_of(module: str, wanted: Iterable[str]) -> dict[str, Any]:
    """Return the global names of a module, to which the wanted built-in ones are added."""
    names = vars(import_module(module)) if find_spec(module.partition(".")[0]) else {}
    for name in vars(builtins).keys() & wanted:
        names.setdefault(name, vars(builtins)[name])
    return names


def _set_zone(zone: str | None) -> None:
    os.environ.pop("TZ", None)
    os.environ.update({} if zone is None else {"TZ": zone})
    time.tzset()


class _Functions:
    """The replaced functions. They may stay between events, where they call the real ones."""

    def __init__(self) -> None:
        self._places: list[tuple[dict[str, Any], str]] = []
        self._switches: list[_Switch] = []
        self._clock: object = None  # the switch for `time.time`, while all are in place
        self.real_classes: list[tuple[dict[str, Any], str, Any]] = []
        self._own_zone: list[str | None] = []  # that of the process, while UTC replaces it
        for module, functions in _functions().items():
            names = _names_of(module, functions)
            for name in filter(names.__contains__, functions):
                self._places.append((names, name))
                self._switches.append(_Switch(module, name, names[name], functions[name]))

    def replace(self) -> None:
        if time.time is self._clock:  # else `forbidden_calls` may have replaced some since
            return
        for index, (names, name) in enumerate(self._places):
            found, switch = names[name], self._switches[index]
            if found is not switch and found is not switch.__wrapped__:  # somebody's replacement
                switch = _Switch(switch.__module__, name, found, switch._simulated)
            names[name] = self._switches[index] = switch
        self._clock = time.time
        self.real_classes = [(names, name, names[name]) for names, name, _ in CLASSES]
        # `datetime` and `mktime` get the time zone from the C library.
        if (time.timezone or time.daylight) and hasattr(time, "tzset"):
            self._own_zone = [os.environ.get("TZ")]
            _set_zone("UTC0")

    def restore(self) -> None:
        self._clock = None
        if self._own_zone:
            _set_zone(self._own_zone.pop())
        for (names, name), switch in zip(self._places, self._switches, strict=True):
            if names[name] is switch:
                names[name] = switch.__wrapped__


def _bind_globbing_late() -> None:
    """From Python 3.13 on, `Path.glob` keeps functions of `os`. Let it look them up instead."""
    for kind in (vars(glob).get(name) for name in ("_Globber", "_StringGlobber")):
        for name, one in list(getattr(kind, "__dict__", {}).items()):
            if isinstance(one, staticmethod) and one.__func__ is vars(os).get(name):
                setattr(kind, name, staticmethod(lambda path, name=name: vars(os)[name](path)))


_bind_globbing_late()
FUNCTIONS = _Functions()
CLASSES = [
    (_names_of(module, [name]), name, kind)
    for module, name, kind in (
        ("socket", "socket", Socket),
        ("mmap", "mmap", MappedFile),
        ("random", "Random", NodeRandom),
        ("asyncio.tasks", "set", StableSet),  # tasks are hashed by their addresses
        ("asyncio.taskgroups", "set", StableSet),
        ("_weakrefset", "set", StableSet),
        ("sched", "scheduler", _Scheduler),
    )
]
"""They are replaced only during events."""
