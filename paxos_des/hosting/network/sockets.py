"""The kernel's part of TCP and UDP over IPv4, with the errors of Linux. Buffers have no limit.

All TCP connections between two nodes share their ordered link, and end when it is reset.

Unlike on Linux, buffers never fill, and a closed port is immediately reusable. Most socket options
are ignored, but a zero `SO_LINGER` timeout works. An attempt to connect to a node that is down is
not refused until the node restarts.
"""

import errno
import os
import socket
from collections import deque
from collections.abc import Callable, Iterator
from itertools import cycle
from typing import Any
from weakref import ref

from paxos_des.errors import ScenarioError
from paxos_des.hosting.gaps import abandon, gap, gap_unless_caught, os_error
from paxos_des.hosting.life import NodeLife, running_system
from paxos_des.hosting.linux_names import SOCKET_CONSTANTS
from paxos_des.hosting.network.host_names import ANY_HOST, LOOPBACK, PORT_MAX, Address, HostNames
from paxos_des.hosting.network.packets import Packet, PacketKind

DATAGRAM_BYTES_MAX = 65_507
_LARGE_BYTES, _FLOOD_BYTES = 1023, 2**26
TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
REUSE_ADDRESS = socket.SOL_SOCKET, socket.SO_REUSEADDR
REUSE_PORT = socket.SOL_SOCKET, SOCKET_CONSTANTS["SO_REUSEPORT"]
LINGER = socket.SOL_SOCKET, socket.SO_LINGER
_FREE_PORTS = range(49_152, PORT_MAX + 1)


