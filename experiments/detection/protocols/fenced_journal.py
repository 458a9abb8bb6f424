"""A journal with one writer at a time, after HDFS's quorum journal, as SimPy processes.

There are no heartbeats. A writer redirects a request to the owner of the journal once. If the
request comes back, it opens a new epoch, which fences the owner off, and recovers the tail.
"""

from collections import namedtuple

import simpy

from paxos_des import Node

Record = namedtuple("Record", "epoch request")
Fence = namedtuple("Fence", "epoch start")
Fenced = namedtuple("Fenced", "epoch start records")
Write = namedtuple("Write", "epoch start requests")
Written = namedtuple("Written", "epoch start")
Refused = namedtuple("Refused", "epoch owner")

RESEND_INTERVAL = 0.1
ATTEMPTS = 3
BACKOFF = (0.02, 0.2)


def swaps(_random, client, number):
    return ("swap", f"{client}/{number}")


def register(state, operation):
    return operation[1], state


class Journal(Node):
    def on_start(self):
        self.records = self.storage.map("records")
        self.env.process(self.serve())

    def serve(self):
        while True:
            sender, message = yield self.receive(Fence, Write)
            epoch, owner = self.storage.get("epoch", (0, None))
            is_taken = isinstance(message, Fence) and message.epoch == epoch and sender != owner
            if message.epoch < epoch or is_taken:
                self.send(sender, Refused(epoch, owner))
                continue
            if message.epoch > epoch:
                self.storage["epoch"] = message.epoch, sender
            if isinstance(message, Fence):
                tail = {i: record for i, record in self.records.items() if i >= message.start}
                self.send(sender, Fenced(message.epoch, message.start, tail))
            else:
                for index, request in enumerate(message.requests, message.start):
                    self.store(index, Record(message.epoch, request))
                self.send(sender, Written(message.epoch, message.start))

    def store(self, index, record):
        old = self.records.get(index)
        if old != record:  # a retransmission needs no write
            self.records[index] = record


class Writer(Node):
    nodes_needed = 1
    operations = swaps
    model = register

    def on_start(self):
        self.journals = [name for name in self.nodes if name.startswith("journal")]
        self.majority = len(self.journals) // 2 + 1
        self.epoch, self.owner = self.storage.get("epoch", 0), None
        self.length, self.value, self.results = 0, None, {}
        self.requests, self.redirected = simpy.Store(self.env), set()
        self.env.process(self.serve())

    def on_request(self, request):
        if request not in self.requests.items:
            self.requests.put(request)

    def serve(self):
        while True:
            request = yield self.requests.get()
            if request in self.results:
                self.reply(request, self.results[request])
            elif self.owner in self.peers and request not in self.redirected:
                self.redirected.add(request)
                self.redirect(request, self.owner)
            elif (yield from self.commit(request)):
                self.reply(request, self.results[request])
            else:
                self.believes(self.owner)
                yield self.sleep(*BACKOFF)

    def commit(self, request):
        """Append a request, after taking over if necessary. Return whether that succeeded."""
        batch = []
        if self.owner != self.name:
            self.epoch = self.storage["epoch"] = self.epoch + 1
            fenced = yield from self.ask(Fence(self.epoch, self.length), Fenced, self.majority)
            if not fenced:
                return False
            self.owner = self.name
            self.believes(self.name)
            batch = self.recover([answer.records for answer in fenced])
        write = Write(self.epoch, self.length, (*batch, request))
        if not (yield from self.ask(write, Written, self.majority)):
            return False
        for entry in write.requests:
            self.learned(self.length, entry)
            self.length += 1
            if entry not in self.results:
                self.value, self.results[entry] = register(self.value, entry.operation)
        return True

    def recover(self, tails):
        """Return the request with the highest epoch at each index. The tails have no gaps."""
        batch, index = [], self.length
        while records := [tail[index] for tail in tails if index in tail]:
            batch.append(max(records, key=lambda record: record.epoch).request)
            index += 1
        return batch

    def ask(self, message, answer_type, needed):
        """Return the answers of enough journals, or give up the ownership and return None."""
        answers = {}
        for _ in range(ATTEMPTS):
            self.send([name for name in self.journals if name not in answers], message)
            deadline = self.env.timeout(RESEND_INTERVAL)
            while not deadline.processed:
                arrival = self.receive(Fenced, Written, Refused)
                result = yield arrival | deadline
                if arrival not in result:
                    break
                sender, answer = result[arrival]
                if isinstance(answer, Refused) and answer.epoch > self.epoch:
                    self.epoch, self.owner = answer
                    return None
                if isinstance(answer, answer_type) and answer[:2] == message[:2]:
                    answers[sender] = answer
                    if len(answers) >= needed:
                        return list(answers.values())
        self.owner = None
        return None
