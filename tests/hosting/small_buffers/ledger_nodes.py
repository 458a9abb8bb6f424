"""Nodes that number their requests with a ledger. No number may be given out twice."""

import asyncio
from importlib import import_module

from paxos_des import Program


class Torn(Program):
    packages = ("ledger",)

    async def main(self):
        self.ledger = getattr(import_module("ledger"), type(self).__name__)()
        self.lock = asyncio.Lock()

    async def on_request(self, request):
        async with self.lock:
            number = await self.ledger.append()
        self.learned(number - 1, request)
        self.reply(request, number)


class Unflushed(Torn):
    pass
