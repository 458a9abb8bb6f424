"""A library whose asyncio server keeps a count in a file, or in SQLite."""

import asyncio
import json
import os
import sqlite3
from contextlib import closing
from pathlib import Path


def count_in_file():
    count = int(Path("count").read_bytes() or 0) + 1 if os.path.exists("count") else 1
    with open("count.new", "wb", buffering=0) as file:
        file.write(b"%d" % count)
        os.fsync(file.fileno())
    os.replace("count.new", "count")
    return count


def count_in_sqlite():
    with closing(sqlite3.connect("count.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS issued (number INTEGER PRIMARY KEY)")
        return database.execute("INSERT INTO issued VALUES (NULL)").lastrowid


async def serve(port, count):
    async def answer(reader, writer):
        async for _ in reader:
            writer.write(json.dumps({"type": "Number", "number": count()}).encode() + b"\n")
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
