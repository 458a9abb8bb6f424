"""Passes messages to the processes of a node that wait for them, like SimPy's `FilterStore`."""

from collections import deque
from collections.abc import Callable
from math import inf
from types import CoroutineType, GeneratorType
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node import Node, Receive, Request, Sleep
from paxos_des.node.runtime.mistakes import refuse_argument
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.timers import Timer

TIMEOUT = Timer("receive")
KEPT_MAX = 10_000
"""So many messages of each type wait for a started process. For `run`, all do."""

Received = tuple[Any, Any]
"""A sender and its message; after a timeout, both are None."""
_REQUEST = Request("", 0, None)
_NO_HANDLERS = (Node.on_message, Node.on_request)


def is_written(handler: object) -> bool:
    """Return whether a handler of a node or class is more than the default, which refuses all."""
    return getattr(handler, "__func__", handler) not in _NO_HANDLERS


class Inbox:
    """The messages that wait for a process, and the processes that wait for a message. A process is
    known by its timer.
    """

    def __init__(self, node: Node, roster: Roster) -> None:
        self._node, self._roster = node, roster
        self.run: Any = None  # the generator or coroutine, if the node has `run`
        self.waiting: dict[Timer, tuple[Receive, Callable[[Received], None]]] = {}  # longest first
        self._kept: dict[type, deque[tuple[int, NodeId, Any]]] = {}  # no queue is empty
        self._count = 0
        self.is_used = False  # a process has waited for `receive`

    @property
    def is_empty(self) -> bool:
        return not self._kept

    def put(self, sender: NodeId, message: object, handler: object) -> bool:
        """Resume the process that has waited longest for such a message, or else keep it. Return
        False instead of keeping it if the node has written the `handler` for it.
        """
        if type(message) is Request:
            self._roster.with_requests.add(self._node.name)
        for timer, (wanted, resume) in self.waiting.items():
            if not wanted.types or isinstance(message, wanted.types):
                del self.waiting[timer]
                if wanted.timeout is not None:
                    self._node.host.cancel_timer(timer)
                resume((sender, message))
                return True
        if self.run is None and getattr(handler, "__func__", None) not in _NO_HANDLERS:
            return False
        self._count += 1
        kept = self._kept.setdefault(type(message), deque())
        kept.append((self._count, sender, message))
        if len(kept) > KEPT_MAX and self.run is None:
            kept.popleft()
            Node.reached(self._node, f"full inbox drops {type(message).__name__}")
        return True

    def get(
        self, wanted: Receive, timer: Timer, resume: Callable[[Received], None]
    ) -> Received | None:
        """Take out the oldest message that a process wants. If there is none, let it wait."""
        try:
            if isinstance(_REQUEST, wanted.types) and not isinstance((), wanted.types):
                self._roster.awaiting_requests.add(self._node.name)
        except TypeError:
            refuse_argument("receive", "classes of messages", wanted.types)
        self.is_used = True
        oldest = None
        for kept in self._kept.values():
            if not wanted.types or isinstance(kept[0][2], wanted.types):
                oldest = kept if oldest is None or kept[0][0] < oldest[0][0] else oldest
        if oldest is not None:
            _, sender, message = oldest.popleft()
            if not oldest:
                del self._kept[type(message)]
            return sender, message
        if wanted.timeout is not None:
            Node.set_timer(self._node, timer, _seconds(wanted.timeout))
        self.waiting[timer] = wanted, resume
        return None

    def start_run(self, steps: object) -> None:
        if not isinstance(steps, GeneratorType | CoroutineType):
            refuse_argument("run", "a generator or a coroutine", steps)
        self.run = steps

    def resume(self, received: Received | None) -> None:
        """Let `run` go on, until it waits for something that is not there."""
        while True:
            try:
                found = self.run.send(received)
            except StopIteration:
                return
            if isinstance(found, Sleep):
                Node.set_timer(self._node, TIMEOUT, *found)
                return
            if not isinstance(found, Receive):
                refuse_argument("run", "it to wait for self.receive() or self.sleep() only", found)
            received = self.get(found, TIMEOUT, self.resume)
            if received is None:
                return


def _seconds(seconds: object) -> float:
    if not isinstance(seconds, int | float) or not -inf < seconds < inf:
        refuse_argument("receive", "a timeout in seconds", seconds)
    return seconds
