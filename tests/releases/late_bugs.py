"""Protocols that fail in many runs, but only after several crashes."""

import asyncio
import os
import time

from raft import Raft

from paxos_des import Program


def committed_entries_stay(nodes, committed):
    for node in nodes:
        committed[node.name] = max(committed.get(node.name, 0), node.commit_index)
        assert len(node.log) > committed[node.name]


class ShortLog(Raft):
    """The bug: a restart loses the end of a long log."""

    invariants = (*Raft.invariants, committed_entries_stay)

    def on_start(self):
        super().on_start()
        del self.log[8:]


class Unsynced(Program):
    """The bug: it answers before a number is durable, so a loss of power issues that again.

    It reads its clock twice, so `program_rules` changes its runs.
    """

    packages = ()

    async def main(self):
        if self.name == "node-0":
            await (await asyncio.start_server(self.answer, "0.0.0.0", 7000)).serve_forever()  # noqa: S104

    async def answer(self, _, writer):
        with open("issued", "ab", buffering=0) as file:  # noqa: ASYNC230, PTH123
            os.fsync(file.fileno())
            file.write(b".")
            writer.write(f"{file.tell()} {time.time_ns()} {time.time_ns()}\n".encode())
        writer.close()

    async def on_request(self, request):
        try:
            reader, writer = await asyncio.open_connection("node-0", 7000)
            line = await reader.readline()
        except OSError:
            return
        writer.close()
        if line.endswith(b"\n"):
            self.learned(int(line.split()[0]) - 1, f"{request.client}#{request.number}")
            self.reply(request)
