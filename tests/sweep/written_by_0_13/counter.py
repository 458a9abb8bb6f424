"""Counters for the files in this folder, which version 0.13 wrote."""

from paxos_des import Node, Request


def count(state, _):
    total = (state or 0) + 1
    return total, total


class Counter(Node):
    """Requests wait until the node has started. A retry counts twice."""

    operations = (("increment",),)
    model = count
    start_s = 0.35
    overflows_at = 10**9

    def run(self):
        yield self.env.timeout(self.start_s)
        total = 0
        while True:
            _, request = yield self.receive(Request)
            total = (total + 1) % self.overflows_at
            self.learned(request.number, request.number)
            self.reply(request, total)


class Overflows(Counter):
    start_s = 0
    overflows_at = 3


class OverflowsLater(Node):
    """Ignores requests until it has started."""

    operations = (("increment",),)
    model = count
    total = 0

    def on_request(self, request):
        if self.now > 0.3:
            self.total = (self.total + 1) % 3
            self.learned(request.number, request.number)
            self.reply(request, self.total)
