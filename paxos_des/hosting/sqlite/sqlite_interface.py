"""The "VFS" through which the real SQLite gets files, the time and sleep from a node.

SQLite may call it at any time, as when a connection is freed. Outside its node, nothing changes.
"""

# ruff: noqa: ANN401 - values of C

import ctypes
import os
import posixpath
import threading
from collections.abc import Callable
from ctypes import CFUNCTYPE, POINTER, addressof, c_char_p, c_int, c_int64, c_void_p
from functools import cache
from importlib import import_module
from itertools import count
from typing import Any

from paxos_des.hosting.files.file_system import FileSystem
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.sqlite.sqlite_files import RESERVED, DatabaseFile, DatabaseFiles
from paxos_des.hosting.threads.threads import Threads
from paxos_des.support.shell_words import is_windows

VFS_NAME = "paxos_des"
OK, BUSY, IO_ERROR, NOT_FOUND, CANNOT_OPEN, SHORT_READ, FSYNC_ERROR = 0, 5, 10, 12, 14, 522, 1034
_HAS_MOVED, _COMMITTED, _CHECKPOINT_DONE = 20, 22, 37
_SECTOR_BYTES, _SAFE_OVERWRITE, _PATH_BYTES_MAX = 4096, 0x1000, 512
_UNIX_EPOCH_MS = 210_866_760_000_000
"""Since the start of the Julian days."""
_SET_SEED = 28
_SIXTH_SLEEP_US = 20_000
"""Of a wait for a lock. A garbage collection takes too long for shorter waits."""
_INT, _LONG, _ADDRESS = POINTER(c_int), POINTER(c_int64), POINTER(c_void_p)


class _Calls(threading.local):
    files: DatabaseFiles | None = None  # of the node that runs, or whose database a check reads
    error: BaseException | None = None  # it cannot pass through SQLite


CALLS = _Calls()
_NUMBERS = count(1)
_REGIONS: dict[int, object] = {}
"""By the number of a file. SQLite may use them until it closes the file, even after the run."""


class _Handle(ctypes.Structure):
    _fields_ = (("methods", c_void_p), ("number", c_int64))


def _files() -> DatabaseFiles:
    if CALLS.files is None:
        raise LookupError
    return CALLS.files


def _file(address: int) -> DatabaseFile:
    return _files().by_number[_Handle.from_address(address).number]


def _own_file(address: int) -> DatabaseFile:
    """Return a file that is about to change."""
    if not _files().system.is_running and _file(address).inode is not None:
        raise LookupError
    return _file(address)


def _put(pointer: Any, value: int) -> int:
    pointer[0] = value
    return OK


# The methods of a file.


def _close(address: int) -> int:
    _REGIONS.pop(number := _Handle.from_address(address).number, None)
    _files().by_number.pop(number).publish()
    return OK


def _read(address: int, buffer: int, size: int, start: int) -> int:
    data = bytes(_file(address).content[start : start + size])
    ctypes.memmove(buffer, data.ljust(size, b"\0"), size)
    return OK if len(data) == size else SHORT_READ


def _write(address: int, buffer: int, size: int, start: int) -> int:
    _own_file(address).change("write", start, ctypes.string_at(buffer, size))
    return OK


def _control(address: int, operation: int, result: Any) -> int:
    if operation == _HAS_MOVED:
        return _put(result, (inode := _file(address).inode) is not None and inode.is_removed)
    if operation in (_COMMITTED, _CHECKPOINT_DONE):
        _file(address).publish()
    return NOT_FOUND


def _unless_busy(*, has_lock: bool) -> int:
    """After an exception, SQLite must not try again."""
    return OK if has_lock else BUSY if CALLS.error is None else IO_ERROR


def _is_reserved(address: int, result: Any) -> int:
    file = _file(address)
    return _put(result, any(one.level >= RESERVED for one in (file, *file.others())))


def _map_region(address: int, index: int, size: int, _extends: int, result: Any) -> int:
    region = _file(address).region(index, size)
    _REGIONS[_Handle.from_address(address).number] = _file(address).regions
    return _put(result, addressof(region))


def _lock_slots(address: int, first: int, size: int, flags: int) -> int:
    return _unless_busy(has_lock=_file(address).lock_slots(range(first, first + size), flags))


_FILE_METHODS: dict[str, tuple[Any, ...]] = {
    "close": (_close,),
    "read": (_read, c_void_p, c_int, c_int64),
    "write": (_write, c_void_p, c_int, c_int64),
    "truncate": (lambda it, size: _own_file(it).change("truncate", size), c_int64),
    "sync": (lambda it, _: OK if _own_file(it).sync() else FSYNC_ERROR, c_int),
    "size": (lambda it, result: _put(result, len(_file(it).content)), _LONG),
    "lock": (lambda it, level: _unless_busy(has_lock=_file(it).lock(level)), c_int),
    "unlock": (lambda it, level: _file(it).unlock(level), c_int),
    "is_reserved": (_is_reserved, _INT),
    "control": (_control, c_int, _INT),
    "sector_size": (lambda _: _SECTOR_BYTES,),
    "characteristics": (lambda _: _SAFE_OVERWRITE,),
    "map_region": (_map_region, c_int, c_int, c_int, _ADDRESS),
    "lock_slots": (_lock_slots, c_int, c_int, c_int),
    "barrier": (lambda _: OK,),
    "leave_regions": (lambda it, _: _file(it).leave_regions(), c_int),
}
"""In the order of `sqlite3_io_methods`, each with the types of its arguments after the first."""


