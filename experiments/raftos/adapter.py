"""A replicated log on raftos, a Raft library for asyncio that sends datagrams."""

import asyncio
import logging
from types import SimpleNamespace

from paxos_des import Program

logging.getLogger("raftos").setLevel(logging.ERROR)

# raftos uses two things that Python has removed since.
REMOVED = {"Queue": lambda **_: asyncio.Queue(), "futures": asyncio}
OLD_ASYNCIO = SimpleNamespace(**vars(asyncio) | REMOVED)


class Log(Program):
    packages = ["raftos"]
    tolerated = [KeyError, IndexError]  # other bugs of raftos; asyncio logs them and goes on

    async def main(self):
        import raftos

        raftos.server.asyncio = raftos.state.asyncio = OLD_ASYNCIO
        formats = {
            "serializer": raftos.serializers.JSONSerializer,
            "cryptor": raftos.cryptors.DummyCryptor,
        }
        raftos.configure({"log_path": "data", "heartbeat_interval": 0.05, **formats})
        addresses = {node: f"{self.address_of(node)}:1" for node in self.nodes}
        await raftos.register(addresses[self.name], cluster=addresses.values())
        state = raftos.server.Node.nodes[0].state
        apply = state.state_machine.apply

        def report_and_apply(command):
            self.learned(state.log.last_applied, command["request"])
            apply(command)

        state.state_machine.apply = report_and_apply

    async def on_request(self, request):
        import raftos

        try:
            await raftos.Replicated("request").set(f"{request.client}#{request.number}")
        except raftos.exceptions.NotALeaderException:
            return
        self.reply(request)