class SocketTable:
    """The sockets of a node. `transmit` takes a packet for another node."""

    def __init__(
        self,
        system: NodeLife,
        nodes: tuple[str, ...],
        transmit: Callable[[str, Packet], None],
        numbers: Iterator[int],
    ) -> None:
        self.system, self._numbers, self._transmit = system, numbers, transmit
        self.hosts = HostNames(system.name, nodes)
        self.own = self.hosts.addresses[system.name]
        self._ports = cycle(_FREE_PORTS)
        self.by_number: dict[int, Endpoint] = {}
        self.bound: dict[tuple[int, int], Endpoint] = {}  # by type and port
        self.connections: dict[tuple[int, Address], Endpoint] = {}  # by port and peer
        self.inheritable: set[int] = set()  # descriptors, also of files
        self.contacts = system.hosted.contacts
        self.shares_localhost = False
        # By type and port of a shared localhost: the address and sockets of its last binder.
        self._binders: dict[tuple[int, int], tuple[str, ref[SocketTable]]] = {}

    def open(self, endpoint: "Endpoint") -> int:
        """Return a new descriptor for a socket."""
        self.by_number[number := next(self._numbers)] = endpoint
        endpoint.descriptors += 1
        return number

    def close(self, number: int) -> None:
        if endpoint := self.by_number.pop(number, None):
            endpoint.descriptors -= 1
            if not endpoint.descriptors:
                endpoint.close()

    def free_port(self, kind: int) -> int:
        for _, port in zip(_FREE_PORTS, self._ports, strict=False):
            if (kind, port) not in self.bound and not self._holder(kind, port):
                return port
        raise os_error(errno.EADDRINUSE)

    def is_local(self, host: str) -> bool:
        return host in (self.own, LOOPBACK)

    def send(self, host: str, packet: Packet) -> None:
        if not self.system.is_running:
            return  # the garbage collector sends nothing
        if host in (self.own, LOOPBACK):
            self.receive(host, packet)
        else:
            self._transmit(self.hosts.names[host], packet)

    def receive(self, host: str, packet: Packet) -> None:
        self.system.has_news = True
        if "reached" not in self.contacts and packet.kind in ("Connect", "Datagram"):
            self._note_contact(host, packet)
        peer = host, packet.source_port
        if packet.kind == "Datagram":
            self._receive_datagram(peer, packet)
        elif target := self.connections.get((packet.port, peer)):
            target.on_packet(packet)
        elif packet.kind == "Connect" and (target := self._listener(host, packet.port)):
            target.on_connect(peer)
        elif packet.kind not in ("Reset", "Close", "CloseAtKill"):
            self.send(host, Packet("Reset", packet.port, packet.source_port))

    def reset(self, host: str) -> None:
        """End all connections with a host."""
        for port, peer in list(self.connections):
            if peer[0] == host:
                self.receive(host, Packet("Reset", peer[1], port))

    def _note_contact(self, host: str, packet: Packet) -> None:
        port, is_tcp = packet.port, packet.kind == "Connect"
        here, locally = (
            self._listener(source, port) if is_tcp else self._bound_for(UDP, source, port)
            for source in (host, LOOPBACK)
        )
        outcome = "reached" if here else "hidden" if locally else "refused"
        if self.is_local(host):
            outcome = "unbound" if self.shares_localhost else "local"
        self.contacts.setdefault(outcome, (self.system.name, port))

    def local_host_for(self, host: str) -> str:
        return LOOPBACK if host == LOOPBACK else self.own

    def _receive_datagram(self, peer: Address, packet: Packet) -> None:
        target, shown = self._bound_for(UDP, peer[0], packet.port), self.shown(UDP, peer)
        if target and target.peer in (None, peer, shown):
            target.waiting.append((packet.data, shown))
        elif self.is_local(peer[0]):
            sender = self.bound[UDP, peer[1]]
            if sender.peer == (peer[0], packet.port):
                sender.error = errno.ECONNREFUSED

    def _bound_for(self, kind: int, host: str, port: int) -> "Endpoint | None":
        found = self.bound.get((kind, port))
        hosts = ANY_HOST, self.local_host_for(host), LOOPBACK if self.shares_localhost else ANY_HOST
        return found if found and found.local[0] in hosts else None

    def _listener(self, host: str, port: int) -> "Endpoint | None":
        found = self._bound_for(TCP, host, port)
        return found if found and found.state == "listening" else None

    # `Program.shares_localhost`. Packets still have the addresses of nodes, so they use the links.

    def share_localhost(self) -> None:
        """Each node gets other free ports, so that they do not depend on what the others do."""
        self.shares_localhost, self._binders = True, self.system.hosted.localhost_ports
        addresses = [*self.hosts.addresses.values()]
        self._ports = cycle(_FREE_PORTS[addresses.index(self.own) :: len(addresses)])

    def bind_shared(self, kind: int, port: int) -> None:
        if (other := self._holder(kind, port)) is not None:
            advice = "with shares_localhost, give each node its own"
            what = f"port {port} at the same time as {other.system.name} ({advice})"
            raise gap_unless_caught(os_error(errno.EADDRINUSE), what)
        self._binders[kind, port] = self.own, ref(self)

    def route(self, kind: int, target: Address) -> Address:
        """Return where a packet goes. The sender's own kernel refuses a port without a node."""
        table = self._live_binder(kind, target[1]) if target[0] == LOOPBACK else None
        if table is None or table.own == self.own:
            return target
        self.system.hosted.has_shared_localhost = True
        return table.own, target[1]

    def shown(self, kind: int, peer: Address) -> Address:
        """Return the address of a peer as the library sees it."""
        binder = self._binders.get((kind, peer[1]))
        return (LOOPBACK, peer[1]) if binder and binder[0] == peer[0] else peer

    def _holder(self, kind: int, port: int) -> "SocketTable | None":
        """Return the sockets of the node that has a port open."""
        table = self._live_binder(kind, port)
        return table if table is not None and (kind, port) in table.bound else None

    def _live_binder(self, kind: int, port: int) -> "SocketTable | None":
        table = found[1]() if (found := self._binders.get((kind, port))) else None
        is_live = table and table.system.machine.is_up and not table.system.has_ended
        return table if is_live else None


