"""Nodes that share `localhost`."""

import asyncio
import errno
import socket

import pytest
from programs import outcome, scenario_of

from paxos_des import Program, simulate
from paxos_des.testing import UntestedWarning

HOST = "127.0.0.1"


def run_shared(function, **keys):
    """Return the run, and what a coroutine of a node's number has returned, by that number."""
    results = {}

    class Shared(Program):
        packages = ()
        shares_localhost = True

        async def main(self):
            number = self.nodes.index(self.name)
            results[number] = await function(number)
            await asyncio.Future()

    return simulate(scenario_of(Shared, **{"nodes": 3} | keys)), results


async def serve(name, port):
    def greet(_, writer):
        addresses = map(writer.get_extra_info, ("sockname", "peername"))
        writer.write(repr((name, *addresses)).encode())
        writer.close()

    return await asyncio.start_server(greet, "localhost", port)


async def ask(port):
    try:
        async with asyncio.timeout(0.4):
            reader, writer = await asyncio.open_connection("localhost", port)
            answer = (await reader.read()).decode()
    except OSError as error:
        return type(error).__name__
    name, there, here = answer[1], *map(writer.get_extra_info, ("peername", "sockname"))
    writer.close()
    assert answer[1:].partition(", ")[2] == f"{there}, {here})"
    assert (there, here[0]) == ((HOST, port), HOST)
    return int(name)


def test_a_port_leads_to_its_node_and_both_ends_see_localhost():
    async def main(number):
        await serve(number, 8000 + number)
        await asyncio.sleep(0.1)
        return [await ask(port) for port in range(8000, 8004)]

    run, results = run_shared(main)
    assert results == {number: [0, 1, 2, "ConnectionRefusedError"] for number in range(3)}
    assert run.no_contact is None


@pytest.mark.parametrize(
    ("fault", "meanwhile"),
    [
        ({"crash": "node-1"}, "ConnectionRefusedError"),
        ({"partition": [["node-0"], ["node-1", "node-2"]]}, "TimeoutError"),
    ],
)
def test_faults_come_between_nodes(fault, meanwhile):
    async def main(number):
        if number:
            return await serve(number, 8000 + number)
        return [await asyncio.sleep(1.1) or await ask(8001) for _ in range(3)]

    _, results = run_shared(main, faults=[{"at": "2s", "duration": "1s"} | fault])
    assert results[0] == [1, meanwhile, 1]


def test_a_port_moves_to_the_node_that_binds_it_next():
    async def main(number):
        if number == 2:
            return [await asyncio.sleep(0.7) or await ask(8000) for _ in range(2)]
        await asyncio.sleep(number * 1.1)
        async with await serve(number, 8000):
            return await asyncio.sleep(1)

    assert run_shared(main)[1][2] == [0, 1]


def test_datagrams_are_answered_and_free_ports_differ():
    async def main(number):
        loop = asyncio.get_running_loop()
        with socket.socket(type=socket.SOCK_DGRAM) as one:
            one.setblocking(False)  # noqa: FBT003 - as in `socket`
            if number:
                one.connect((HOST, 9000))  # nobody has bound it yet
                await asyncio.sleep(0.2)
                one.send(b"?")
                return await loop.sock_recvfrom(one, 9), one.getsockname()
            await asyncio.sleep(0.1)
            one.bind((HOST, 9000))
            peers = [(await loop.sock_recvfrom(one, 9))[1] for _ in range(2)]
            return {peer for peer in peers if one.sendto(b"!", peer)}

    _, results = run_shared(main)
    assert results[1][0] == results[2][0] == (b"!", (HOST, 9000))
    assert results[0] == {results[1][1], results[2][1]}
    assert len(results[0]) == 2


def test_a_port_in_use_is_an_error_that_names_the_setting_unless_it_is_caught():
    kept = []

    async def probe(_):
        kept.append(one := socket.socket())
        return outcome(one.bind, ("", 8000))

    with pytest.warns(UntestedWarning, match="Shared.shares_localhost has no effect: no node sent"):
        _, results = run_shared(probe, nodes=2)
    assert results == {0: None, 1: ("OSError", errno.EADDRINUSE)}
    run, _ = run_shared(lambda number: serve(number, 8000))
    assert "port 8000 at the same time as node-0 (with shares_localhost" in run.gap


def test_no_contact_does_not_advise_what_is_already_set():
    with pytest.warns(UntestedWarning):
        run, _ = run_shared(lambda _: ask(8000))
    assert run.no_contact.endswith("that no other node has bound, such as node-0 to port 8000")