# The methods of the file system.


def _open(_: int, path: bytes | None, address: int, flags: int, result: Any) -> int:
    handle = _Handle.from_address(address)
    handle.methods = None
    try:
        file = _files().open(os.fsdecode(path) if path else None, flags)
    except OSError:
        return CANNOT_OPEN
    handle.methods, handle.number = addressof(_tables()[0]), next(_NUMBERS)
    _files().by_number[handle.number] = file
    return _put(result, flags) if result else OK


def _is_stored(path: bytes) -> bool:
    files = _files().system.owned[FileSystem]
    return not path.endswith(b"-journal") and files.access(path, os.F_OK)


def _delete(_: int, path: bytes, _syncs: int) -> int:
    if _files().system.is_running and _is_stored(path):
        _files().system.owned[FileSystem].remove(path)
    return OK


def _access(_: int, path: bytes, _flags: int, result: Any) -> int:
    has_data = _is_stored(path) and _files().system.owned[FileSystem].stat(path).st_size > 0
    return _put(result, has_data)


def _full_path(_: int, path: bytes, size: int, buffer: int) -> int:
    folder = _files().system.owned[FileSystem].getcwdb()
    full = posixpath.normpath(posixpath.join(folder, path)) + b"\0"
    if len(full) > size:
        return CANNOT_OPEN
    ctypes.memmove(buffer, full, len(full))
    return OK


def wait_for_lock(seconds: float) -> None:
    threads = running_system().owned[Threads]
    deadline_us = threads.deadline_us(seconds)
    while threads.wait("a wait for a lock of SQLite", deadline_us):
        pass


def _sleep(_: int, duration_us: int) -> int:
    if RUNNING.system is not None and CALLS.error is None:
        is_stuck = RUNNING.system.owned[Threads].current is None or duration_us == _SIXTH_SLEEP_US
        if not (is_stuck and _files().close_dropped()):
            wait_for_lock(duration_us / 1e6)
    return duration_us


def _now(_: int, result: Any) -> int:
    return _put(result, _UNIX_EPOCH_MS + _files().system.clock.read_wall_us() // 1000)


_SYSTEM_METHODS: dict[str, tuple[Any, ...]] = {
    "open": (_open, c_char_p, c_void_p, c_int, _INT),
    "delete": (_delete, c_char_p, c_int),
    "access": (_access, c_char_p, c_int, _INT),
    "full_path": (_full_path, c_char_p, c_int, c_void_p),
    **dict.fromkeys(("open_library", "library_error", "symbol", "close_library", "random"), ()),
    "sleep": (_sleep, c_int),
    "day": (),
    "last_error": (lambda *_: OK, c_int, c_void_p),
    "now": (_now, _LONG),
}
"""Likewise for `sqlite3_vfs`. SQLite never calls the empty ones: extensions are refused."""


def _callback(function: Callable[..., int | None], *types: Any) -> Any:
    calls, failed = CALLS, IO_ERROR  # global names are gone when Python exits

    def call(*arguments: Any) -> int:
        try:
            return function(*arguments) or 0
        except LookupError, OSError:  # its node does not run, or its folder is gone
            return failed
        except BaseException as error:  # noqa: BLE001 - it is raised when SQLite has returned
            calls.error = calls.error or error
            return failed

    return CFUNCTYPE(c_int, c_void_p, *types)(call)


def _table(head: list[tuple[Any, Any]], methods: dict[str, tuple[Any, ...]]) -> Any:
    """Return a struct of C that is never freed. `head` has the types and values of its start."""
    callbacks = [_callback(*one) if one else c_void_p() for one in methods.values()]
    members = [*head, *((type(one), one) for one in callbacks)]
    fields = [(f"member_{index}", kind) for index, (kind, _) in enumerate(members)]
    table = type("Table", (ctypes.Structure,), {"_fields_": fields})(*(one for _, one in members))
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(table))
    return table


@cache
def _tables() -> tuple[Any, Any]:
    sizes = [(c_int, 2), (c_int, ctypes.sizeof(_Handle)), (c_int, _PATH_BYTES_MAX)]
    head = [*sizes, (c_void_p, None), (c_char_p, VFS_NAME.encode()), (c_void_p, None)]
    return _table([(c_int, 2)], _FILE_METHODS), _table(head, _SYSTEM_METHODS)


@cache
def register_interface() -> Callable[[int], object] | None:
    """Return a function that seeds the random numbers of SQLite, where 0 ends that. Return None if
    this Python hides the functions of SQLite.
    """
    try:
        file = getattr(import_module("_sqlite3"), "__file__", None)
        # On Windows, a library does not show the functions of those that it has loaded.
        library = ctypes.CDLL("sqlite3.dll" if is_windows() else file)
        register, control = library.sqlite3_vfs_register, library.sqlite3_test_control
    except OSError, AttributeError:
        return None
    register(ctypes.byref(_tables()[1]), 0)
    # Made from its address, it does not count as a function of the C library.
    address: Any = ctypes.cast(control, c_void_p).value
    function = CFUNCTYPE(c_int, c_int)(address)
    return lambda seed: function(_SET_SEED, c_int(seed), c_void_p())
