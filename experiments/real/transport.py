"""Carries messages between the processes of a run, as UDP datagrams on 127.0.0.1.

The sender's simulated network chooses each message's loss and delay, and applies partitions. The
datagram then leaves at once, and the receiver keeps it until it is due. That way, killing a sender
doesn't lose its messages in flight.
"""

import socket
import struct
from collections.abc import Iterable
from heapq import heappush
from select import select
from typing import NamedTuple

from experiments.real.codec import Codec
from paxos_des import InputError
from paxos_des.cluster.cluster import Cluster
from paxos_des.node.values.parcels import Parcel
from paxos_des.sim.environment import Call
from paxos_des.sim.events import SendEvent

PARENT = ""
"""The name of the parent process, which runs all clients. A server's process has its name."""
DATAGRAM_BYTES_MAX = 65_507
_BUFFER_BYTES = 2**22
"""Messages to a paused server wait in its socket. The kernel may grant less."""
_BATCH_MAX = 10_000
"""A flood of datagrams must not keep a process from its timers forever."""
_SO_MEMINFO = 55
_MEMINFO = struct.Struct("9I")
"""Linux's counters for a socket. The last one counts dropped datagrams."""


class Datagram(NamedTuple):
    due_us: int
    target: str
    envelope: SendEvent


class Transport:
    """The sockets of all processes. The parent keeps them open throughout the run, so a server
    keeps its port when it restarts, and no other program can send from that port.
    """

    def __init__(self, cluster: Cluster, codec: Codec) -> None:
        self._cluster, self._codec = cluster, codec
        self._owner = PARENT
        self._outgoing: list[Datagram] = []
        self._sockets: dict[str, socket.socket] = {}
        self._addresses: dict[str, tuple[str, int]] = {}

    def open(self) -> None:
        for name in (PARENT, *self._cluster.roster.names):
            own = self._sockets[name] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            own.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
            own.bind(("127.0.0.1", 0))
            self._addresses[name] = own.getsockname()
        self.attach(PARENT)

    def close(self) -> None:
        for own in self._sockets.values():
            own.close()

    def attach(self, owner: str) -> None:
        """Name this process, and divert its messages for other processes from the event queue."""
        self._owner = owner
        self._outgoing.clear()
        network = self._cluster.network
        self._cluster.env.schedule_call = self._schedule
        network.send = network._sender()  # the old function has cached `schedule_call`
        for machine in self._cluster.machines.values():
            machine.transmit = network.send

    def _process_of(self, node: str) -> str:
        return node if node in self._sockets else PARENT

    def _schedule(self, call: Call) -> None:
        due_us, _, function, envelope = call
        if isinstance(envelope, SendEvent):
            if self._process_of(envelope.node) != self._owner:
                return  # a fork has inherited a client's message, which a fault was holding
            target = function.__self__.name  # type: ignore[attr-defined] # of `Machine.receive`
            if self._process_of(target) != self._owner:
                self._outgoing.append(Datagram(due_us, target, envelope))
                return
        heappush(self._cluster.env._queue, call)

    def send(self, late_us: int = 0) -> None:
        """Send the diverted messages, each with this additional delay."""
        for due_us, target, envelope in self._outgoing:
            data = self._codec.encode(Datagram(due_us + late_us, target, envelope))
            if len(data) > DATAGRAM_BYTES_MAX:
                message = (
                    f"a real run cannot send {envelope.node}'s {type(envelope.message).__name__} "
                    f"message of {len(data):,} bytes: the limit of UDP is {DATAGRAM_BYTES_MAX:,}"
                )
                raise InputError(message)
            self._sockets[self._owner].sendto(data, self._addresses[self._process_of(target)])
        self._outgoing.clear()

    def wake(self, servers: Iterable[str]) -> None:
        """End the `receive` of some servers, with an empty datagram."""
        for name in servers:
            self._sockets[self._owner].sendto(b"", self._addresses[name])

    def receive(self, timeout_us: int | None) -> list[Datagram]:
        """Wait for a datagram, and return all that have arrived."""
        own = self._sockets[self._owner]
        select([own], [], [], None if timeout_us is None else max(timeout_us, 0) / 1e6)
        arrived: list[Datagram] = []
        for _ in range(_BATCH_MAX):
            try:
                data, address = own.recvfrom(DATAGRAM_BYTES_MAX, socket.MSG_DONTWAIT)
            except BlockingIOError:
                break
            if data and address in self._addresses.values():  # never unpickle a stranger's bytes
                arrived.append(self._codec.decode(data))
        for datagram in arrived:
            if isinstance(message := datagram.envelope.message, Parcel):
                self._cluster.roster.copied_types.add(type(message))  # the runtime then unwraps it
        return arrived

    def count_drops(self) -> int:
        """Return how many datagrams this process's socket has dropped because it was full."""
        own = self._sockets[self._owner]
        counters = own.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO.size)
        return int(_MEMINFO.unpack(counters)[-1])
