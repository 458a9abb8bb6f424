"""Notes what the servers of a cluster do, and when each such *activity* begins or ceases.

An activity is a kind of message or write, a link, a leader or a set of voters.
"""

from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.node.runtime.vote_reports import RecordedVote
from paxos_des.sim.events import DurableEvent, EmitEvent, PrimaryEvent, SendEvent
from paxos_des.sweep.long_run.awaited_timers import timer_family
from paxos_des.sweep.long_run.chain import Voters

REGULAR, SILENT_GAPS = 4, 20
"""An activity has ceased if it has happened this often, and then not for this many usual gaps."""
GAP_MIN_US = 1_000_000


class NodePair(NamedTuple):
    """An activity that depends on who leads. Without a `target`, the sender's belief about that."""

    source: NodeId | None
    target: NodeId | None
    leader: NodeId | None = None


@dataclass
class ActivityTimes:
    """When and how often something has happened."""

    first_us: int
    last_us: int
    count: int = 0

    def has_ceased(self, began_us: int, now_us: int) -> bool:
        gap_us = max((self.last_us - began_us) / self.count, GAP_MIN_US)
        return self.count >= REGULAR and now_us - self.last_us > SILENT_GAPS * gap_us


class Activities:
    """Create it before the cluster starts.

    Attributes
    ----------
    seen
        The activities since it was last cleared.
    sent, voters
        The number of each server's messages, and all sets of voters, since the start.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.seen: dict[Hashable, ActivityTimes] = {}
        self.sent: Counter[NodeId | None] = Counter()
        self.voters: set[Voters] = set()
        self._clients = frozenset(cluster.scenario.client_names)
        trace = cluster.trace
        trace.send_observers.append(self._on_send)
        trace.observers[DurableEvent].append(self._on_write)
        trace.observe(PrimaryEvent, self._on_primary)
        trace.observe(RecordedVote, self._on_vote)

    def note(self, name: Hashable, at_us: int) -> None:
        activity = self.seen.get(name)
        if activity is None:
            activity = self.seen[name] = ActivityTimes(at_us, at_us)
        activity.last_us = at_us
        activity.count += 1

    def _on_send(self, entry: SendEvent) -> None:
        if entry.node in self._clients:
            return
        self.sent[entry.node] += 1
        self.note(("message", _kind_of(entry.message)), entry.time_us)
        for target in entry.to:
            if target not in self._clients:
                self.note(NodePair(entry.node, target), entry.time_us)

    def _on_write(self, entry: DurableEvent) -> None:
        if entry.node not in self._clients:
            self.note(("write", timer_family(entry.item)), entry.time_us)

    def _on_primary(self, entry: PrimaryEvent) -> None:
        self.note(NodePair(entry.node, None, entry.primary), entry.time_us)

    def _on_vote(self, entry: EmitEvent) -> None:
        if (names := entry.what.voters) is not None:
            voters = Voters(tuple(sorted(names)), entry.what.quorum or len(names) // 2 + 1)
            self.voters.add(voters)
            self.note(voters, entry.time_us)


def _kind_of(message: object) -> object:
    """Return a message's class. For plain data, add what probably stands for its type."""
    if type(message) is tuple or type(message) is list:
        tag = message[0] if message and isinstance(message[0], str) else ""
        return len(message), timer_family(tag)
    if isinstance(message, dict):
        return frozenset(timer_family(key) for key in message), str(message.get("type"))
    return timer_family(message) if isinstance(message, str) else type(message)
