"""The same programs give the same results and errors on simulated and real sockets."""

import asyncio
import errno
import pickle
import select
import socket
import struct
import sys
import time
from contextlib import suppress
from random import Random

import pytest
from programs import outcome, results_of

from paxos_des.errors import NotSimulatedError

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the errors are those of Linux")
HERE = "127.0.0.1"
REAL_CLASS = socket.socket


def new_socket(kind=socket.SOCK_STREAM):
    made = socket.socket(type=kind)
    made.setblocking(False)
    made.bind((HERE, 0))
    return made


def events(one):
    poll = select.poll()
    poll.register(one, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    return [mask for _, mask in poll.poll(0)], list(map(len, select.select([one], [one], [], 0)))


LINGER_0 = socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
OPTIONS = socket.SO_ERROR, socket.SO_ERROR, socket.SO_ACCEPTCONN, socket.SO_TYPE, socket.SO_LINGER


class Calls:
    """Drawn calls on some sockets. They send only to sockets of their own that are still bound."""

    def __init__(self, seed, kind):
        self.random, self.kind = Random(seed), kind  # noqa: S311
        self.made = []
        first, second, silent = (self.new() for _ in range(3))
        self.targets = {one: one.getsockname() for one in (first, silent)}
        if kind == socket.SOCK_STREAM:
            first.listen()
            second.connect_ex(self.targets[first])
            select.select([first], [], [], 5)
            self.sockets = [first, self.new(), second, self.keep(first.accept()[0])]
        else:
            silent.connect(silent.getsockname())  # so it refuses all others
            self.targets[second] = second.getsockname()
            self.sockets = [self.keep(first.dup()), self.keep(second.dup())]

    def new(self):
        return self.keep(new_socket(self.kind))

    def keep(self, one):
        self.made.append(one)
        one.setblocking(False)
        if self.kind == socket.SOCK_STREAM:
            one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return one

    def target(self):
        return self.random.choice(list(self.targets.values()))

    def give_up(self, one):
        if self.kind == socket.SOCK_STREAM and one.getsockopt(socket.SOL_SOCKET, OPTIONS[2]):
            self.targets.pop(self.made[0], None)  # its port may become free
        return one

    def call(self, one):
        random, add = self.random, lambda new: self.sockets.append(self.keep(new))
        data, size = random.choice([b"", b"a", b"bcd", b"bcd"]), random.choice([0, 2, 99, 99])
        calls = {
            "send": lambda: one.send(data),
            "sendall": lambda: one.sendall(data),
            "sendto": lambda: one.sendto(data, self.target()),
            "recv": lambda: one.recv(size),
            "recvfrom": lambda: one.recvfrom(size or 1)[0],
            "peek": lambda: one.recv(size, socket.MSG_PEEK),
            "recv_into": lambda: (one.recv_into(buffer := bytearray(3), size), bytes(buffer)),
            "shutdown": lambda: self.give_up(one).shutdown(size % 3 + len(data) % 2),
            "close": lambda: self.give_up(one).close(),
            "connect": lambda: one.connect(self.target()),
            "accept": lambda: add(one.accept()[0]),
            "dup": lambda: add(one.dup()),
            "detach": lambda: add(socket.socket(fileno=one.dup().detach())),
            "linger": lambda: one.setsockopt(*LINGER_0),
            "option": lambda: one.getsockopt(socket.SOL_SOCKET, random.choice(OPTIONS)),
            "peer": lambda: one.getpeername()[0],
            "events": lambda: events(one),
        }
        name = random.choice([*calls, "send", "send", "events", "events", "connect"])
        return self.sockets.index(one), name, data, size, outcome(calls[name])

    def run(self, pause=0):
        found = []
        for _ in range(40):
            found.append(self.call(self.random.choice(self.sockets)))
            if pause:
                time.sleep(pause)
        for one in self.made:
            one.close()
        return found


def simulated_calls(seeds, kind):
    """Return the results by seed, without those of seeds that end a run as unknown."""
    found, left = {}, list(seeds)

    def run(_):
        while left:
            seed = left.pop()
            found[seed] = Calls(seed, kind).run()

    while left:
        with suppress(NotSimulatedError):
            results_of(run, transport="datagram")
    return found


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM], ids=["TCP", "UDP"])
def test_drawn_calls_give_the_same_results(kind):
    simulated = simulated_calls(range(150), kind)
    assert len(simulated) > 100
    for seed in simulated:
        # Loopback delivers within the call, unless the kernel is busy.
        if simulated[seed] != Calls(seed, kind).run():
            assert simulated[seed] == Calls(seed, kind).run(pause=0.01), seed


async def refused(_=None):
    with new_socket() as silent, new_socket() as client, socket.socket() as third:
        found = [events(client), outcome(client.recv, 1), outcome(client.send, b"a")]
        found += [outcome(silent.accept), outcome(third.bind, silent.getsockname())]
        found.append(client.connect_ex(silent.getsockname()))
        await asyncio.sleep(0.01)
        return [*found, events(client), outcome(client.recv, 1), outcome(client.getpeername)]


async def datagrams(_=None):
    with new_socket(socket.SOCK_DGRAM) as one, new_socket(socket.SOCK_DGRAM) as other:
        sent = b"abc", b"", bytes(70_000), "text", b"d"
        found = [outcome(one.sendto, data, other.getsockname()) for data in sent]
        await asyncio.sleep(0.01)
        found += [events(other), other.recvfrom(2) == (b"ab", one.getsockname())]
        return [*found, outcome(one.send, b""), *(outcome(other.recv, 9) for _ in range(3))]


