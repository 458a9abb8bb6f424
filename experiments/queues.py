"""A queueing model of Multi-Paxos whose bottleneck is the processor of a stable leader."""

from typing import NamedTuple


class LeaderQueue(NamedTuple):
    """A cluster with full batches. Each message takes `cost_us` to send, and again to receive."""

    acceptors: int
    failed: int
    batch_size: int
    cost_us: float = 50
    delay_us: float = 200

    @property
    def service_us(self) -> float:
        """The leader's time per request: Request, Reply, and its share of Accepts and votes."""
        return self.cost_us * (2 + (2 * self.acceptors - self.failed) / self.batch_size)

    @property
    def capacity(self) -> float:
        """The most requests per second."""
        return 1e6 / self.service_us

    def latency_us(self, rate: float) -> float:
        """Return the mean latency at a rate below the capacity, with the leader as M/D/1."""
        accepts = self.failed + self.acceptors // 2 + 1  # the failed acceptors come first
        replies = (self.batch_size + 1) / 2
        idle_us = 4 * self.delay_us + self.cost_us * (4 + accepts + replies)
        filling_us = (self.batch_size - 1) / 2 * 1e6 / rate
        load = rate / self.capacity
        return idle_us + filling_us + self.service_us * load / (2 * (1 - load))
