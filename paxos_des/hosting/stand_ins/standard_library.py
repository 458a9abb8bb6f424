"""Replaces the lowest functions of the standard library while a node's code runs.

Modules that build on them, such as `pathlib`, `shutil`, `gzip` and `uuid`, then work unchanged.
Other threads still get the real functions.
"""

# ruff: noqa: ANN401 - arguments are passed on

import atexit
import os
import posixpath
import queue
import random
import shutil
import sys
import time
import weakref
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from importlib.util import find_spec, spec_from_file_location
from operator import attrgetter
from typing import Any

from paxos_des.hosting.callers import module_of
from paxos_des.hosting.files.descriptors import DESCRIPTOR_FUNCTIONS, fcntl
from paxos_des.hosting.files.failed_fsync import exit_process
from paxos_des.hosting.files.file_objects import FolderScan, MappedFile, open_simulated
from paxos_des.hosting.files.file_system import FileSystem
from paxos_des.hosting.files.file_tree import TEMPORARY
from paxos_des.hosting.files.inodes import HOME
from paxos_des.hosting.files.log_files import open_log
from paxos_des.hosting.gaps import do_nothing, gap, gap_function
from paxos_des.hosting.imports.module_copies import ModuleCopies
from paxos_des.hosting.imports.real_sets import marshal_functions
from paxos_des.hosting.isolation.known_calls import FOR_IMPORTS, SOURCE_READERS, unknown_functions
from paxos_des.hosting.isolation.node_logging import add_log_handler, parse_traceback
from paxos_des.hosting.isolation.own_state import OwnState
from paxos_des.hosting.isolation.process_settings import SETTINGS
from paxos_des.hosting.life import RUNNING, outside_node, running_system
from paxos_des.hosting.linux_names import simulated_path
from paxos_des.hosting.linux_views import VIEWS, make_views, path_functions
from paxos_des.hosting.loops.loop_functions import LOOP_FUNCTIONS
from paxos_des.hosting.loops.loops import Loops
from paxos_des.hosting.network.host_names import LOOKUPS
from paxos_des.hosting.network.pipes import open_pipe, socketpair, wait_for_good
from paxos_des.hosting.network.socket_objects import Socket, create_server
from paxos_des.hosting.polling import Poll, Selector, select_simulated
from paxos_des.hosting.stable_set import StableSet
from paxos_des.hosting.stand_ins.identifiers import uuid_functions
from paxos_des.hosting.stand_ins.switches import Functions, Table, names_of
from paxos_des.hosting.stand_ins.thread_locals import Local
from paxos_des.hosting.threads.thread_functions import THREAD_FUNCTIONS
from paxos_des.hosting.time_functions import shared_steady_ns, shared_wall_us, time_functions
from paxos_des.support.shell_words import is_windows

_FIND_AND_LOAD = vars(import_module("importlib._bootstrap"))["_find_and_load"]
_SPEC_FROM_FILE = (spec_from_file_location,)
_REGISTER, _PROXY = (atexit.register,), weakref.proxy  # no function in a tuple is replaced
_NOT_ON_WINDOWS = (
    "chown", "fchdir", "fchmod", "fdatasync", "posix_fadvise", "posix_fallocate", "pread", "pwrite",
    "sendfile", "sync", "writev",
)  # fmt: skip


def _import(name: str, *further: Any, **options: Any) -> Any:
    """Import a module that is not loaded yet. One that all nodes share can read the real system."""
    system = running_system()
    modules = system.owned[ModuleCopies]
    if system.hosts(name):
        if options.get("lazy_submodule") and not modules.has_submodule(name):
            return None  # Python 3.15 asks whether `lazy from` names a module
        return system.owned[Loops].call_import(partial(modules.load, name))
    module = sys.modules.get(name)
    if module is not None and not getattr(getattr(module, "__spec__", None), "_initializing", 0):
        modules.note_import(name)
        return module  # for `import_module`
    modules.require_found(name)
    system.leave()
    FUNCTIONS.restore(is_for_import=True)
    try:
        with SETTINGS.importing(), system.owned[OwnState].importing():
            try:
                RUNNING.importer = system
                module = _import_shared(name, *further, **options)
            finally:
                RUNNING.importer = None
        modules.note_import(name, is_new=True)
        return module
    finally:
        system.enter()


