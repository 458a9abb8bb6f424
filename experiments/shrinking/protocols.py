"""Bugs for the corpus. The base class of each is its correct twin."""

from typing import NamedTuple

from experiments.viewstamped.vr import Prepare, Replica
from paxos_des import Node, Request


def never_falls(nodes: list["Counter"], highest: dict[str, int]) -> None:
    for node in nodes:
        assert node.count >= highest.get(node.name, 0)
        highest[node.name] = node.count


class Counter(Node):
    invariants = (never_falls,)

    def on_start(self) -> None:
        self.count = self.storage.get("count", 0)

    def on_request(self, request: Request) -> None:
        self.storage["count"] = self.count = self.count + 1
        self.reply(request)


class ByteCounter(Counter):
    """Reads back one byte. So a failure needs hundreds of requests, and then a crash."""

    def on_start(self) -> None:
        super().on_start()
        self.count %= 256


def executes_once(nodes: list["Sessions"]) -> None:
    assert all(len(set(node.executed)) == len(node.executed) for node in nodes)


class Sessions(Node):
    """Executes each request once, however often its client repeats it."""

    cluster_sizes = (1,)
    invariants = (executes_once,)

    def on_start(self) -> None:
        self.executed: list[Request] = []
        self.first_seen: dict[Request, float] = {}

    def on_request(self, request: Request) -> None:
        if not self.remembers(request):
            self.first_seen[request] = self.now
            self.executed.append(request)
        self.reply(request)

    def remembers(self, request: Request) -> bool:
        return request in self.first_seen


class ExpiringSessions(Sessions):
    """Forgets a request after 3 s. So a failure needs a long series of losses."""

    def remembers(self, request: Request) -> bool:
        return self.now < self.first_seen.get(request, -3) + 3


class Items(NamedTuple):
    items: tuple[object, ...]


def converged(nodes: list["Gossip"]) -> None:
    assert all(node.items == nodes[0].items for node in nodes), "the nodes have different items"


class Gossip(Node):
    """A set that grows. Each node sends it to a random peer again and again."""

    eventually = (converged,)

    def on_start(self) -> None:
        self.items = self.storage.get("items", ())
        self.set_timer("gossip", 0.1, 0.2)

    def on_timer(self, _: str) -> None:
        self.send(self.random.choice(self.peers), Items(self.items))
        self.set_timer("gossip", 0.1, 0.2)

    def on_request(self, request: Request) -> None:
        self.on_message(request.client, Items(request.operation[-1:]))
        self.reply(request)

    def on_message(self, _: str, message: Items) -> None:
        if not set(message.items) <= set(self.items):
            self.items = self.storage["items"] = tuple(sorted({*self.items, *message.items}))


class QuietAfterRestart(Gossip):
    """Only the end of a run shows that the nodes never converge."""

    def on_restart(self) -> None:
        self.on_start()
        self.cancel_timer("gossip")


class AcknowledgesOnce(Replica):
    """A backup does not answer a Prepare again, although its first answer may have been lost."""

    def on_prepare(self, primary: str, prepare: Prepare) -> None:
        if prepare.start + len(prepare.entries) <= len(self.log):
            prepare = prepare._replace(entries=())
        super().on_prepare(primary, prepare)


class NeverCatchesUp(Replica):
    """A replica that has missed the start of a view waits, and does not ask for its log."""

    def catch_up(self, _view: int) -> None:
        self.set_timer("silence", 1)
