"""Runs the library `tickets`."""

from paxos_des import Program


class Tickets(Program):
    packages = ["tickets"]
    syncs = True

    async def main(self):
        import tickets

        if self.name == "node-0":
            await tickets.serve(7000, syncs=self.syncs)

    async def on_request(self, request):
        import tickets

        number = await tickets.take("node-0", 7000)
        self.learned(number - 1, f"{request.client}#{request.number}")
        self.reply(request, number)


class Unsynced(Tickets):
    """The bug: after a loss of power, a number is issued twice."""

    syncs = False