def _import_shared(name: str, *further: Any, **options: Any) -> Any:
    module = _FIND_AND_LOAD(name, *further, **options)
    FUNCTIONS.add_module(name)
    return module


def _register_in_import(function: Any, /, *arguments: Any, **options: Any) -> Any:
    """Stand for `atexit.register`. The process may need the standard library's functions later."""
    if module_of(sys._getframe(1)).partition(".")[0] in sys.stdlib_module_names:
        _REGISTER[0](function, *arguments, **options)
    return function


def _weak_proxy(target: object, callback: Any = None, /) -> Any:
    """Stand for `weakref.proxy`, whose target `finalizers` cannot find."""
    system = running_system()
    return _PROXY(target, callback and (lambda proxy: system.is_running and callback(proxy)))


def _expand_home(path: Any, real: Any = posixpath.expanduser) -> Any:
    text = os.fsdecode(path)
    if text.partition("/")[0] != "~":
        return real(path)
    return (os.fsencode if isinstance(os.fspath(path), bytes) else str)(HOME + text[1:])


def _spec_from_file(name: str, location: Any = None, **options: Any) -> Any:
    """Stand for `spec_from_file_location`, whose loader reads only real files."""
    path = "/" if location is None else simulated_path(os.fsdecode(location))
    if location is not None and (
        running_system().owned[FileSystem].is_own(path) or not posixpath.isabs(path)
    ):
        gap(f"the module {path} among its own files")
    return _SPEC_FROM_FILE[0](name, location, **options)


def _of_system(path: str) -> Callable[..., Any]:
    method = attrgetter(path)
    return lambda *arguments, **options: method(RUNNING.system)(*arguments, **options)  # noqa: PLW0108


def _constant(value: object) -> Callable[..., Any]:
    return lambda *_, **__: value


def _random_bytes(size: int, *_: int, **__: int) -> bytes:
    return running_system().entropy.randbytes(size)


def _temporary_names() -> Iterator[str]:
    while True:
        yield _random_bytes(8).hex()


def _gap_of_os(name: str) -> Any:
    return gap_function("os.reload_environ" if name == "_create_environ" else f"os.{name}")


def _os_functions() -> dict[str, Any]:
    """Return those that are simulated, or refused."""
    return {
        name: _of_system(f"files.{name}") if name in vars(FileSystem) else _gap_of_os(name)
        for name in (*unknown_functions(os.name), *_NOT_ON_WINDOWS)
    } | {"scandir": FolderScan, "listxattr": _constant(())}


def _real_for_python(name: str) -> Callable[..., Any]:
    """Return a function of `posix` with which Python looks for modules."""

    def function(*arguments: Any, **options: Any) -> Any:
        if module_of(sys._getframe(1)) in SOURCE_READERS:
            return outside_node(vars(os)[name], *arguments)
        return vars(os)[name](*arguments, **options)

    return function


def _ignored() -> Table:
    """Return the functions that have no effect, as they would have one on the whole process."""
    return {
        "os": {"umask": _constant(0o022)},
        os.name: {"umask": _constant(0o022)},
        "signal": {"signal": do_nothing},
        "_signal": dict.fromkeys(("signal", "siginterrupt"), do_nothing)
        | {"set_wakeup_fd": _constant(-1)},
        "resource": {"setrlimit": do_nothing},
        "faulthandler": dict.fromkeys(("enable", "disable", "register", "unregister"), do_nothing),
        "gc": {"freeze": do_nothing, "unfreeze": do_nothing},
        "threading": {"stack_size": _constant(0)},
        "logging": {"shutdown": do_nothing},
    }


def _sqlite() -> Table:
    if not find_spec("_sqlite3"):  # Python can be built without it
        return {}
    return {"sqlite3": import_module("paxos_des.hosting.sqlite.databases").sqlite_functions()}


def _merged(*tables: Table) -> Table:
    merged: Table = {}
    for table in tables:
        for module, functions in table.items():
            merged.setdefault(module, {}).update(functions)
    return merged


def _in_imports() -> Table:
    """Return what replaces functions while a node imports a shared module."""
    refused = {
        name: _gap_of_os(name)
        for name in unknown_functions(os.name)
        if not FOR_IMPORTS.fullmatch(name)
    }
    own: Table = {
        "importlib._bootstrap": {"_find_and_load": _import_shared},
        "atexit": {"register": _register_in_import},
        "os": refused,
        os.name: refused,
    }
    return _merged(own, _ignored())


