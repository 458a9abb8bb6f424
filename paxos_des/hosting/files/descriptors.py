"""The functions of `os` and `fcntl` that take any descriptor: of a file, a pipe or a socket."""

# ruff: noqa: ANN401, FBT001, FBT002 - the signatures are Python's

import errno
import os
import stat
from collections.abc import Callable
from typing import Any

from paxos_des.hosting.files.file_system import FileSystem, file_status
from paxos_des.hosting.gaps import gap, os_error
from paxos_des.hosting.life import running_system
from paxos_des.hosting.linux_names import OPEN_FLAGS
from paxos_des.hosting.network.sockets import Endpoint, SocketTable
from paxos_des.hosting.threads.threads import Threads

_GET_INHERITING, _SET_INHERITING, _GET_FLAGS, _SET_FLAGS = 1, 2, 3, 4
_NOT_BLOCKING = OPEN_FLAGS["O_NONBLOCK"]
_ACCESS = os.O_WRONLY | os.O_RDWR
_ONLY_FOR_OPEN = os.O_CREAT | os.O_EXCL | os.O_TRUNC | OPEN_FLAGS["O_CLOEXEC"]


def _number(file: Any) -> Any:
    return file.fileno() if hasattr(file, "fileno") else file


def _files() -> FileSystem:
    return running_system().owned[FileSystem]


def _endpoint(file: Any) -> Endpoint | None:
    return running_system().owned[SocketTable].by_number.get(_number(file))


def _only_for_files(name: str, error: int) -> Callable[..., Any]:
    def function(fd: Any, *arguments: Any) -> Any:
        if _endpoint(fd):
            raise os_error(error)
        return getattr(_files(), name)(fd, *arguments)

    return function


lseek, truncate = _only_for_files("lseek", errno.ESPIPE), _only_for_files("truncate", errno.EINVAL)


def read(number: int, size: int) -> bytes:
    threads = running_system().owned[Threads]
    if (end := _endpoint(number)) is None:
        return _files().read(number, size)
    if end.access == os.O_WRONLY or size < 0:
        raise os_error(errno.EINVAL if size < 0 else errno.EBADF)
    if not end.is_blocking:
        threads.spin(0 if end.stream else 100)
    elif size:
        what = "a blocking read of a pipe"
        threads.wait_until(what, None, lambda: end.stream or end.waiting or end.has_read_end)
    return end.receive(size, is_peek=False)[0] if size else b""


def _read_into(number: int, buffer: Any) -> int:
    view = memoryview(buffer).cast("B")
    data = read(number, len(view))
    view[: len(data)] = data
    return len(data)


def write(number: int, data: Any) -> int:
    if (end := _endpoint(number)) is None:
        return _files().write(number, data)
    if end.access == os.O_RDONLY:
        raise os_error(errno.EBADF)
    end.send(data := bytes(memoryview(data)))
    return len(data)


def close(fd: int) -> None:
    sockets = running_system().owned[SocketTable]
    (sockets if fd in sockets.by_number else _files()).close(fd)


def _dup(fd: int) -> int:
    return end.table.open(end) if (end := _endpoint(fd)) else _files().dup(fd)


def _dup2(fd: int, fd2: int, inheritable: bool = True) -> int:
    files, sockets = _files(), running_system().owned[SocketTable].by_number
    if not (files.has_open(fd2) or fd2 in sockets):
        gap(f"os.dup2 to the descriptor {fd2}")
    if fd == fd2:
        if not inheritable:  # Python then calls `dup3`
            raise os_error(errno.EINVAL)
        return fd2
    new = _dup(fd)
    close(fd2)
    sockets.update({fd2: sockets.pop(new)}) if new in sockets else files.renumber(new, fd2)
    _set_inheritable(fd2, inheritable)
    return fd2


def _fstat(fd: int) -> os.stat_result:
    if (end := _endpoint(fd)) is None:
        return _files().stat(fd)
    mode = stat.S_IFSOCK | 0o777 if end.access == os.O_RDWR else stat.S_IFIFO | 0o600
    return file_status((mode, end.local[1], 0, 1, 0, 0), 0, (0, 0, 0))


def _flags(file: Any) -> int:
    if end := _endpoint(file):
        return end.access | (0 if end.is_blocking else _NOT_BLOCKING)
    return _files().descriptor(file).flags & ~_ONLY_FOR_OPEN


def _set_blocking(file: Any, is_blocking: bool) -> None:
    if end := _endpoint(file):
        end.is_blocking = bool(is_blocking)
    else:
        opened = _files().descriptor(file)
        opened.flags = opened.flags & ~_NOT_BLOCKING | (0 if is_blocking else _NOT_BLOCKING)


def _is_inheritable(file: Any) -> bool:
    _flags(file)  # it may be closed
    return _number(file) in running_system().owned[SocketTable].inheritable


def _set_inheritable(file: Any, is_inheritable: bool) -> None:
    if _is_inheritable(file) != bool(is_inheritable):
        running_system().owned[SocketTable].inheritable ^= {_number(file)}


def fcntl(file: Any, command: int, value: Any = 0) -> int:
    if command == _GET_FLAGS:
        return _flags(file)
    if command == _GET_INHERITING:
        return int(not _is_inheritable(file))
    if command == _SET_INHERITING:
        _set_inheritable(file, not value & 1)
    elif command == _SET_FLAGS and not (value ^ _flags(file)) & ~(_NOT_BLOCKING | _ACCESS):
        _set_blocking(file, not value & _NOT_BLOCKING)
    else:
        gap("fcntl.fcntl")
    return 0


DESCRIPTOR_FUNCTIONS = {
    "read": read,
    "readinto": _read_into,
    "write": write,
    "writev": lambda fd, buffers: write(fd, b"".join(buffers)),
    "close": close,
    "dup": _dup,
    "dup2": _dup2,
    "fstat": _fstat,
    "set_blocking": _set_blocking,
    "get_blocking": lambda fd: not _flags(fd) & _NOT_BLOCKING,
    "set_inheritable": _set_inheritable,
    "get_inheritable": _is_inheritable,
    **{name: _only_for_files(name, errno.ESPIPE) for name in ("lseek", "pread", "pwrite")},
    **{name: _only_for_files(name, errno.EINVAL) for name in ("fsync", "fdatasync", "ftruncate")},
}
"""Those of `os`, by name."""
