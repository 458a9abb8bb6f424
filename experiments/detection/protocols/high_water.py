"""A replicated high-water mark, read and raised through quorums as in ABD, as SimPy processes.

A gateway asks a majority of the replicas for their marks, and makes sure that a majority stores
the highest one before it replies. Raising a mark is idempotent, so clients may retry.
"""

from collections import namedtuple

import simpy

from paxos_des import Node

Query = namedtuple("Query", "ticket")
Mark = namedtuple("Mark", "ticket value")
Store = namedtuple("Store", "ticket value")
Stored = namedtuple("Stored", "ticket")

RESEND_INTERVAL = 0.1


def raise_or_read(random, _client, number):
    return random.choice([("raise", 100 * number + random.randint(1, 99)), ("read",)])


def maximum(state, operation):
    mark = state or 0
    return (max(mark, operation[1]), None) if operation[0] == "raise" else (mark, mark)


class Replica(Node):
    def on_start(self):
        self.env.process(self.serve())

    def serve(self):
        while True:
            sender, message = yield self.receive(Query, Store)
            mark = self.storage.get("mark", 0)
            if isinstance(message, Query):
                self.send(sender, Mark(message.ticket, mark))
                continue
            if message.value > mark:
                self.storage["mark"] = message.value
            self.send(sender, Stored(message.ticket))


class Gateway(Node):
    nodes_needed = 1
    operations = raise_or_read
    model = maximum

    def on_start(self):
        self.replicas = [name for name in self.nodes if name.startswith("replica")]
        self.quorum = len(self.replicas) // 2 + 1
        self.requests = simpy.Store(self.env)
        self.env.process(self.serve())

    def on_request(self, request):
        if request not in self.requests.items:
            self.requests.put(request)

    def serve(self):
        while True:
            request = yield self.requests.get()
            marks = [mark.value for mark in (yield from self.ask(Query, Mark))]
            mark, result = maximum(max(marks), request.operation)
            if mark > min(marks):
                yield from self.ask(Store, Stored, mark)
            self.reply(request, result)

    def ask(self, question, answer_type, *fields):
        """Repeat a question under a fresh ticket until a quorum answers. Return the answers."""
        ticket = self.storage["ticket"] = self.storage.get("ticket", 0) + 1
        answers = {}
        while len(answers) < self.quorum:
            silent = [name for name in self.replicas if name not in answers]
            self.send(silent, question(ticket, *fields))
            deadline = self.env.timeout(RESEND_INTERVAL)
            while len(answers) < self.quorum and not deadline.processed:
                arrival = self.receive(Mark, Stored)
                result = yield arrival | deadline
                if arrival in result:
                    sender, answer = result[arrival]
                    if isinstance(answer, answer_type) and answer.ticket == ticket:
                        answers[sender] = answer
        return list(answers.values())
