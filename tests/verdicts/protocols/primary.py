"""A primary that replies once a backup has its request."""

from paxos_des import Node


class Primary(Node):
    cluster_sizes = (3,)

    def on_start(self):
        self.log = self.storage.log("log")
        self.waiting = set()

    def on_request(self, request):
        if self.name != self.nodes[-1]:
            self.redirect(request, self.nodes[-1])
            return
        self.waiting.add(request)
        self.send(self.peers, ("copy", request))
        self.set_timer(request, 0.05)

    def on_timer(self, request):
        if request in self.waiting:
            self.waiting.remove(request)
            self.give_up(request)

    def give_up(self, request):
        self.refuse(request)

    def entry(self, request):
        return request

    def on_message(self, sender, message):
        kind, request = message
        if kind == "copy":
            self.send(sender, ("copied", request))
        elif request in self.waiting:
            self.waiting.remove(request)
            self.log.append(self.entry(request))
            self.learned(len(self.log) - 1, self.entry(request))
            self.reply(request, "ok")


class GivesUpWithOk(Primary):
    """Broken: it acknowledges a request that no backup has."""

    def give_up(self, request):
        self.reply(request, "ok")


class GivesUpWithModel(GivesUpWithOk):
    """Broken in the same way. Its workload has no read."""

    def operations(random, client, number):
        return ("put", client, number)

    def model(state, operation):
        return operation[2], "ok"


class Busy(Primary):
    """Broken: it declines with a reply. Its log holds only the value of a put."""

    def entry(self, request):
        return request.operation[2]

    def give_up(self, request):
        self.reply(request, "busy")


ACCOUNTS = {f"client-{number}": name for number, name in enumerate("abcdefghij")}


class Accounts(Primary):
    """Correct for up to ten clients."""

    def operations(random, client, number):
        return "deposit", ACCOUNTS[client], number
