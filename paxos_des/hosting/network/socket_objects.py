"""The class that stands for `socket.socket`."""

# ruff: noqa: ANN401, A002, FBT001 - the signatures are those of `socket`

import errno
import io
import re
import socket
import sys
import threading
from abc import ABC
from collections.abc import Callable
from functools import partial
from operator import index
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting.gaps import gap, gap_function, gap_unless_caught, os_error, stand_in
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.linux_names import SOCKET_CONSTANTS, text_newline
from paxos_des.hosting.network.host_names import ANY_HOST, LOOPBACK, PORT_MAX, Address
from paxos_des.hosting.network.sockets import (
    LINGER,
    REUSE_ADDRESS,
    REUSE_PORT,
    TCP,
    UDP,
    Endpoint,
    SocketTable,
)
from paxos_des.hosting.plain_numbers import plain_number
from paxos_des.hosting.threads.threads import Threads

_RealSocket = socket.socket
_real_create_server = socket.create_server
_PEEK, _DONTWAIT, _WAITALL, _NOSIGNAL, _MORE, _NONBLOCK, _CLOEXEC = (
    SOCKET_CONSTANTS[name]
    for name in (
        "MSG_PEEK", "MSG_DONTWAIT", "MSG_WAITALL", "MSG_NOSIGNAL", "MSG_MORE",
        "SOCK_NONBLOCK", "SOCK_CLOEXEC",
    )
)  # fmt: skip
_PROTOCOLS = {TCP: socket.IPPROTO_TCP, UDP: socket.IPPROTO_UDP}
_BUFFERS = (socket.SOL_SOCKET, socket.SO_SNDBUF), (socket.SOL_SOCKET, socket.SO_RCVBUF)
_RECEIVE_TIMEOUT = socket.SOL_SOCKET, socket.SO_RCVTIMEO
_BUFFER_BYTES = 212_992
_FLAGS = (
    REUSE_ADDRESS,
    REUSE_PORT,
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE),
    (socket.SOL_SOCKET, socket.SO_BROADCAST),
    (socket.IPPROTO_TCP, socket.TCP_NODELAY),
)
_DEFAULTS = dict.fromkeys(_FLAGS, 0) | dict.fromkeys(_BUFFERS, _BUFFER_BYTES) | {LINGER: bytes(8)}
_READING = ("read", "read1", "readinto", "readinto1", "readline", "peek", "close")
_MAKEFILE = vars(_RealSocket)["makefile"]


def no_ipv6() -> OSError:
    return gap_unless_caught(os_error(errno.EAFNOSUPPORT), "IPv6")


def create_server(address: Any, **options: Any) -> Any:
    """Stand for `socket.create_server`, whose error for a dual stack would not tell its cause."""
    if options.get("family") == socket.AF_INET6:
        raise no_ipv6()
    return _real_create_server(address, **options)


def _is_elsewhere(address: Any, table: SocketTable) -> bool:
    """Whether it is a numeric address outside of the cluster."""
    host = address[0] if isinstance(address, tuple) and address[1:] else None
    is_numeric = isinstance(host, str) and re.fullmatch(r"(?!0\.|127\.)\d+(\.\d+){3}", host)
    return bool(is_numeric) and host not in table.hosts.names


def _taking_turns(base: Any) -> Any:
    """Return a subclass in which threads wait for each other. The lock of the base class takes all
    simulated threads for one, and raises a `RuntimeError`.
    """

    def locked(real: Any) -> Any:
        def method(file: Any, *arguments: Any) -> Any:
            with file._turn:
                return real(file, *arguments)

        return method

    def start(file: Any, *arguments: Any) -> None:
        file._turn = threading.RLock()
        base.__init__(file, *arguments)

    methods = {name: locked(getattr(base, name)) for name in _READING}
    return type(base.__name__, (base,), {**methods, "__init__": start, "__module__": __name__})


SharedReader, _Pair = _taking_turns(io.BufferedReader), _taking_turns(io.BufferedRWPair)


def _make_file(one: Any, mode: str = "r", buffering: int | None = None, **options: Any) -> Any:
    """Stand for `socket.makefile`. One thread may close the file while another waits in it."""
    if "b" not in mode:
        options["encoding"] = options.get("encoding") or "utf-8"
        options["newline"] = text_newline(options.get("newline"), can_write="w" in mode)
    if buffering == 0 or ("w" in mode and "r" not in mode):  # no send waits
        return _MAKEFILE(one, mode, buffering, **options)
    raw = _MAKEFILE(one, f"{mode}b", 0)
    size = io.DEFAULT_BUFFER_SIZE if buffering is None or buffering < 0 else buffering
    buffer = _Pair(raw, raw, size) if "w" in mode else SharedReader(raw, size)
    if "b" in mode:
        return buffer
    text: Any = io.TextIOWrapper(buffer, **options)
    text.mode = mode
    return text


