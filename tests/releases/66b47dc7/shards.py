"""A primary that copies each request to the backups, in one log for each client."""

from dataclasses import dataclass

from paxos_des import Node, Request

PRIMARY = "node-0"


@dataclass(frozen=True)
class Copy:
    index: int
    request: Request
    wire_size = 2000


@dataclass(frozen=True)
class Stored:
    index: int
    request: Request


def nothing_waits(nodes):
    assert not any(node.waiting for node in nodes), "a request has no copy"


class Shards(Node):
    """The primary, or a backup."""

    params = {"waits": True, "index": "number"}
    eventually = [nothing_waits]
    must_reach = ["repeated"]

    def on_start(self):
        self.copies = self.storage.map("copies")
        self.waiting = []
        self.set_timer("resend", 0.1, 0.2)

    def on_timer(self, name):
        for copy in self.waiting:
            self.send(self.peers, copy)
        self.set_timer("resend", 0.1, 0.2)

    def on_request(self, request):
        if self.name != PRIMARY:
            self.redirect(request, PRIMARY, waits=self.params["waits"])
            return
        copy = Copy(request.number, request)
        if self.key(copy) in self.copies:
            self.reached("repeated")
            self.on_repeat(copy)
        else:
            self.copies[self.key(copy)] = request
            self.replicate(copy)

    def on_repeat(self, copy):
        self.replicate(copy)

    def replicate(self, copy):
        if copy not in self.waiting:
            self.waiting.append(copy)
        if not self.chance("wait for the timer", 0.1):
            self.send(self.peers, copy, waits=self.params["waits"])

    def on_message(self, sender, message):
        match message:
            case Copy(index, request):
                self.copies[self.key(message)] = request
                if self.params["index"] == "number":
                    self.learned(index, request, log=("client", request.client))
                else:
                    self.learned(self.key(message), request)
                self.send(sender, Stored(index, request))
            case Stored(index, request) if Copy(index, request) in self.waiting:
                self.waiting.remove(Copy(index, request))
                self.reply(request, round(self.wall_clock * 1000))

    def key(self, copy):
        return f"{copy.request.client}#{copy.index}"


class IgnoresRepeats(Shards):
    """The bug: if an answer is lost, the client never gets one."""

    def on_repeat(self, copy):
        pass
