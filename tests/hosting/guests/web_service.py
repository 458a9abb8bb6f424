"""Nodes that talk through aiohttp. Run as a script, it prints the digests of some runs."""

# ruff: noqa: PLC0415 - an adapter imports its library inside the methods

import asyncio
import sys

from paxos_des import Program, Scenario, simulate

PORT, KEEP_ALIVE_S = 8080, 1


class Shared(Program):
    """Each node serves. For a request, it calls all others over HTTP and a WebSocket."""

    packages = ()

    async def main(self):
        import aiohttp
        from aiohttp import web

        async def port(request):
            await asyncio.sleep(float(request.query.get("wait", 0)))
            return web.json_response(request.transport.get_extra_info("peername")[1])

        async def echo(request):
            socket = web.WebSocketResponse(heartbeat=1)
            await socket.prepare(request)
            async for message in socket:
                if message.type is aiohttp.WSMsgType.TEXT:
                    await socket.send_str(message.data.upper())
            return socket

        self.session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(keepalive_timeout=KEEP_ALIVE_S),
            timeout=aiohttp.ClientTimeout(total=2),
        )
        app = web.Application()
        app.add_routes([web.get("/port", port), web.get("/echo", echo)])
        runner = web.AppRunner(app)
        await runner.setup()
        await web.TCPSite(runner, "0.0.0.0", PORT).start()  # noqa: S104

    async def port_at(self, peer, wait=0):
        async with self.session.get(f"http://{peer}:{PORT}/port?wait={wait}") as response:
            return await response.json()

    async def echo_at(self, peer):
        async with self.session.ws_connect(f"http://{peer}:{PORT}/echo", compress=15) as socket:
            await socket.send_str("hello")
            return (await socket.receive(timeout=2)).data == "HELLO"

    async def on_request(self, request):
        import aiohttp

        calls = [call(peer) for peer in self.peers for call in (*[self.port_at] * 3, self.echo_at)]
        results = await asyncio.gather(*calls, return_exceptions=True)
        for error in (one for one in results if isinstance(one, Exception)):
            if not isinstance(error, aiohttp.ClientError | TimeoutError | ConnectionError):
                raise error
        self.reply(request, [one if isinstance(one, int) else None for one in results])


class Listed(Shared):
    packages = ("aiohttp",)


def digests_of(name):
    crashes = [{"at": "60ms", "crash": "node-1", "duration": "50ms"}]
    keys = {"transport": "ordered", "requests": 6, "faults": crashes, "delay": "uniform 5ms 20ms"}
    scenario = Scenario(protocol=globals()[name], **keys)
    runs = [simulate(scenario, seed=seed, ignore="nothing-learned") for seed in (1, 2, 1)]
    return [f"{run.verdict}:{run.digest}" for run in runs]


if __name__ == "__main__":
    print(*digests_of(sys.argv[1]))  # noqa: T201