class _Descriptor:
    """It is closed when its socket is dropped, also if a subclass has a `__del__` of its own."""

    number = -1  # once it is closed

    def __init__(self, table: SocketTable, number: int, proto: int) -> None:
        self.table, self.endpoint = table, table.by_number[number]
        self.number, self.proto = number, proto
        self.timeout: float | None = None

    def use(self) -> Endpoint:
        if self.number not in self.table.by_number:
            raise os_error(errno.EBADF)
        return self.endpoint

    def address(self, given: Any) -> Address:
        if not isinstance(given, tuple) or len(given) != 2:  # noqa: PLR2004 - host and port
            message = f"AF_INET address must be a pair (host, port), not {given!r}"
            refuse(TypeError(message))
        if not 0 <= (port := index(given[1])) <= PORT_MAX:
            message = f"port must be 0-{PORT_MAX}."
            refuse(OverflowError(message))
        return self.table.hosts.gethostbyname(given[0]), port

    def target(self, given: Any) -> Address:
        host, port = self.address(given)
        return LOOPBACK if host == ANY_HOST else host, port

    def may_wait(self, flags: int) -> bool:
        is_blocking = self.timeout is None or self.endpoint.is_blocking
        return bool(self.timeout) or (is_blocking and not flags & _DONTWAIT)

    def wait(self, call: str, until: Callable[[], Any], then: Callable[[], Any]) -> Any:
        """Wait until a call can be completed, and return the result of `then`. As on Linux, the
        socket stays open meanwhile, even if another thread closes it.
        """
        endpoint, threads = self.endpoint, self.table.system.owned[Threads]
        endpoint.descriptors += 1
        try:
            if not threads.wait_until(f"a blocking {call}", self.timeout or None, until):
                message = "timed out"
                raise TimeoutError(message)
            if self.timeout:
                self.use()
            return then()
        finally:
            endpoint.descriptors -= 1
            if not endpoint.descriptors:
                endpoint.close()

    def fails_at_once(self, flags: int = 0) -> bool:
        """Whether a call that cannot be completed now raises `BlockingIOError`."""
        if self.may_wait(flags):
            return False
        self.table.system.owned[Threads].spin()
        return True

    def send(self, data: Any, flags: int, *address: Any) -> int:
        data, peers = bytes(memoryview(data)), [*map(self.target, address)] if address else ()
        if flags and int(flags) & ~(
            _DONTWAIT | _NOSIGNAL | (_MORE if self.endpoint.kind == TCP else 0)
        ):
            gap(f"send with the flags {flags}")
        endpoint = self.use()
        try:
            if peers and endpoint.kind == UDP:
                endpoint.send_to(data, peers[0])
            else:
                endpoint.send(data)
        except BlockingIOError:
            if self.fails_at_once(flags):
                raise
        else:
            return len(data)
        self.wait("send", lambda: endpoint.state != "connecting", lambda: endpoint.send(data))
        return len(data)

    def receive(self, size: int, flags: int) -> tuple[bytes, Address | None]:
        if index(size) < 0:
            message = "negative buffersize in recv"
            refuse(ValueError(message))
        if flags and int(flags) & ~(_PEEK | _DONTWAIT | _WAITALL):
            gap(f"recv with the flags {flags}")
        endpoint, is_peek, least = self.use(), bool(flags and flags & _PEEK), 1
        if flags and flags & _WAITALL and self.timeout is None and self.may_wait(flags):
            least = size
        if not 0 < len(endpoint.stream) < least:
            try:
                return endpoint.receive(size, is_peek=is_peek)
            except BlockingIOError:
                if self.fails_at_once(flags):
                    raise

        def has_data() -> bool:
            return bool(len(endpoint.stream) >= least or endpoint.waiting or endpoint.error)

        def take() -> tuple[bytes, Address | None]:
            is_shut_down = endpoint.kind == UDP and not has_data()
            return (b"", None) if is_shut_down else endpoint.receive(size, is_peek=is_peek)

        return self.wait("recv", lambda: has_data() or endpoint.has_read_end, take)  # type: ignore[no-any-return]

    def receive_into(self, buffer: Any, size: int, flags: int) -> tuple[int, Address | None]:
        with memoryview(buffer) as whole, whole.cast("B") as view:
            if view.readonly:
                message = "the buffer must be a read-write bytes-like object"
                refuse(TypeError(message))
            if size > len(view):
                message = "buffer too small for requested bytes"
                refuse(ValueError(message))
            data, peer = self.receive(size or len(view), flags) if view else (b"", None)
            view[: len(data)] = data
        return len(data), peer

    def close(self) -> None:
        number, self.number = self.number, -1
        self.table.close(number)

    __del__ = close


