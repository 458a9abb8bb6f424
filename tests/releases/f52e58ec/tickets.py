"""A library whose server hands out each number once."""

import asyncio
import json
import os


async def serve(port, *, syncs):
    async def answer(reader, writer):
        async for _ in reader:
            with open("issued", "ab", buffering=0) as file:
                file.write(b".")
                if syncs:
                    os.fsync(file.fileno())
                ticket = {"type": "Ticket", "number": file.tell()}
            writer.write(json.dumps(ticket).encode() + b"\n")
        writer.close()

    server = await asyncio.start_server(answer, "0.0.0.0", port)
    await server.serve_forever()


async def take(host, port):
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write(b'{"type": "Take"}\n')
        return json.loads(await reader.readuntil())["number"]
    finally:
        writer.close()
