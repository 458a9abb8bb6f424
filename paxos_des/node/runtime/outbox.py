"""Nothing leaves a node before what it has written until then is durable.

That holds by construction, not by discipline of the roles: whatever a node sends waits for every
write that was written before it, whichever message caused it. Only a message with `waits=False`
does not come here.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

Cause = tuple[object]
"""What a node has handled. Each step has a tuple of its own, even if a timer fires again."""


class Outbox:
    """The output that waits for a disk. The disk says when writes begin and end, in their order.

    Output does not wait for a write that is not announced here, such as one to a file whose
    owner calls fsync by itself.
    """

    def __init__(self) -> None:
        self.is_pending = False  # new output has to wait
        self.is_closed = False
        self.sent_us = -1  # when a message last left without waiting
        self.cause: Cause = (None,)  # of the present output
        self.holds = 0  # calls of `hold`
        self._notices = 0  # calls of `notify` that still wait
        self._begun = 0
        self._durable = 0
        # In order: for how many writes it waits, the function that outputs it, its arguments, and
        # its cause.
        self._waiting: deque[tuple[int, Callable[..., object], tuple[Any, ...], Cause]] = deque()

    @property
    def released(self) -> int:
        """How many of the `holds` no longer wait."""
        return self.holds - (len(self._waiting) - self._notices)

    def hold(self, function: Callable[..., object], *arguments: object) -> None:
        """Call a function as soon as all that was written up to now is durable."""
        self.holds += 1
        self._waiting.append((self._begun, function, arguments, self.cause))

    def notify(self, function: Callable[[], object]) -> None:
        """Do what `hold` does, for a function that outputs nothing."""
        self._notices += 1
        self._waiting.append((self._begun, self._give_notice, (function,), self.cause))

    def _give_notice(self, function: Callable[[], object]) -> None:
        self._notices -= 1
        function()

    def held(self, function: object) -> list[tuple[int, tuple[Any, ...]]]:
        """Return the calls of a function that wait: for how many writes, and their arguments."""
        calls = (one for one in self._waiting if one[1] == function)
        return [(writes - self._durable, arguments) for writes, _, arguments, _ in calls]

    def begin_write(self) -> None:
        self._begun += 1
        self.is_pending = True

    def end_write(self, after_call: Callable[[object], object] | None = None) -> None:
        """Make the calls that waited for the oldest write; `after_call` gets each function."""
        self._durable += 1
        waiting, cause = self._waiting, self.cause
        while waiting and waiting[0][0] <= self._durable and not self.is_closed:
            _, function, arguments, self.cause = waiting.popleft()
            function(*arguments)
            if after_call is not None:
                after_call(function)
        self.cause = cause
        self.is_pending = self.is_closed or self._begun > self._durable

    def close(self) -> None:
        """Let nothing leave any more, because the node is about to crash."""
        self.is_closed = self.is_pending = True

    def clear(self) -> None:
        """Lose all that waits, because the node has crashed."""
        self._waiting.clear()
        self._begun = self._durable = self._notices = 0
        self.is_closed = self.is_pending = False
