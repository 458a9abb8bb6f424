"""Measures elections, and the time without a leader.

An initial election counts as a leader change and as time without a primary, unless it falls in the
warm-up. The mean number of leader changes is printed only if some run had a later election.
"""

from collections.abc import Callable
from typing import Any

import numpy as np

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.sim.events import (
    CONTINUES,
    STOPS,
    PrimaryEvent,
    RecoveredEvent,
    RecoverEvent,
    RecoveringEvent,
    TraceEvent,
)

_UNDOES = {"heal": "fail", "resume": "pause", "restart": "crash", "recovered": "recovering"}


class Nodes:
    """Follows which nodes are up, which of them lead, and how long nobody does.

    A node is down while it is failed, crashed, paused or recovering, and if it could not recover.
    One that is slow or cut off is up. A node leads while it is up and takes itself for the leader.

    Attributes
    ----------
    elections
        The time of each election, and whether another leader was up.
    leaderless
        The beginning and end of each time without a leader.
    on_change
        Functions that are called with the time, after a node may have gone down or come up.
    are_enough
        Functions with which a protocol says that it can go on without all of its quorums.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.elections: list[tuple[int, bool]] = []
        self.leaderless: list[tuple[int, int]] = []
        self._troubles: dict[NodeId, set[str]] = {}
        self._believers: set[NodeId] = set()
        self._candidates = cluster.scenario.leader_names
        self._stopped: set[NodeId] = set()
        self._has_primary_failed = False
        self._without_since_us: int | None = 0
        self._without_us = 0
        self.on_change: list[Callable[[int], object]] = []
        self.are_enough: list[Callable[[], bool]] = []
        trace = cluster.trace
        for event in (*STOPS, *CONTINUES, RecoveringEvent, RecoveredEvent):
            trace.observe(event, self._on_change)
        trace.observe(RecoverEvent, self._on_recover)
        trace.observe(PrimaryEvent, self._on_primary)

    def leaderless_us(self, now_us: int) -> int:
        """Return for how long there has been no leader, all in all."""
        since_us = self._without_since_us
        return self._without_us + (0 if since_us is None else now_us - since_us)

    def is_up(self, name: NodeId) -> bool:
        return not self._troubles.get(name)

    @property
    def down(self) -> frozenset[NodeId]:
        return frozenset(name for name, troubles in self._troubles.items() if troubles)

    @property
    def leaders(self) -> frozenset[NodeId]:
        return frozenset(filter(self._leads, self._believers))

    def _leads(self, name: NodeId) -> bool:
        return name in self._believers and self.is_up(name)

    def _on_change(self, entry: TraceEvent) -> None:
        troubles = self._troubles.setdefault(entry.node, set())
        if entry.event in _UNDOES:
            troubles.discard(_UNDOES[entry.event])
        else:
            troubles.add(entry.event)
        if isinstance(entry, STOPS):
            self._stopped.add(entry.node)
            is_last = entry.node in self._candidates and not any(map(self.is_up, self._candidates))
            self._has_primary_failed |= is_last or entry.node in self._believers
        if entry.event == "crash":
            self._believers.discard(entry.node)
            troubles -= {"pause", "recovering"}  # that process is gone
        self._look(entry.time_us)

    def _on_recover(self, entry: RecoverEvent) -> None:
        if entry.refused is not None:
            self._troubles.setdefault(entry.node, set()).add("crash")
            self._look(entry.time_us)

    def _on_primary(self, entry: PrimaryEvent) -> None:
        if not entry.time_us and entry.primary in self._stopped:  # it was to lead from the start
            self._has_primary_failed = True
        if entry.primary == entry.node:
            is_false = any(map(self._leads, self._believers - {entry.node}))
            self.elections.append((entry.time_us, is_false))
            self._believers.add(entry.node)
        else:
            self._believers.discard(entry.node)
        self._look(entry.time_us)

    def _look(self, now_us: int) -> None:
        """Note whether there is a leader from now on."""
        has_leader = any(map(self._leads, self._believers))
        if has_leader and self._without_since_us is not None:
            self.leaderless.append((self._without_since_us, now_us))
            self._without_us += now_us - self._without_since_us
            self._without_since_us = None
        elif not has_leader and self._without_since_us is None:
            self._without_since_us = now_us
        for observer in self.on_change:
            observer(now_us)

    def row(self, warm_up_us: int, end_us: int) -> dict[str, Any]:
        """Return the columns. Of a time without a leader, the part after the warm-up counts."""
        self._look(end_us)
        without = [*self.leaderless]
        if self._without_since_us is not None:
            without.append((self._without_since_us, end_us))
        lengths_us = [end - max(start, warm_up_us) for start, end in without]
        first_us = max(warm_up_us, 1)  # a node that leads from the start was not elected
        elections = [is_false for at_us, is_false in self.elections if at_us >= first_us]
        has_other_failed = self.elections and not self._stopped.isdisjoint(self._candidates)
        applies = self._has_primary_failed or has_other_failed
        return {
            "primary_failed": float(self._has_primary_failed) if applies else None,
            "leader_changes": len(elections),
            "false_elections": sum(elections),
            "leaderless_us": np.array([one for one in lengths_us if one > 0], dtype=np.int64),
        }
