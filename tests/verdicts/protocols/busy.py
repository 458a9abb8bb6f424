"""The last node appends each value to a log on a majority. It says "busy" if five are waiting."""

from paxos_des import Node


def append(random, client, number):
    return ("append", f"{client}/{number}")


class Log(Node):
    nodes_needed = ("node-2", None)
    cluster_sizes = (3,)
    operations = append

    def on_start(self):
        self.log, self.done, self.waiting = self.storage.log("log"), 0, {}
        if self.name == "node-2":
            self.on_timer("resend")

    def on_timer(self, timer):
        if self.done < len(self.log):
            self.send(self.peers, ("copy", tuple(self.log[self.done :]), self.done))
        self.set_timer("resend", 0.1)

    def on_request(self, request):
        value = request.operation[1]
        if self.name != "node-2":
            self.redirect(request, "node-2")
        elif value in self.log[: self.done]:
            self.reply(request, "ok")
        elif value not in self.log and len(self.log) - self.done >= 5:
            self.decline(request)
        else:
            self.waiting[value] = request
            if value not in self.log:
                self.accept(request)

    def decline(self, request):
        self.reply(request, "busy")

    def accept(self, request):
        self.log.append(request.operation[1])
        self.on_timer("resend")

    def on_message(self, sender, message):
        if message[0] == "copy":
            self.storage.map("copies").update(enumerate(message[1], message[2]))
            self.send(sender, ("have", message[2] + len(message[1])))
            return
        while self.done < message[1]:
            value = self.log[self.done]
            self.learned(self.done, value)
            self.done += 1
            if value in self.waiting:
                self.reply(self.waiting.pop(value), "ok")


class Refuses(Log):
    """Correct."""

    def decline(self, request):
        self.refuse(request)


class Early(Refuses):
    """Broken: it replies before it has stored the value."""

    def accept(self, request):
        self.reply(request, "ok", waits=False)
        super().accept(request)
