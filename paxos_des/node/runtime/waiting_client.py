"""A sticky client that a scenario's `connections` tell when to start sending, and to which node.

Its requests arrive and are invoked as usual, so their latencies include the wait. Their timeouts
begin when they are sent.
"""

from collections.abc import Callable, Iterable
from functools import partial

from paxos_des.names import NodeId
from paxos_des.node.runtime.client import RETRY_TIMER
from paxos_des.node.runtime.connecting_client import CONNECT_TIMER
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.node.runtime.timers import Timer


class WaitingClient(StickyClient):
    """Holds back its requests until it connects. After a restart, it connects at once."""

    _wait_before_us = 0
    _deferred: list[Callable[[], None]] | None = None  # None unless it is waiting

    def connect_to(self, node: NodeId, after_us: int) -> None:
        """Set the connection, before the client starts. As with `first_contact`, it will not probe
        other nodes that respond, because they may ignore requests.
        """
        self._first_contact = self._contact = node
        self._wait_before_us = after_us

    def on_start(self) -> None:
        if self._wait_before_us:
            self._deferred = []
            self.set_timer_us(CONNECT_TIMER, self._wait_before_us)
        super().on_start()

    def on_restart(self) -> None:
        self._wait_before_us = 0
        super().on_restart()

    def on_timer(self, timer: Timer) -> None:
        if timer != CONNECT_TIMER:
            super().on_timer(timer)
            return
        deferred, self._deferred = self._deferred or [], None
        for call in deferred:
            call()

    def send(self, to: str | Iterable[str], message: object, waits: bool = True) -> None:  # noqa: FBT001, FBT002 - as in `Node`
        self._once_connected(partial(super().send, to, message, waits))

    def _set_timeout(self, timer: Timer = RETRY_TIMER) -> None:
        self._once_connected(partial(super()._set_timeout, timer))

    def _once_connected(self, call: Callable[[], None]) -> None:
        if self._deferred is None:
            call()
        else:
            self._deferred.append(call)