@stand_in
class Socket(_RealSocket, ABC):
    """A subclass of the real class, without a real descriptor. Its methods call no other ones, and
    its one attribute is private: a library may derive a class from it.
    """

    __slots__ = ("__it",)

    def __new__(cls, *arguments: Any, **options: Any) -> Any:
        return super().__new__(cls) if RUNNING.system else _RealSocket(*arguments, **options)

    @classmethod
    def __subclasshook__(cls, other: Any) -> Any:
        """Let real sockets be instances, for other threads."""
        return (cls is Socket and issubclass(other, _RealSocket)) or NotImplemented

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: Any = None
    ) -> None:
        table, flags = running_system().owned[SocketTable], 0 if type == -1 else int(type)
        kind = TCP if type == -1 else flags & ~(_NONBLOCK | _CLOEXEC)
        if family == socket.AF_INET6:
            raise no_ipv6()
        if family not in (-1, socket.AF_INET) or kind not in _PROTOCOLS:
            gap("a socket other than TCP or UDP over IPv4")
        if fileno is None:
            if proto not in (-1, 0, _PROTOCOLS[kind := socket.SocketKind(kind)]):
                gap("a socket other than TCP or UDP over IPv4")
            fileno, proto = table.open(Endpoint(table, kind)), max(proto, 0)
        elif fileno not in table.by_number:
            gap(f"the file descriptor {fileno}")
        elif proto == -1:
            proto = _PROTOCOLS[table.by_number[fileno].kind]
        self._io_refs, self._closed = 0, False  # for `makefile` and `close` of the real class
        self.__it = _Descriptor(table, fileno, proto)
        if (timeout := 0 if flags & _NONBLOCK else socket.getdefaulttimeout()) is not None:
            Socket.settimeout(self, timeout)

    family = socket.AF_INET
    type = property(lambda self: self.__it.endpoint.kind)
    proto = property(lambda self: self.__it.proto)
    timeout = property(lambda self: self.__it.timeout)

    makefile = _make_file

    def fileno(self) -> int:
        return self.__it.number

    def dup(self) -> Any:
        it = self.__it
        other = type(self)(socket.AF_INET, self.type, it.proto, fileno=it.table.open(it.use()))
        other.settimeout(it.timeout)
        return other

    def detach(self) -> int:
        number, self.__it.number, self._closed = self.__it.number, -1, True
        return number

    def _real_close(self) -> None:
        self.__it.close()

    def set_inheritable(self, flag: bool) -> None:
        self.__it.use()
        numbers = self.__it.table.inheritable
        (numbers.add if flag else numbers.discard)(self.__it.number)

    def get_inheritable(self) -> bool:
        self.__it.use()
        return self.__it.number in self.__it.table.inheritable

    def setblocking(self, flag: bool) -> None:
        Socket.settimeout(self, None if flag else 0)

    def getblocking(self) -> bool:
        return self.__it.timeout != 0

    def settimeout(self, value: float | None) -> None:
        if (value := plain_number(value)) is not None and not value >= 0:
            message = "Timeout value out of range"
            refuse(ValueError(message))
        self.__it.timeout = None if value is None else float(value)
        self.__it.use().is_blocking = value is None

    def gettimeout(self) -> float | None:
        return self.__it.timeout

    def setsockopt(self, level: int, option: int, value: Any, *size: int) -> None:
        endpoint, key = self.__it.use(), (level, option)
        if size:
            gap("setsockopt without a value")
        if key == _RECEIVE_TIMEOUT and running_system().owned[Threads].is_enabled:
            gap("SO_RCVTIMEO", ": use settimeout")
        if level == socket.IPPROTO_TCP and endpoint.kind == UDP:
            raise os_error(errno.ENOPROTOOPT)
        value = int(value) if isinstance(value, int) else bytes(memoryview(value))
        if key == LINGER and (isinstance(value, int) or len(value) < len(bytes(8))):
            raise os_error(errno.EINVAL)
        if key in _FLAGS or key in _BUFFERS:
            number = value if isinstance(value, int) else int.from_bytes(value[:4], sys.byteorder)
            value = int(bool(number)) if key in _FLAGS else 2 * number
        endpoint.options[key] = value

    def getsockopt(self, level: int, option: int, size: int = 0) -> Any:
        endpoint, key = self.__it.use(), (level, option)
        if level == socket.IPPROTO_TCP and endpoint.kind == UDP:
            raise os_error(errno.EOPNOTSUPP)
        value: Any
        if key == (socket.SOL_SOCKET, socket.SO_ERROR):
            value = endpoint.take_error()
        elif key == (socket.SOL_SOCKET, socket.SO_TYPE):
            value = int(endpoint.kind)
        elif key == (socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
            value = int(endpoint.state == "listening")
        elif (value := endpoint.options.get(key, _DEFAULTS.get(key))) is None:
            gap(f"the socket option {option} of level {level}")
        if isinstance(value, int):
            value = value.to_bytes(4, sys.byteorder, signed=True)
        return value[:size] if size else int.from_bytes(value[:4], sys.byteorder, signed=True)

    def getsockname(self) -> Address:
        return self.__it.use().local

    def getpeername(self) -> Address | None:
        if not (endpoint := self.__it.use()).is_connected:
            raise os_error(errno.ENOTCONN)
        return endpoint.peer and endpoint.table.shown(endpoint.kind, endpoint.peer)

    # Connections.

    def bind(self, address: Any) -> None:
        host, port = self.__it.address(address)
        self.__it.use().bind(host, port)

    def listen(self, backlog: int = 0) -> None:
        index(backlog)
        self.__it.use().listen()

    def accept(self) -> Any:
        it, endpoint = self.__it, self.__it.use()

        def is_ready() -> bool:
            return bool(endpoint.waiting) or endpoint.state != "listening"

        if is_ready() or it.fails_at_once():
            number, peer = endpoint.accept()
        else:
            number, peer = it.wait("accept", is_ready, endpoint.accept)
        return Socket(proto=self.__it.proto, fileno=number), peer

    def connect(self, address: Any) -> None:
        it = self.__it
        # A datagram socket sends nothing yet. Programs connect one to learn their own address.
        is_probe = it.endpoint.kind == UDP and _is_elsewhere(address, it.table)
        peer = (address[0], it.address(("", address[1]))[1]) if is_probe else it.target(address)
        try:
            it.use().connect(peer, may_wait=it.timeout != 0)
        except BlockingIOError:
            if it.fails_at_once():
                raise
        else:
            return
        finish = partial(it.endpoint.connect, peer, may_wait=True)
        it.wait("connect", lambda: it.endpoint.state != "connecting", finish)

    def connect_ex(self, address: Any) -> int:
        try:
            Socket.connect(self, address)
        except OSError as error:
            return error.errno or errno.EAGAIN  # a timeout has no number
        return 0

    def shutdown(self, how: int) -> None:
        self.__it.table.system.owned[Threads].has_news = True
        self.__it.use().shutdown(how)

    # Data.

    def send(self, data: Any, flags: int = 0) -> int:
        return self.__it.send(data, flags)

    def sendall(self, data: Any, flags: int = 0) -> None:
        self.__it.send(data, flags)

    def sendmsg(self, buffers: Any, *further: Any) -> int:
        return gap("sendmsg with options") if further else self.__it.send(b"".join(buffers), 0)

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        flags, address = (0, *flags_and_address)[-2:]
        return self.__it.send(data, flags, address)

    def recv(self, size: int, flags: int = 0) -> bytes:
        return self.__it.receive(size, flags)[0] if size != 0 else b""

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Address | None]:
        return self.__it.receive(size, flags)

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return self.__it.receive_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        return self.__it.receive_into(buffer, nbytes, flags)


for _name in dir(_RealSocket):
    if not (_name.startswith("_") or _name in (*vars(Socket), "close")):
        setattr(Socket, _name, gap_function(f"socket.{_name}"))


def _new_socket(kind: Any, *_: Any, **__: Any) -> Any:
    is_simulated = kind is _RealSocket and RUNNING.system is not None
    return socket.SocketType.__new__(Socket if is_simulated else kind)


SOCKET_METHODS: dict[type, dict[str, Any]] = {_RealSocket: {"__new__": staticmethod(_new_socket)}}
"""A shared module has the real class after `from socket import socket`."""
