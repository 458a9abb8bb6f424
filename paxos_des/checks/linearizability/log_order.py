"""Proposes an order of operations: the one in which a custom protocol has logged its requests.

The proposal is a narrower history, in which each logged operation has one moment within its real
interval, and unanswered operations outside the log never take effect. Whatever order explains that
history also explains the real one, so a wrong or misread log can only waste a short search.
"""

from collections import defaultdict
from collections.abc import Collection, Container, Iterator, Sequence
from itertools import accumulate, pairwise

from msgspec.structs import replace

from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.checks.replicas import CommandId
from paxos_des.node.runtime.logs import log_and_index
from paxos_des.sim.events import LearnEvent


class LogOrder:
    """Remembers where each request was first learned."""

    def __init__(self, open_requests: Collection[CommandId]) -> None:
        self._open = open_requests
        self._learned: dict[CommandId, LearnEvent] = {}
        self.aliases: dict[CommandId, CommandId] = {}  # the request behind each

    def on_learn(self, entry: LearnEvent) -> None:
        if self._open:
            for logged in possible_requests(entry.value):
                if (request := self.aliases.get(logged, logged)) in self._open:
                    self._learned.setdefault(request, entry)

    def narrow(self, history: Sequence[ClientOperation]) -> list[ClientOperation] | None:
        """Return the narrower history; None if there is no log, or it contradicts real time."""
        operations = {(it.client, it.sequence): it for it in history}
        moments = self._moments(operations)
        if not moments or len(operations) < len(history):
            return None
        ticks = len(moments)  # each time is divided, to order the operations that share it
        ranks = {request: rank for rank, request in enumerate(moments)}
        narrowed = []
        for request, it in operations.items():
            if request in moments:
                if moments[request] < it.invoked:
                    return None
                start = end = moments[request] * ticks + ranks[request]
            elif it.completed is not None:  # such as a read under a lease
                start, end = it.invoked * ticks, (it.completed + 1) * ticks - 1
            else:
                continue
            narrowed.append(
                replace(
                    it, invoked=start, completed=end, given_up=None, is_result_known=it.has_result
                )
            )
        return narrowed

    def _moments(self, operations: dict[CommandId, ClientOperation]) -> dict[CommandId, int]:
        """Return when each logged request takes effect, in the order of its log: once the log is
        known up to it, but before it or any later request ends.
        """
        moments: dict[CommandId, int] = {}
        for log in self._logs(operations):
            known = list(accumulate((self._learned[request].index for request in log), max))
            latest = known[-1]
            for place in reversed(range(len(log))):
                if (ended := operations[log[place]].ended) is not None:
                    latest = min(latest, ended)
                known[place] = min(known[place], latest)
            moments.update(zip(log, known, strict=True))
        return moments

    def _logs(self, requests: Container[CommandId]) -> Iterator[list[CommandId]]:
        """Yield the requests of each log in order. A slot without a number is a log of its own."""
        logs: defaultdict[object, dict[CommandId, int]] = defaultdict(dict)
        for request, entry in self._learned.items():
            if request in requests:
                log, index = log_and_index(entry.slot)
                if type(index) is not int:
                    log, index = entry.slot, 0
                logs[log][request] = index
        for indexes in logs.values():
            yield sorted(indexes, key=indexes.__getitem__)  # stable, so a batch keeps its order


def possible_requests(value: object) -> Iterator[CommandId]:
    """Yield each string that is followed by an integer in a recorded value. That finds the client
    and number of a `Request`, of those in a batch, and of most entry types that users define.
    """
    unread = [value]
    while unread:
        whole = unread.pop()
        if isinstance(whole, (dict, list)):
            parts = list(whole.values()) if isinstance(whole, dict) else whole
            for client, number in pairwise(parts):
                if type(client) is str and type(number) is int:
                    yield client, number
            unread += reversed(parts)
