"""Pipes and pairs of sockets within a node, and its standard input. All are local connections."""

# ruff: noqa: ANN401, A002 - the signatures are Python's

import errno
import io
import os
import socket
import sys
from typing import Any, NoReturn

from paxos_des.hosting.callers import callers, module_of
from paxos_des.hosting.gaps import gap, os_error, stand_in
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.linux_names import OPEN_FLAGS, SOCKET_CONSTANTS
from paxos_des.hosting.network.host_names import LOOPBACK
from paxos_des.hosting.network.socket_objects import Socket
from paxos_des.hosting.network.sockets import TCP, UDP, Endpoint, SocketTable
from paxos_des.hosting.threads.threads import Threads

_NOT_BLOCKING = OPEN_FLAGS["O_NONBLOCK"]
_OF_SYS = vars(sys)


class _End(Endpoint):
    """One of a pair. Unlike with TCP, the first write after the other has closed fails."""

    other: "_End | None" = None

    def send(self, data: bytes) -> None:
        if self.other is None and self.kind == TCP:
            raise os_error(errno.EPIPE)
        super().send(data)

    def close(self) -> None:
        super().close()
        if (other := self.other) is not None:
            other.other = self.other = None


def _pair(kind: socket.SocketKind) -> tuple[_End, _End]:
    table = running_system().owned[SocketTable]
    first, second = _End(table, kind), _End(table, kind)
    for one in (first, second):
        one.bind(LOOPBACK, 0)
    for one, other in ((first, second), (second, first)):
        one._attach(one.local[1], other.local)
        one.other = other
    return first, second


def socketpair(family: int | None = None, type: int = TCP, proto: int = 0) -> tuple[Any, ...]:
    if family not in (None, SOCKET_CONSTANTS["AF_UNIX"]) or type not in (TCP, UDP) or proto:
        gap("socket.socketpair with these arguments")
    return tuple(Socket(fileno=one.table.open(one)) for one in _pair(socket.SocketKind(type)))


def open_pipe(flags: int = 0) -> tuple[int, ...]:
    reader, writer = ends = _pair(TCP)
    reader.access, writer.access = os.O_RDONLY, os.O_WRONLY
    reader.is_blocking = writer.is_blocking = not flags & _NOT_BLOCKING
    return tuple(one.table.open(one) for one in ends)


@stand_in
class StandardInput:
    """Stands for `sys.stdin` in a node: it stays open, and nobody types. Debuggers and other real
    threads get the real one.
    """

    def __init__(self) -> None:
        self._outer: tuple[Any, Any] = None, None
        self._assigned: Any = None  # to `sys.stdin`, by the node
        self._silent = _Silent()

    def show(self) -> None:
        self._outer = sys.stdin, sys.__stdin__
        _OF_SYS["stdin"], _OF_SYS["__stdin__"] = self._assigned or self, self

    def hide(self) -> None:
        self._assigned = None if sys.stdin is self else sys.stdin
        _OF_SYS["stdin"], _OF_SYS["__stdin__"] = self._outer

    def __getattr__(self, name: str) -> Any:
        is_real = RUNNING.system is None or "bdb" in map(module_of, callers())
        return getattr(self._outer[0] if is_real else self._silent, name)

    def __iter__(self) -> "StandardInput":
        return self

    def __next__(self) -> Any:
        return self.__getattr__("__next__")()


class _Silent(io.TextIOBase):
    name, encoding, errors = "<stdin>", "utf-8", "strict"
    buffer = property(lambda self: self)
    _number: int | None = None

    def fileno(self) -> int:
        """Return a descriptor that `select` never finds ready."""
        if self._number is None:
            self._number = open_pipe()[0]
        return self._number

    def readable(self) -> bool:
        return True

    def reconfigure(self, **_: object) -> None:
        pass

    def read(self, size: int | None = -1, /) -> str:
        return "" if size == 0 else wait_for_good("standard input")

    readline = read1 = read  # type: ignore[assignment]


def wait_for_good(what: str) -> NoReturn:
    while True:
        running_system().owned[Threads].wait(what)