def _functions() -> Table:
    """Return the simulated functions, by module and name."""
    draws = [name for name in random.__all__ if name.islower()]
    selectors = ("Default", "Select", "Poll", "Epoll", "Kqueue")
    of_os = _os_functions() | {
        **DESCRIPTOR_FUNCTIONS,
        **dict.fromkeys(("pipe", "pipe2"), open_pipe),
        "urandom": _random_bytes,
        "getrandom": _random_bytes,
        "getpid": lambda: running_system().pid,
        "register_at_fork": do_nothing,
        **{name: partial(exit_process, f"os.{name}") for name in ("_exit", "abort")},
    }
    return {
        "importlib._bootstrap": {"_find_and_load": _import},
        "builtins": {"open": open_simulated},
        "io": {"open": open_simulated},
        "posixpath": {"expanduser": _expand_home},
        "importlib.util": {"spec_from_file_location": _spec_from_file},
        "os": of_os,
        os.name: of_os | {name: _real_for_python(name) for name in ("stat", "listdir", "getcwd")},
        "fcntl": {name: _of_system(f"files.{name}") for name in ("flock", "ioctl")}
        | {"lockf": _of_system("files.lock"), "fcntl": fcntl},
        "tempfile": {"_gettempdir": _constant(TEMPORARY), "_get_candidate_names": _temporary_names},
        "time": time_functions(shared_steady_ns, shared_wall_us),
        "timeit": {"default_timer": lambda: time.perf_counter()},  # noqa: PLW0108 - the replaced one
        "logging": {
            "open": open_log,
            "_addHandlerRef": add_log_handler,
        },
        "traceback": {"_parse_value_tb": parse_traceback},
        "random": {name: _of_system(f"random.{name}") for name in draws}
        | {"_urandom": _random_bytes},
        "uuid": uuid_functions(),
        "socket": {name: _of_system(f"sockets.hosts.{name}") for name in LOOKUPS}
        | {"create_server": create_server, "socketpair": socketpair},
        "select": {"select": select_simulated, "poll": Poll}
        | {name: gap_function(f"select.{name}") for name in ("epoll", "kqueue")},
        "selectors": {f"{name}Selector": Selector for name in selectors},
        "socketserver": {"_ServerSelector": Selector},
        "signal": {
            name: gap_function(f"signal.{name}") for name in ("alarm", "setitimer", "raise_signal")
        }
        | {"pause": partial(wait_for_good, "signal.pause")},
        "atexit": {"register": lambda function, *_, **__: function, "unregister": do_nothing},
        "marshal": marshal_functions(),
        "weakref": {"proxy": _weak_proxy},
    }


CLASSES = [
    (names_of(module, [name]), name, kind)
    for module, name, kind in (
        ("socket", "socket", Socket),
        ("mmap", "mmap", MappedFile),
        ("asyncio.tasks", "set", StableSet),  # tasks are hashed by their addresses
        ("asyncio.taskgroups", "set", StableSet),
        ("_weakrefset", "set", StableSet),
        ("concurrent.futures.thread", "set", StableSet),
        ("threading", "local", Local),
        ("queue", "SimpleQueue", vars(queue)["_PySimpleQueue"]),
    )
]
"""They are replaced only during events."""
SIMULATED = _merged(_ignored(), _functions(), _sqlite(), THREAD_FUNCTIONS, LOOP_FUNCTIONS)
if is_windows():
    SIMULATED |= path_functions()
    VIEWS.update(make_views(SIMULATED))
    CLASSES += [
        (names_of(module, [name]), name, VIEWS[name])
        for module, name in (
            ("socket", "os"),  # servers reuse their address only on POSIX
            ("asyncio.base_events", "os"),
            ("fnmatch", "os"),  # it would ignore case
            ("shutil", "_winapi"),
            ("shutil", "os"),
        )
    ]
    # The `rmtree` of Windows removes files in another order.
    CLASSES += [
        (vars(shutil), name, of_linux)
        for name, of_linux in (
            ("_use_fd_functions", True),
            ("_rmtree_impl", vars(shutil)["_rmtree_safe_fd"]),
        )
        if hasattr(shutil, name)
    ]
FUNCTIONS = Functions(SIMULATED, _in_imports(), CLASSES)
