"""A sticky client that finds its first server quickly, as a Paxos client is told the primary.

A request is *tentative* if it goes to a node that has not yet served one at the first attempt. That
node may be down, or may drop requests until there is a leader. A protocol might execute a retry
twice, so the client retries a tentative request early only if it seems to be lost:

- A request that was sent in a later period has completed.
- Nothing has completed for a period. Then only the oldest request moves on, one node at a time.
- The client has guessed the wrong contact, as `early_attempts` explains.
"""

from paxos_des.names import NodeId
from paxos_des.node.runtime.client import ClientConfig, PendingRequest, Workload
from paxos_des.node.runtime.early_attempts import EarlyAttempts
from paxos_des.node.runtime.messages import Redirect, Reply, Request
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.node.runtime.timers import Timer

CONNECT_TIMER = Timer("connect")
PERIOD_MIN_US = 100_000
"""A client can try several nodes within a sweep's default deadline."""
ROUND_TRIPS = 5
"""A period leaves time for a redirect, both phases of Paxos and a short queue."""


class ConnectingClient(StickyClient):
    """Retries tentative requests early, until it has spent as long as an ordinary retry takes."""

    def __init__(
        self,
        name: NodeId,
        leaders: tuple[NodeId, ...],
        workload: Workload,
        config: ClientConfig,
        contact: NodeId | None,
    ) -> None:
        super().__init__(name, leaders, workload, config, contact)
        self._period_us = max(PERIOD_MIN_US, ROUND_TRIPS * config.round_trip_us)
        self._left_us = 2 * config.request_timeout_us
        self._period = 0
        self._tentative: set[int] = set()
        self._proven: set[NodeId] = set()
        self._sent_in: dict[int, int] = {}  # for each request, the period of its last attempt
        self._overtaken_before = 0  # a request that was sent in this period has completed
        self._has_progress = False  # in this period
        self._guessed_at: int | None = None  # the first request to go to a guessed contact
        self._attempts = EarlyAttempts()

    @property
    def _spent_us(self) -> int:
        return 2 * self.config.request_timeout_us - self._left_us

    @property
    def _is_connecting(self) -> bool:
        return self._left_us > 2 * self._period_us

    def _choose_leader(self, sequence: int) -> NodeId:
        node = super()._choose_leader(sequence)
        self._sent_in[sequence] = self._period
        if self._is_connecting and not (node == self._contact and node in self._proven):
            if not self._tentative:
                self.set_timer_us(CONNECT_TIMER, self._period_us)
            self._tentative.add(sequence)
            self._attempts.add(sequence, node, self._spent_us)
        return node

    def _reroute(self, asking: PendingRequest) -> None:
        super()._reroute(asking)
        if attempts := self._attempts.pending.get(asking.command.sequence):
            attempts.nodes.append(asking.leader)

    def _on_redirect(self, redirect: Redirect) -> None:
        if redirect.sequence in self.asking:
            self._sent_in[redirect.sequence] = self._period
        super()._on_redirect(redirect)

    def _on_reply(self, sender: NodeId, reply: Reply) -> None:
        if (asking := self.asking.get(reply.sequence)) is not None:
            self._has_progress = True
            self._attempts.complete(reply.sequence, sender, self._spent_us + self._period_us)
            sent_in = self._sent_in.pop(reply.sequence, 0)
            self._overtaken_before = max(self._overtaken_before, sent_in)
            if not asking.retries and asking.leader in self.leaders:
                if self._guessed_at is not None and self._contact not in self._proven:
                    self._contact = asking.leader
                self._proven.add(asking.leader)
            if self._tentative == {reply.sequence}:
                self.cancel_timer(CONNECT_TIMER)
            self._tentative.discard(reply.sequence)
        super()._on_reply(sender, reply)

    def _contact_after_retry(self, asking: PendingRequest, responder: NodeId) -> NodeId | None:
        """Guess that the last attempt has succeeded. A wrong guess costs only an early retry."""
        if self._proven or not self._is_connecting:
            return super()._contact_after_retry(asking, responder)
        is_first = self._guessed_at is None
        if asking.command.sequence < (self._guessed_at or 0):
            return self._contact
        self._guessed_at = self.asked
        if is_first and self._contact is not None:  # `first_contact` may have awaited an election
            return self._contact
        if not is_first:  # the cluster may just be slow
            self._period_us *= 2
        return responder if responder in self._accepting else asking.leader

    def on_timer(self, timer: Timer) -> None:
        if timer != CONNECT_TIMER:
            super().on_timer(timer)
            return
        self._left_us -= self._period_us
        if not self._correct_guess():
            self._retry_lost_requests()
        self._period += 1
        self._has_progress = False
        if self._left_us > self._period_us:
            self.set_timer_us(CONNECT_TIMER, self._period_us)

    def _correct_guess(self) -> bool:
        """Replace a wrongly guessed contact, and return whether there was one."""
        if self._contact is None or self._proven or self._accepting:
            return False
        fastest = self._attempts.refute(self._contact, self._spent_us)
        if fastest is None:
            return False
        server = self._contact = fastest.nodes[0]
        self._guessed_at = self.asked
        self._period_us = max(self._period_us, fastest.took_us)
        for sequence, attempts in self._attempts.pending.items():
            self._sent_in[sequence] = self._period + 1
            if server not in attempts.nodes:
                asking = self.asking[sequence]
                asking.retried_contact = None
                self._reroute(asking)
                self.send(server, Request(asking.command))
        return True

    def _retry_lost_requests(self) -> None:
        for sequence in self._lost_requests():
            asking = self.asking[sequence]
            is_overtaken = self._sent_in[sequence] < self._overtaken_before
            if not is_overtaken and self._contact not in self._proven:
                asking.retried_contact = self._contact  # skip it
            self._reroute(asking)
            self._sent_in[sequence] = self._period + 1
            self.send(asking.leader, Request(asking.command))

    def _lost_requests(self) -> list[int]:
        tentative = sorted(self._tentative)
        overtaken = [one for one in tentative if self._sent_in[one] < self._overtaken_before]
        if overtaken or self._has_progress:
            return overtaken
        oldest = self.asking[tentative[0]]
        was_just_retried = oldest.retries and not oldest.was_redirected
        has_waited = was_just_retried or self._sent_in[tentative[0]] < self._period
        return tentative[:1] if has_waited else []
