"""Small protocols in several styles, whose logic is in helpers. Each has a buggy variant."""

from typing import NamedTuple

from paxos_des import Node, Request


class Hello(NamedTuple):
    rank: int


def outranks(one, other):
    return one > other


class Tally:
    def __init__(self):
        self.heard = set()

    def note(self, hello):
        self.heard.add(hello.rank)

    def is_best(self, own):
        return not any(outranks(one, own) for one in self.heard)


def at_most_one_leader(nodes):
    assert sum(node.leads for node in nodes) <= 1


class Election(Node):
    """Has `run` and handlers."""

    invariants = (at_most_one_leader,)

    def on_start(self):
        self.tally, self.leads = Tally(), False

    def run(self):
        for _ in range(3):
            yield self.sleep(0.1)
            self.greet()
            self.tally.is_best(0)

    def greet(self):
        self.send(self.peers, Hello(self.nodes.index(self.name)))

    def on_message(self, _, hello):
        self.tally.note(hello)
        self.leads = self.wins()

    def wins(self):
        has_all = len(self.tally.heard) == len(self.peers)
        return has_all and self.tally.is_best(self.nodes.index(self.name))


class HastyElection(Election):
    def wins(self):
        return bool(self.tally.heard)


def next_total(total):
    return total + 1


class Sessions:
    def __init__(self):
        self.results, self.total = {}, 0

    def execute(self, request):
        if request not in self.results:
            self.results[request] = self.total = next_total(self.total)
        return self.results[request]


class Tickets(Node):
    """Serves its clients in a process, and the first node does all the work."""

    operations = (("take",),)

    @staticmethod
    def model(state, _):
        return (state or 0) + 1, (state or 0) + 1

    def on_start(self):
        self.sessions = Sessions()
        self.env.process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            if self.is_in_charge():
                self.reply(request, self.sessions.execute(request))
            else:
                self.redirect(request, self.nodes[0])

    def is_in_charge(self):
        return self.name == self.nodes[0]


class SplitTickets(Tickets):
    def is_in_charge(self):
        return True
