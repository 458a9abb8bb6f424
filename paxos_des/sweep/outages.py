"""Measures the longest time in which clients had no answer.

That is the longest time from one answer to the next, at any client. Only the part counts in which
some client runs and has a request without an answer: idle clients miss nothing. The first such time
begins at the end of the warm-up, and the last one ends with the run.
"""

from collections import defaultdict
from typing import Any

from paxos_des.names import NodeId
from paxos_des.sweep.leadership import Nodes

NO_ANSWER, NO_ANSWER_IS_OPEN = "no_answer_us", "no_answer_is_open"


class OutageMeter:
    """Is told of the requests of all clients."""

    def __init__(self, nodes: Nodes, warm_up_us: int) -> None:
        self._nodes = nodes
        self._open: defaultdict[NodeId, set[int]] = defaultdict(set)  # only clients that have any
        self._is_waiting = False
        self._counted_us = warm_up_us  # up to this time
        self._length_us = self._longest_us = 0  # since the last answer; and before it
        nodes.on_change.append(self._look)

    def begin(self, client: NodeId, sequence: int, now_us: int) -> None:
        """Note that a client waits for a request. It may be known already."""
        self._open[client].add(sequence)
        if not self._is_waiting:
            self._look(now_us)

    def end(self, client: NodeId, sequence: int, now_us: int, *, is_answered: bool) -> None:
        """Note that a request is answered, given up or lost."""
        self._open[client].discard(sequence)
        if not self._open[client]:
            del self._open[client]
        self._look(now_us)
        if is_answered:
            self._longest_us, self._length_us = max(self._longest_us, self._length_us), 0

    def row(self, end_us: int) -> dict[str, Any]:
        """Return the columns. The longest time is open if no answer has ended it."""
        self._look(end_us)
        is_open = self._length_us > self._longest_us
        return {NO_ANSWER: max(self._longest_us, self._length_us), NO_ANSWER_IS_OPEN: is_open}

    def _look(self, now_us: int) -> None:
        """Count the time up to now, and note whether a client waits from now on."""
        if now_us > self._counted_us:
            self._length_us += (now_us - self._counted_us) * self._is_waiting
            self._counted_us = now_us
        self._is_waiting = any(map(self._nodes.is_up, self._open))
