"""The counter of `early-crash.json`."""

from paxos_des import Node


def count(state, _):
    total = (state or 0) + 1
    return total, total


class ForgetsEarly(Node):
    """Ignores requests until it has started, and loses its total if it restarts soon after."""

    operations = (("increment",),)
    model = count
    forgets_until_s = 0.7

    def on_restart(self):
        if self.now < self.forgets_until_s:
            self.storage["total"] = 0

    def on_request(self, request):
        if self.now > 0.3:
            seen = self.storage.map("seen")
            if request.number not in seen:
                seen[request.number] = self.storage["total"] = self.storage.get("total", 0) + 1
            self.learned(request.number, request.number)
            self.reply(request, seen[request.number])
