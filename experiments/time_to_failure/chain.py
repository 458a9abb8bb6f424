"""A counter on a fixed chain of nodes, and five bugs. The search is not tuned on them.

Writes enter at the head, and are committed when they reach the tail. Any node answers reads while
it knows that its whole log is committed.
"""

from typing import NamedTuple

from paxos_des import Node, Request


class Forward(NamedTuple):
    start: int
    writes: tuple[Request, ...]


class Committed(NamedTuple):
    length: int


def counter(state: int | None, operation: tuple[str]) -> tuple[int, int]:
    state = (state or 0) + (operation[0] == "add")
    return state, state


class Chain(Node):
    operations = (("add",), ("read",))
    model = counter
    nodes_needed = "all"

    def on_start(self) -> None:
        self.place = self.nodes.index(self.name)
        self.is_tail = self.name == self.nodes[-1]
        self.log = self.storage.log("writes")
        self.committed = 0
        self.pass_on()

    def on_request(self, request: Request) -> None:
        if request.operation[0] == "read":
            self.read(request)
        elif self.place:
            self.redirect(request, self.nodes[0])
        elif not self.knows(request):
            self.log.append(request)
            self.pass_on()
        elif (index := list(self.log).index(request)) < self.committed:
            self.reply(request, index + 1)

    def knows(self, request: Request) -> bool:
        return request in self.log

    def read(self, request: Request) -> None:
        if self.committed == len(self.log):
            self.reply(request, self.committed)
        else:
            self.redirect(request, self.nodes[-1])

    def pass_on(self) -> None:
        if self.is_tail:
            self.committed = len(self.log)
        elif self.committed < len(self.log):
            writes = tuple(self.log[self.committed :])
            self.send(self.nodes[self.place + 1], Forward(self.committed, writes))
            self.set_timer("resend", 0.1)

    def on_timer(self, _: str) -> None:
        self.pass_on()

    def store(self, message: Forward) -> None:
        self.log.extend(message.writes[len(self.log) - message.start :])

    def commit(self, length: int) -> None:
        for index in range(self.committed, 0 if self.place else length):
            self.reply(self.log[index], index + 1)
        self.committed = max(self.committed, length)

    def on_message(self, _: str, message: Forward | Committed) -> None:
        if isinstance(message, Forward):
            self.store(message)
            self.pass_on()
        else:
            self.commit(message.length)
        if self.place:
            self.send(self.nodes[self.place - 1], Committed(self.committed))


class ReadsCommittedPrefix(Chain):
    """A node answers with what it knows to be committed, though the tail may have more."""

    def read(self, request: Request) -> None:
        self.reply(request, self.committed)


class CleanAfterRestart(Chain):
    """A node that restarts takes its whole log for committed."""

    def on_start(self) -> None:
        super().on_start()
        self.committed = len(self.log)


class ShortMemory(Chain):
    """The head recognizes a retry only among the last four writes."""

    def knows(self, request: Request) -> bool:
        return request in list(self.log)[-4:]


class LateForwardTruncates(Chain):
    """A late message replaces the end of the log."""

    def store(self, message: Forward) -> None:
        del self.log[message.start :]
        self.log.extend(message.writes)


class AckCommitsAll(Chain):
    """A new acknowledgement also commits the writes that were forwarded after it."""

    def commit(self, length: int) -> None:
        super().commit(len(self.log) if length > self.committed else length)
