"""Nodes that have one method `run`, which waits for messages, in place of handlers."""

from collections import deque
from collections.abc import Coroutine, Generator
from math import isfinite
from types import CoroutineType, GeneratorType
from typing import Any, cast

from paxos_des.names import NodeId
from paxos_des.node import Node, Receive, Sleep
from paxos_des.node.runtime.mistakes import refuse_argument
from paxos_des.node.runtime.timers import Timer

TIMEOUT = Timer("receive")


class Inbox:
    """Keeps messages until the generator or coroutine of a node waits for them."""

    def __init__(self, node: Node, steps: object) -> None:
        if not isinstance(steps, GeneratorType | CoroutineType):
            refuse_argument("run", "a generator or a coroutine", steps)
        self._node = node
        self._steps = cast("Generator[Any, Any, None] | Coroutine[Any, Any, None]", steps)
        self.waits_for: Receive | None = None
        self.messages: deque[tuple[NodeId, Any]] = deque()  # what it has not received

    def put(self, sender: NodeId, message: Any) -> None:  # noqa: ANN401 - any protocol's
        """Take a message; go on, if the process waits for it."""
        self.messages.append((sender, message))
        wanted, received = self.waits_for, self._next()
        if received is not None:
            if wanted is not None and wanted.timeout is not None:
                self._node.host.cancel_timer(TIMEOUT)
            self.resume(received)

    def resume(self, received: tuple[Any, Any] | None) -> None:
        """Let the process go on, until it waits for something that is not there."""
        while True:
            self.waits_for = None
            try:
                found = self._steps.send(received)
            except StopIteration:
                return
            if isinstance(found, Sleep):
                Node.set_timer(self._node, TIMEOUT, *found)
                return
            if not isinstance(found, Receive):
                refuse_argument("run", "it to wait for self.receive() or self.sleep() only", found)
            self.waits_for = found
            received = self._next()
            if received is None:
                if found.timeout is not None:
                    Node.set_timer(self._node, TIMEOUT, _seconds(found.timeout))
                return

    def _next(self) -> tuple[NodeId, Any] | None:
        """Take out the first message that the process wants; None if there is none."""
        wanted = self.waits_for
        if wanted is None:
            return None
        for place, (_, message) in enumerate(self.messages):
            if not wanted.types or isinstance(message, wanted.types):
                received = self.messages[place]
                del self.messages[place]
                return received
        return None


def _seconds(seconds: object) -> float:
    if not isinstance(seconds, int | float) or not isfinite(seconds):
        refuse_argument("receive", "a timeout in seconds", seconds)
    return seconds
