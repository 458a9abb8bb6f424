"""Finds out that a connecting client has credited the wrong node with its responses.

A response to a retried request may belong to any attempt, and its sender may be the tail of a
chain. The client guesses that the last attempt succeeded, which is wrong if an earlier one was
merely slow. Times are sums of the client's periods, since it reads no clock.
"""

from dataclasses import dataclass
from operator import attrgetter

from paxos_des.names import NodeId


@dataclass
class Attempts:
    """The nodes that one request was sent to, in order."""

    nodes: list[NodeId]
    sent_us: int
    follows_response: bool  # so the cluster had started
    took_us: int = 0  # at most
    responder: NodeId | None = None


class EarlyAttempts:
    """The attempts of a client's requests, by sequence number."""

    def __init__(self) -> None:
        self.pending: dict[int, Attempts] = {}
        self._completed: dict[int, Attempts] = {}

    def add(self, sequence: int, node: NodeId, now_us: int) -> None:
        self.pending[sequence] = Attempts([node], now_us, follows_response=bool(self._completed))

    def complete(self, sequence: int, responder: NodeId, by_us: int) -> None:
        if attempts := self.pending.pop(sequence, None):
            attempts.took_us = by_us - attempts.sent_us
            attempts.responder = responder
            self._completed[sequence] = attempts

    def refute(self, guess: NodeId, now_us: int) -> Attempts | None:
        """Return the fastest completed request, if its first node explains every response and the
        guessed node seems to ignore requests.
        """
        completed = self._completed.values()
        if not completed:
            return None
        fastest = min(completed, key=attrgetter("took_us"))
        server = fastest.nodes[0]
        if server == guess or any(server not in one.nodes for one in completed):
            return None
        all_began_there = len(completed) > 1 and all(one.nodes[0] == server for one in completed)
        is_only_other = set(fastest.nodes) <= {server, guess}
        if not (all_began_there or is_only_other or server == fastest.responder):
            return None
        for sequence, attempts in self.pending.items():
            was_skipped = all_began_there and min(self._completed) < sequence < max(self._completed)
            is_overdue = attempts.follows_response and now_us - attempts.sent_us > fastest.took_us
            if attempts.nodes[0] == guess and (was_skipped or is_overdue):
                return fastest
        return None
