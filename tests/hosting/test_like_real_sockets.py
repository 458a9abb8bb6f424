"""The same programs give the same results and errors on simulated and real sockets."""

import asyncio
import select
import socket
import sys
from random import Random

import pytest
from programs import outcome, results_of

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the errors are those of Linux")
HERE = "127.0.0.1"


def new_socket(kind=socket.SOCK_STREAM):
    made = socket.socket(type=kind)
    made.setblocking(False)
    made.bind((HERE, 0))
    return made


def events(one):
    poll = select.poll()
    poll.register(one)
    return [mask for _, mask in poll.poll(0)], list(map(len, select.select([one], [one], [], 0)))


async def random_tcp_calls(_=None):
    found = []
    calls = [
        *[lambda one: one.send(b"abc")] * 2,
        lambda one: one.recv(2),
        lambda one: one.recv(99),
        lambda one: one.recv(99, socket.MSG_PEEK),
        lambda one: one.shutdown(socket.SHUT_WR),
        lambda one: one.close(),
        lambda one: one.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR),
        events,
    ]
    for random in map(Random, range(80)):
        with new_socket() as server, new_socket() as client:
            for one in (server, client):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server.listen()
            client.connect_ex(server.getsockname())
            await asyncio.sleep(0.001)
            with server.accept()[0] as accepted:
                accepted.setblocking(False)
                found.append([])
                for _ in range(12):
                    call, side = random.randrange(len(calls)), random.randrange(2)
                    found[-1].append((side, call, outcome(calls[call], (client, accepted)[side])))
                    await asyncio.sleep(0.001)
    return found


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
@pytest.mark.parametrize("program", [random_tcp_calls, refused, datagrams, streams, dropped])
@pytest.mark.lengthy
def test_sockets(program):
    assert results_of(program)[0] == asyncio.run(program())