async def dropped(_=None):
    address = new_socket().getsockname()
    with socket.create_server(address) as server, new_socket() as client:
        client.connect_ex(address)
        await asyncio.sleep(0.01)
        server.accept()
        await asyncio.sleep(0.01)
        return outcome(client.recv, 1)


async def streams(_=None):
    async def serve(reader, writer):
        async for line in reader:
            writer.writelines([b">", line.upper()])
            await writer.drain()
        writer.close()

    async with await asyncio.start_server(serve, HERE, 0) as server:
        reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.write(b"a\nb")
        found = [await reader.readline()]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(reader.readline(), 0.01)
        writer.write_eof()
        with pytest.raises(asyncio.IncompleteReadError) as end:
            await reader.readexactly(9)
        writer.close()
        await writer.wait_closed()
    with new_socket() as silent, pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(*silent.getsockname())
    return [*found, end.value.partial]


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("program", [refused, datagrams, streams, dropped])
def test_sockets(program):
    assert results_of(program)[0] == asyncio.run(program())


def lookups(_=None):
    flags = socket.NI_NUMERICHOST | socket.NI_NUMERICSERV
    return [
        socket.gethostbyname_ex(HERE),
        socket.gethostbyaddr(HERE)[2],
        socket.getnameinfo((HERE, 80), flags),
        socket.getaddrinfo(HERE, "80", proto=socket.IPPROTO_UDP, flags=socket.AI_CANONNAME),
        outcome(socket.getnameinfo, ("localhost", 80), flags),
        outcome(socket.getaddrinfo, "localhost", 80, 0, 0, 0, socket.AI_NUMERICHOST),
        outcome(socket.getaddrinfo, None, None),
        outcome(socket.gethostbyname, None),
    ]


def classes(_=None):
    class Counting(socket.socket):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            self._state = self._table = self._error = self.sends = 0

        def send(self, data):
            self.sends += 1
            return super().send(data)

        def __del__(self):
            pass

    with socket.create_server((HERE, 0)) as server, Counting() as client:
        client.connect(server.getsockname())
        client.sendall(b"a\n")
        client.send(b"b\n")
        with server.accept()[0] as one, one.makefile("rb") as file, client.dup() as twin:
            one.close()
            found = [file.readline(), file.readline(), client.sends, type(twin).__name__]
            found += [isinstance(one, kind) for kind in (socket.socket, REAL_CLASS, Counting)]
            return [
                *found,
                one.family,
                one.type,
                one.proto,
                one.timeout,
                outcome(pickle.dumps, one),
            ]


def arguments(_=None):
    with socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as one:
        found = [one.type, one.gettimeout(), outcome(one.settimeout, -1), outcome(one.recv, -1)]
        found += [outcome(one.bind, address) for address in ([HERE, 0], (HERE,), (HERE, "0"))]
        one.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 5)
        one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        options = socket.SO_KEEPALIVE, socket.SO_RCVBUF, socket.SO_REUSEADDR
        return found + [one.getsockopt(socket.SOL_SOCKET, option, 4) for option in options]


@pytest.mark.parametrize("program", [lookups, classes, arguments])
def test_the_module_socket(program):
    assert results_of(program, transport="datagram") == [program()]


def test_nodes_have_names_and_addresses():
    async def look_up(_):
        found = socket.gethostbyname_ex("node-1"), socket.gethostbyaddr("10.0.0.2")
        named = await asyncio.get_running_loop().getnameinfo(("10.0.0.2", 7000))
        return *found, named, socket.getfqdn("10.0.0.2")

    entry = "node-1", [], ["10.0.0.2"]
    assert results_of(look_up, nodes=2)[0] == (entry, entry, ("node-1", "7000"), "node-1")


def test_a_library_can_probe_for_ipv6():
    def probe(_):
        return outcome(socket.socket, socket.AF_INET6), socket.has_dualstack_ipv6()

    assert results_of(probe) == [(("OSError", errno.EAFNOSUPPORT), False)]


def needs_ipv6(_=None):
    socket.socket(socket.AF_INET6)


def wraps_the_error(_):
    try:
        needs_ipv6()
    except OSError as error:
        raise RuntimeError from error


async def serves_ipv6(_):
    await asyncio.start_server(print, "::1", 0)


def needs_ipv6_later(node):
    node.tolerated = (OSError,)
    asyncio.get_running_loop().call_soon(needs_ipv6)


@pytest.mark.parametrize(
    ("program", "what"),
    [
        (needs_ipv6, "IPv6"),
        (wraps_the_error, "IPv6"),
        (needs_ipv6_later, "IPv6"),
        (serves_ipv6, "IPv6"),
        (
            lambda _: socket.create_server(("", 0), family=socket.AF_INET6, dualstack_ipv6=True),
            "IPv6",
        ),
        (lambda _: socket.socketpair(socket.AF_INET), "socket.socketpair with these arguments"),
        (lambda _: socket.socket().recvmsg(1), "socket.recvmsg"),
        (lambda _: socket.socket(fileno=0), "the file descriptor 0"),
    ],
)
def test_what_sockets_lack_is_unknown_with_its_line(program, what):
    with pytest.raises(NotSimulatedError, match=f"uses {what}, .*test_like_real_sockets.py, line"):
        results_of(program)