class Endpoint:
    """A socket, which several descriptors may share. A call that would wait raises
    `BlockingIOError`.
    """

    access = os.O_RDWR  # unless it is the end of a pipe
    _sent = 0, 0  # an event, and the bytes of its large sends

    def __init__(self, table: SocketTable, kind: socket.SocketKind) -> None:
        self.table, self.kind = table, kind
        self.descriptors = 0
        self.state = "new"  # or listening, connecting, connected, reset
        self.local: Address = ANY_HOST, 0
        self.peer: Address | None = None
        self.stream = bytearray()
        self.waiting: deque[Any] = deque()  # descriptors or datagrams, each with its peer
        self.error = 0  # it is reported once
        self.options: dict[tuple[int, int], Any] = {}
        self.is_blocking = True
        self.has_read_end = self.has_write_end = False
        self._has_peer_closed = False
        self._is_peer_killed = False
        self._is_in_queue = False  # of its listener
        self._is_connect_open = False  # `connect` has not told its result yet
        self._was_shut_down = False
        self._own_host = ANY_HOST  # as given to `bind`

    @property
    def closes_with_reset(self) -> bool:
        """Whether data is unread, nobody has accepted it, or it lingers for 0 seconds."""
        linger = self.options.get(LINGER, bytes(8))
        return bool(self.stream) or self._is_in_queue or (any(linger[:4]) and not any(linger[4:]))

    @property
    def is_connected(self) -> bool:
        return self.state == "connected" and not (self._has_peer_closed and self.has_write_end)

    def take_error(self) -> int:
        error, self.error = self.error, 0
        return error

    # Connections.

    def bind(self, host: str, port: int) -> None:
        table = self.table
        if host not in (ANY_HOST, LOOPBACK, table.own):
            raise os_error(errno.EADDRNOTAVAIL)
        if self.local[1]:
            raise os_error(errno.EINVAL)
        port = port or table.free_port(self.kind)
        if other := table.bound.get((self.kind, port)):
            if self._may_share_port(host, other):
                gap("two sockets on one port")
            raise os_error(errno.EADDRINUSE)
        if table.shares_localhost and host != table.own:
            table.bind_shared(self.kind, port)
        table.bound[self.kind, port] = self
        self.local, self._own_host = (host, port), host

    def _may_share_port(self, host: str, other: "Endpoint") -> bool:
        keys = (REUSE_PORT,) if other.state == "listening" else (REUSE_PORT, REUSE_ADDRESS)
        is_apart = {host, other.local[0]} == {LOOPBACK, self.table.own}
        return is_apart or any(self.options.get(key) and other.options.get(key) for key in keys)

    def listen(self) -> None:
        if self.kind == UDP or self.peer:
            raise os_error(errno.EOPNOTSUPP if self.kind == UDP else errno.EINVAL)
        if self._was_shut_down:
            gap("listen after shutdown")
        self._require_bound()
        self.state = "listening"

    def accept(self) -> tuple[int, Address]:
        if self.state != "listening":
            raise os_error(errno.EOPNOTSUPP if self.kind == UDP else errno.EINVAL)
        if not self.waiting:
            raise os_error(errno.EAGAIN)
        self.table.system.has_news = True
        number, peer = self.waiting.popleft()
        self.table.by_number[number]._is_in_queue = False
        return number, self.table.shown(TCP, peer)

    def connect(self, peer: Address, *, may_wait: bool) -> None:
        table = self.table
        if self.kind == UDP:
            self._require_bound()
            self._attach(self.local[1], peer)
            return
        if self.state == "connecting":
            raise os_error(errno.EALREADY)
        if self._was_shut_down and (self.state == "new" or self._is_connect_open):
            gap("connect after shutdown")
        if not self._is_connect_open:
            if self.state != "new":
                raise os_error(errno.EISCONN)
            peer = table.route(TCP, peer)
            if table.system.machine.connections is None and not table.is_local(peer[0]):
                message = f'transport: {table.system.name} uses TCP: set transport = "ordered"'
                abandon(ScenarioError(message))
            self._require_bound()
            self._attach(self.local[1], peer)
            self.state, self.error, self._is_connect_open = "connecting", 0, True
            self._put("Connect")
            if self.state == "connecting" or not may_wait:
                raise os_error(errno.EINPROGRESS)
        self._is_connect_open = False
        if not self.is_connected:
            error = self.take_error() or errno.ECONNABORTED
            self._disconnect()
            raise os_error(error)

    def shutdown(self, how: int) -> None:
        if how not in (socket.SHUT_RD, socket.SHUT_WR, socket.SHUT_RDWR):
            raise os_error(errno.EINVAL)
        self._was_shut_down = True
        if self.state == "listening":
            if how != socket.SHUT_WR:
                self._disconnect()
        elif self.state == "connecting":
            self._put("Close")
            self._disconnect()
            self.error = errno.ECONNRESET
        else:
            was_connected, had_write_end = self.is_connected, self.has_write_end
            self.has_read_end |= how != socket.SHUT_WR
            self.has_write_end |= how != socket.SHUT_RD
            if not was_connected:
                raise os_error(errno.ENOTCONN)
            self._is_connect_open = False
            if self.kind == TCP and self.has_write_end and not had_write_end:
                self._put("Close")

    def close(self) -> None:
        table, key = self.table, (self.kind, self.local[1])
        if table.bound.get(key) is self:
            del table.bound[key]
        if self._detach() and (self.closes_with_reset or not self.has_write_end):
            self._put("Reset" if self.closes_with_reset else "Close")
        self._refuse_waiting()

    def _refuse_waiting(self) -> None:
        while self.state == "listening" and self.waiting:
            self.table.close(self.waiting.popleft()[0])

    def _disconnect(self) -> None:
        """Become a socket that can connect again."""
        self._detach()
        self._refuse_waiting()
        self.stream.clear()
        self.state, self.peer, self.local = "new", None, (self._own_host, self.local[1])
        self.has_read_end = self.has_write_end = self._is_connect_open = False
        self._has_peer_closed = self._is_peer_killed = False

    # Data.

    def send(self, data: bytes) -> None:
        if self.kind == UDP:
            self.send_to(data, self.peer)
            return
        self._raise_error()
        if self.state == "connecting":
            raise os_error(errno.EAGAIN)
        if self.state != "connected" or self.has_write_end:
            raise os_error(errno.EPIPE)
        if len(data) > _LARGE_BYTES:
            self._refuse_flood(len(data))
        if data and self._is_peer_killed:
            self._on_reset()  # the answer of the peer's kernel
        elif data:
            self._put("Data", data)

    def _refuse_flood(self, size: int) -> None:
        """End a loop that sends until the buffer is full, before it fills the memory."""
        event = running_system().event
        before = self._sent[1] if self._sent[0] == event else 0
        if before > _FLOOD_BYTES:
            gap("a send buffer that fills")
        self._sent = event, before + size

    def send_to(self, data: bytes, peer: Address | None) -> None:
        self._require_bound()
        if len(data) > DATAGRAM_BYTES_MAX:
            raise os_error(errno.EMSGSIZE)
        if peer is None or not peer[1]:
            raise os_error(errno.EINVAL if peer else errno.EDESTADDRREQ)
        self._raise_error()
        if self.has_write_end:
            raise os_error(errno.EPIPE)
        self.table.hosts.gethostbyname(peer[0])  # `connect` accepts any address
        host, port = self.table.route(UDP, peer)
        self.table.send(host, Packet("Datagram", self.local[1], port, data))

    def receive(self, size: int, *, is_peek: bool) -> tuple[bytes, Address | None]:
        if self.stream:
            data, peer = bytes(self.stream[:size]), None
            del self.stream[: 0 if is_peek else size]
        elif self.kind == UDP:
            self._raise_error()
            if not self.waiting:
                raise os_error(errno.EAGAIN)
            data, peer = self.waiting[0] if is_peek else self.waiting.popleft()
        elif self._has_peer_closed:
            return b"", None
        else:
            self._raise_error()
            if self.has_read_end:
                return b"", None
            raise os_error(errno.EAGAIN if self.peer else errno.ENOTCONN)
        self.table.system.has_news |= not is_peek
        return data[:size], peer

    # What arrives.

    def on_connect(self, peer: Address) -> None:
        accepted = Endpoint(self.table, TCP)
        accepted.options, accepted._is_in_queue = dict(self.options), True
        accepted._attach(self.local[1], peer)
        self.waiting.append((self.table.open(accepted), peer))
        accepted._put("Connected")

    def on_packet(self, packet: Packet) -> None:
        if packet.kind == "Data":
            if self.has_read_end and self.has_write_end:
                self._on_reset()
                self._put("Reset")
            else:
                self.stream += packet.data
        elif packet.kind == "Close":
            self.has_read_end = self._has_peer_closed = True
        elif packet.kind == "CloseAtKill":
            self._detach()  # the reset of the link follows, and the port may be used again
            self.has_read_end = self._has_peer_closed = self._is_peer_killed = True
        elif packet.kind == "Reset":
            self._on_reset()
        else:
            self.state = "connected"

    def _on_reset(self) -> None:
        self._detach()
        if self.state == "connecting":
            self.error = errno.ECONNREFUSED
        elif self.is_connected:
            self.error = errno.EPIPE if self._has_peer_closed else errno.ECONNRESET
        self.state, self.has_read_end, self.has_write_end = "reset", True, True

    def _attach(self, port: int, peer: Address) -> None:
        host = self.table.local_host_for(self.table.shown(self.kind, peer)[0])
        self.local, self.peer = (host, port), peer
        self.state = "connected"
        if self.kind == TCP:
            self.table.connections[port, peer] = self

    def _detach(self) -> bool:
        """Take no more packets; return whether it did so until now."""
        connections = self.table.connections
        if self.peer and connections.get(key := (self.local[1], self.peer)) is self:
            del connections[key]
            return True
        return False

    def _put(self, kind: PacketKind, data: bytes = b"") -> None:
        assert self.peer is not None, kind
        if not self._is_peer_killed:
            self.table.send(self.peer[0], Packet(kind, self.local[1], self.peer[1], data))

    def _raise_error(self) -> None:
        if self.error:
            raise os_error(self.take_error())

    def _require_bound(self) -> None:
        if not self.local[1]:
            self.bind(ANY_HOST, 0)
