"""Nodes ask for tickets over HTTP, and get them in msgpack, after their length.

The bug: the office sleeps between reading its count and writing it.
"""

# ruff: noqa: ASYNC230, ASYNC240 - the files are simulated

import asyncio
import json
import os
from pathlib import Path

import msgspec

from paxos_des import Program


class Office(Program):
    packages = ()
    is_careful = False

    async def main(self):
        self._lock = asyncio.Lock()
        await asyncio.start_server(self.serve, self.name, 80)

    async def serve(self, reader, writer):
        await reader.readuntil(b"}")
        async with self._lock if self.is_careful else asyncio.Lock():
            log = Path("log")
            number = log.stat().st_size // 7 if log.exists() else 0
            await asyncio.sleep(0.002)
            with log.open("ab", buffering=0) as file:
                file.write(b"ticket\n")
                os.fsync(file.fileno())
        body = msgspec.msgpack.encode({"type": "Ticket", "number": number, "note": "</script><b>"})
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        writer.write(len(body).to_bytes(4) + body)
        writer.close()

    async def on_request(self, request):
        reader, writer = await asyncio.open_connection("node-0", 80)
        body = json.dumps({"who": request.client}).encode()
        writer.write(b"POST /take HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        await reader.readuntil(b"\r\n\r\n")
        ticket = msgspec.msgpack.decode((await reader.read())[4:])
        self.learned(ticket["number"], request.client)
        self.reply(request)
        writer.close()


class CarefulOffice(Office):
    is_careful = True
