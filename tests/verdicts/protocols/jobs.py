"""A job queue on a fixed primary, which logs each change on a majority before it replies."""

from dataclasses import dataclass

from paxos_des import Node


@dataclass(frozen=True)
class Copy:
    start: int
    entries: tuple


@dataclass(frozen=True)
class Have:
    length: int


def work(random, client, number):
    return ("push", f"{client}/{number}") if random.random() < 0.5 else ("pop",)


class Queue(Node):
    nodes_needed = ("node-0", None)
    operations = work

    def on_start(self):
        self.log = self.storage.log("log")
        self.have = dict.fromkeys(self.peers, 0)
        self.done, self.jobs, self.results = 0, [], {}
        if self.name == "node-0":
            self.on_timer("resend")

    def on_timer(self, timer):
        for peer, length in self.have.items():
            if length < len(self.log):
                self.send(peer, Copy(length, tuple(self.log[length : length + 20])))
        self.set_timer("resend", 0.1)

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
        elif request in self.results:
            self.reply(request, self.results[request])
        elif request not in self.log:
            if request.operation == ("pop",) and not self.jobs and self.done == len(self.log):
                self.results[request] = "empty"  # nothing changes, so nothing is logged
                self.reply(request, "empty")
            else:
                self.log.append(request)
                self.on_timer("resend")

    def on_message(self, sender, message):
        if isinstance(message, Copy):
            if message.start <= len(self.log):
                self.log.extend(message.entries[len(self.log) - message.start :])
            self.send(sender, Have(len(self.log)))
            return
        self.have[sender] = max(self.have[sender], message.length)
        agreed = sorted(self.have.values(), reverse=True)[len(self.nodes) // 2 - 1]
        while self.done < agreed:
            request = self.log[self.done]
            self.learned(self.done, request)
            self.done += 1
            if request.operation[0] == "push":
                self.jobs.append(request.operation[1])
                self.results[request] = "ok"
            else:
                self.results[request] = self.jobs.pop(0) if self.jobs else "empty"
            self.reply(request, self.results[request])


def fifo(state, operation):
    state = state or ()
    if operation[0] == "push":
        return (*state, operation[1]), "ok"
    return state[1:], state[0] if state else "empty"


class QueueModel(Queue):
    """Correct. A pop turns the model's first state, None, into an empty queue."""

    model = fifo
