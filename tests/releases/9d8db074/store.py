"""A primary that answers a request when a backup has stored it too."""

from dataclasses import dataclass

from paxos_des import Node, Request

PRIMARY = "node-0"


@dataclass(frozen=True)
class Copy:
    index: int
    request: Request


@dataclass(frozen=True)
class Stored:
    index: int


class Store(Node):
    """The primary, or a backup."""

    params = {"resend": 0.1}

    def on_start(self):
        self.requests = self.storage.log("requests")
        self.copies = self.storage.map("copies")
        self.waiting = []
        self.start_process(self.resend())

    def resend(self):
        while True:
            yield self.sleep(self.params["resend"], 2 * self.params["resend"])
            for index in self.waiting:
                self.send(self.peers, Copy(index, self.requests[index]))

    def on_request(self, request):
        if self.name != PRIMARY:
            self.redirect(request, PRIMARY)
            return
        if request not in self.requests:
            self.requests.append(request)
        index = self.requests.index(request)
        if index not in self.waiting:
            self.waiting.append(index)
            self.send(self.peers, Copy(index, request))

    def on_message(self, sender, message):
        match message:
            case Copy(index, request):
                self.copies[index] = request
                self.learned(index, message)
                self.send(sender, Stored(index))
            case Stored(index) if index in self.waiting:
                self.waiting.remove(index)
                self.reply(self.requests[index], index)


class IgnoresRepeats(Store):
    """The bug: if an answer is lost, the client never gets one."""

    def on_request(self, request):
        if request not in self.requests:
            super().on_request(request)
