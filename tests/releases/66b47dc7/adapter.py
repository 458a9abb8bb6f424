"""Runs the libraries `counter` and `ledger`."""

import json
import threading
from contextlib import nullcontext

from paxos_des import Program


class Counter(Program):
    packages = ["counter"]
    threads = True

    def guard(self):
        return threading.Lock()

    def main(self):
        import counter

        if self.name == "node-0":
            counter.Server(self.guard()).serve(7000)

    def on_request(self, request):
        import counter

        if line := counter.take("node-0", 7000):
            number = json.loads(line)["number"]
            self.learned(number, f"{request.client}#{request.number}")
            self.reply(request, number)


class Unlocked(Counter):
    """The bug: two threads can issue the same number."""

    def guard(self):
        return nullcontext()


class Ledger(Program):
    packages = ["ledger"]
    params = {"store": "file"}
    splits_sends = True
    shuffles_tasks = True

    async def main(self):
        import ledger

        if self.name == "node-0":
            await ledger.serve(7000, getattr(ledger, f"count_in_{self.params['store']}"))

    async def on_request(self, request):
        import ledger

        number = await ledger.take("node-0", 7000)
        self.learned(number - 1, f"{request.client}#{request.number}")
        self.reply(request, number)
