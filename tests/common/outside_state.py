"""Protocols that count their calls outside their nodes. Only their code tells what they need."""

from typing import NamedTuple

from paxos_des import Node, Request
from paxos_des.paxos import Acceptor

CALLS = []


def count():
    CALLS.append(None)
    return len(CALLS)


class Hello(NamedTuple):
    must_reach: int = 0
    eventually: int = 0


class Counted(Node):
    def on_start(self):
        self.number = count()
        self.start_process(self.main())

    def on_restart(self):
        self.on_start()


class Serves(Counted):
    def main(self):
        while True:
            _, request = yield self.receive(Request)
            self.reply(request, self.number)


class ServesWithQuorum(Counted):
    def main(self):
        self.send(self.peers, Hello())
        for _ in range(4):
            yield self.receive(Hello)
        while True:
            _, request = yield self.receive(Request)
            assert request.number < 2
            self.reply(request, count())


def serve(node):
    while True:
        _, request = yield node.receive(Request)
        node.reply(request, count())


class ServesInFunction(Counted):
    main = serve


class Role:
    def __init__(self, owner):
        self.owner = owner

    def serve(self):
        while True:
            _, request = yield self.owner.receive()
            self.owner.reply(request, count())


class ServesInObject(Counted):
    def main(self):
        return Role(self).serve()


class Gossips(Counted):
    def main(self):
        self.send(self.peers, Hello())
        while True:
            yield self.receive()
            self.send(self.peers[0], Hello(count()))

    def plot(self):
        import not_installed  # noqa: PLC0415 - no run gets here

        not_installed.plot(CALLS)


def is_connected(nodes):
    count()
    assert all(len(node.must_reach) == 2 for node in nodes)


class ListsPeers(Node):
    must_reach = ["node-0", "node-1"]  # noqa: RUF012 - it is never changed
    invariants = (is_connected,)

    def on_request(self, request):
        self.reply(request, count())


def converged(nodes):
    assert len({node.name for node in nodes}) == 1


class Diverges(Node):
    eventually = (converged,)

    def on_start(self):
        self.send(self.peers, Hello(eventually=count()))

    def on_message(self, _, message):
        self.last = message.eventually


def describe(node):
    return f"{count()}: {len(node.eventually)} functions"


class DivergesAndDescribes(Node):
    eventually = (converged,)

    def on_start(self):
        self.description = describe(self)


def compact(acceptor):
    acceptor.run()


class Compacts(Acceptor):
    def on_message(self, sender, message):
        compact(self)
        super().on_message(sender, message)

    def run(self):
        count()


def recover(node):
    count()
    node.begins_recovery()
    node.set_timer("recovered", 0.3)


class Recovers(Node):
    def on_restart(self):
        recover(self)

    def on_timer(self, _):
        self.ends_recovery()

    def on_request(self, request):
        self.reply(request, count())


class FailsLate(Node):
    def on_start(self):
        self.start_process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            assert request.number < 1
            self.reply(request)


class SharesBase(FailsLate):
    def on_start(self):
        self.start_process(self.listen())

    def listen(self):
        yield self.receive(Hello)


class NamesRequest(Node):
    def on_start(self):
        self.start_process(self.listen())

    def listen(self):
        _, message = yield self.receive(Hello)
        assert not isinstance(message, Request)


PROTOCOLS = {
    kind.__name__: kind
    for kind in (
        Serves, ServesWithQuorum, ServesInFunction, ServesInObject, Gossips, ListsPeers, Diverges,
        DivergesAndDescribes, Compacts, Recovers,
    )
}  # fmt: skip
WRONG_IN = {
    "f271d9bb": {"ServesInObject", "Diverges", "Compacts", "Recovers"},
    "72a71c61": {"ServesWithQuorum", "Gossips", "ListsPeers", "DivergesAndDescribes"},
}
"""By release, the protocols whose code it misread, so that it missed a bug or made one up."""


def scenario_of(name):
    """Return the preset and the further keys for a protocol."""
    if name == "Compacts":
        return "duel", {}
    if name == "ServesWithQuorum":
        return "own", {"nodes": 5, "nemesis": "none", "drop": 0}
    nemesis = {"kinds": ["crash"], "bounded": "yes", "every": "50ms", "until": "500ms"}
    return "own", {"nemesis": nemesis, "liveness_deadline": "2s", "horizon": "3s"}
