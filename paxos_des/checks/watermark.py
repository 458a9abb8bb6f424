"""Watermarks, which keep the memory of checks small in a long run."""

from collections.abc import Callable, Iterable

from paxos_des.checks.check import Observers
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Slot
from paxos_des.node.runtime.events import SnapshotEvent, TruncateEvent


class LowWatermark:
    """The slot below which every leader has truncated its log, and every other node that `floors`
    returns such a slot for.

    A node that votes, promises or learns below the watermark does so in a slot that it has
    truncated. The `durability` check reports that, and needs nothing that is dropped here.
    """

    def __init__(
        self, leaders: Iterable[NodeId], floors: Callable[[], Iterable[Slot]] = tuple
    ) -> None:
        self.slot: Slot = 0
        # Called in this order when the watermark has risen, with its old and its new value.
        self.on_rise: list[Callable[[Slot, Slot], object]] = []
        self._leaders: dict[NodeId, Slot] = dict.fromkeys(leaders, 0)
        self._floors = floors

    def observers(self) -> Observers:
        return {TruncateEvent: self._on_truncate, SnapshotEvent: self._on_snapshot}

    def _on_truncate(self, entry: TruncateEvent) -> None:
        self._advance(entry.node, entry.below)

    def _on_snapshot(self, entry: SnapshotEvent) -> None:
        # A leader never learns single slots below its durable snapshot, even after a restart.
        self._advance(entry.node, entry.slot)

    def _advance(self, node: NodeId, below: Slot) -> None:
        if node in self._leaders:
            self._leaders[node] = max(self._leaders[node], below)
        lowest = min((*self._leaders.values(), *self._floors())) if self._leaders else 0
        if lowest > self.slot:
            old, self.slot = self.slot, lowest
            for observer in self.on_rise:
                observer(old, lowest)


class WatermarkSet:
    """A set of commands, by client and sequence number; or of slots, by leader.

    It stays small if the numbers come almost in order: of each client, it keeps the first missing
    number, and those above it.
    """

    def __init__(self) -> None:
        self.count = 0
        self._below: dict[NodeId, int] = {}
        self._above: set[tuple[NodeId, int]] = set()

    def add(self, client: NodeId, sequence: int) -> bool:
        """Add a command; return whether it is new."""
        below, above = self._below.get(client, 0), self._above
        if 0 <= sequence < below or (client, sequence) in above:
            return False
        self.count += 1
        if sequence != below:
            above.add((client, sequence))
            return True
        below += 1
        while (client, below) in above:
            above.remove((client, below))
            below += 1
        self._below[client] = below
        return True

    def has(self, client: NodeId, sequence: int) -> bool:
        return 0 <= sequence < self._below.get(client, 0) or (client, sequence) in self._above
