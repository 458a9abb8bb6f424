"""Stores that do not log the first request of a run. The next put hides whether it took effect."""

from paxos_des import Node


class Store(Node):
    """Correct. A delete of a missing key changes nothing, so it is not logged."""

    cluster_sizes = (1,)

    def operations(random, client, number):
        return ("put", "x", number) if number % 3 == 1 else ("delete", "x")

    def model(state, operation):
        return ({"x": operation[2]} if operation[0] == "put" else {}), "ok"

    def on_request(self, request):
        log = self.storage.log("log")
        is_empty = not len(log) or log[-1].operation[0] == "delete"
        if request not in log and not self.skips(request, is_empty):
            log.append(request)
            self.learned(len(log) - 1, request)
        self.reply(request, "ok")

    def skips(self, request, is_empty):
        return is_empty and request.operation[0] == "delete"


class LosesFirst(Store):
    """Broken: it acknowledges its first put, and never logs it."""

    def operations(random, client, number):
        return "put", "x", number

    def skips(self, request, is_empty):
        return request.number == 0
