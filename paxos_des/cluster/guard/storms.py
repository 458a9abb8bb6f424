"""Tells from counts alone that a protocol floods the simulator, so that the finding replays.

Beyond `event_limit`, n nodes may take 500 * n**2 actions per simulated second, and 200 + 10 * n**2
per request.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from paxos_des.cluster.cluster import Cluster
from paxos_des.sim.events import InvokeEvent

COUNT_EVERY = 256
"""Actions of nodes between two looks at the counts."""
WINDOW_US = 1_000_000
PER_PAIR = 500
PER_REQUEST = 200
PER_REQUEST_AND_PAIR = 10
"""What large clusters and workloads may do beyond `event_limit`."""
BURST_US, BURST_MAX = 50_000, 3_000
"""This many actions in this time are cheap to simulate, and less than a storm has on average."""


class Bursts:
    """Counts the actions of nodes in short periods, from `from_us` on."""

    def __init__(self, from_us: float) -> None:
        self.from_us, self.largest = from_us, 0
        self._since_us = self._actions = 0

    def add_action(self, now_us: int) -> bool:
        """Count an action, and return whether its period has too many."""
        if now_us < self.from_us:
            return False
        if not self._since_us <= now_us < self._since_us + BURST_US:
            self._since_us, self._actions = now_us, 0
        self._actions += 1
        if self._actions > self.largest:  # noqa: PLR1730 - `max` is slower
            self.largest = self._actions
        return self._actions > BURST_MAX


BURSTS: ContextVar[Bursts | None] = ContextVar("bursts", default=None)


@contextmanager
def limiting_bursts(from_us: float = 0) -> Iterator[Bursts]:
    """Stop the runs of a block at a burst, as if it were a storm. That is no finding: it only
    spares a search the cost of a storm that it would not report.
    """
    with BURSTS.set(bursts := Bursts(from_us)):
        yield bursts


class StormDetector:
    """Counts the messages and the actions of one simulated second after another."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._requests = 0
        self._since_us = self._actions_before = 0
        self._sent_before: Counter[type] = Counter()
        cluster.trace.observe(InvokeEvent, self._on_request)

    def _on_request(self, _: InvokeEvent) -> None:
        self._requests += 1  # old ones count too: a node that was down has to catch up with them

    def find(self, actions: int) -> str | None:
        """Return what there is too much of, if anything."""
        cluster = self._cluster
        sent = Counter(cluster.network.sent_by_type)
        if cluster.env.now - self._since_us >= WINDOW_US:
            self._since_us, self._actions_before = cluster.env.now, actions
            self._sent_before = sent
            return None
        sent -= self._sent_before
        pairs = len(cluster.roster.names) ** 2
        per_request = PER_REQUEST + PER_REQUEST_AND_PAIR * pairs
        limit = cluster.scenario.event_limit + PER_PAIR * pairs + per_request * self._requests
        if max(sent.total(), actions - self._actions_before) <= limit:
            return None
        if 4 * sent.total() < limit:
            return f"over {limit:,} timers, writes, sends and reports within a simulated second"
        ((kind, number),) = sent.most_common(1)
        return f"a storm of {number:,} {kind.__name__} messages within a simulated second"
