"""Servers whose replies may or may not be service, which matters to a sweep."""

from paxos_des import Node


class Store(Node):
    """The last node logs a put once the first has a copy. Any node serves a get."""

    def operations(random, client, number):
        return random.choice([("put", "x", f"{client}/{number}"), ("get", "x")])

    def on_start(self):
        self.waiting, self.log = [], []

    def on_request(self, request):
        if request.operation[0] == "get":
            self.reply(request, self.log[-1].operation[-1] if self.log else "not found")
        elif self.name != self.nodes[-1]:
            self.redirect(request, self.nodes[-1])
        elif self.admits(request):
            self.waiting.append(request)
            self.send(self.nodes[0], request)

    def admits(self, request):
        return True

    def on_message(self, sender, request):
        if self.name != self.nodes[-1]:
            self.send(sender, request)
        elif request in self.waiting:
            self.waiting.remove(request)
            self.commit(request)
            self.reply(request, "ok")

    def commit(self, request):
        self.learned(len(self.log), request)
        self.log.append(request)


class Cache(Store):
    """It has no log."""

    def commit(self, request):
        self.log.append(request)


class Sheds(Store):
    """Declines a put with a reply, while another is waiting."""

    def admits(self, request):
        if self.waiting:
            self.decline(request)
        return not self.waiting

    def decline(self, request):
        self.reply(request, "error: unavailable")


class ShedsWithoutLog(Sheds, Cache):
    pass


class GivesUp(ShedsWithoutLog):
    def decline(self, request):
        self.reply(request)


class Refuses(Sheds):
    def decline(self, request):
        self.refuse(request)


class Throttles(Sheds):
    def admits(self, request):
        return self.random.random() < 0.5 or self.decline(request)


class Validates(Sheds):
    """Has an error of its own, for key y."""

    def operations(random, client, number):
        return "put", random.choice("xy"), f"{client}/{number}"

    def admits(self, request):
        return request.operation[1] == "x" or self.decline(request)


class Unnamed(Throttles):
    """Its operations have no names, and are not all tuples."""

    operations = [5, (1, 2), (1, 3)]
    cluster_sizes = (1,)

    def on_request(self, request):
        if self.admits(request):
            self.commit(request)
            self.reply(request, "done")


class Limits(Node):
    """Keeps no log, and serves two requests a second."""

    cluster_sizes = (1,)
    free_at = 0

    def on_request(self, request):
        if self.now < self.free_at:
            self.reply(request, 503)
        else:
            self.free_at = self.now + 0.5
            self.reply(request, "ok")


class Elects(Limits):
    def on_request(self, request):
        self.reply(request, "ok" if self.now > 1 else "no leader")


class Acknowledges(Limits):
    def on_request(self, request):
        self.reply(request)


class MakesNames(Limits):
    def on_request(self, request):
        self.reply(request, "".join(self.random.choices("abcdefgh", k=6)))
