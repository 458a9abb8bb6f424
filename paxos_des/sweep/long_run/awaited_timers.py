"""Finds the pending timers of servers that may still change how a cluster copes with a fault.

A timer is not worth waiting for if it is *routine*, which means that it also fires or lingers in a
healthy cluster. Nor is it once it has fired or been reset since the fault, unless it has grown, as
a back-off does. Names only tell timers apart.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId

GROWTH = 1.5
"""A timer counts as a new one if it is this many times as long as before."""
QUICK_US = 2_000_000
"""Every state is watched for longer than this. It also covers the time between two looks."""


class PendingTimer(NamedTuple):
    """A timer, and how long it still had to run when it was first seen."""

    node: NodeId
    timer: object
    due_us: int
    length_us: int


def timer_family(timer: object) -> str:
    """Return a timer's name without numbers, because each request or peer may have its own."""
    return re.sub(r"\d+", "", str(getattr(timer, "name", timer)))


class SlowTimers:
    """Follows the timers during one state. `routine` has the length of each routine family."""

    def __init__(self, cluster: Cluster, routine: Mapping[str, int]) -> None:
        self._cluster, self._routine = cluster, routine
        self._ended_us: dict[tuple[NodeId, object], int] = {}  # the longest length of each
        self.pending: dict[int, PendingTimer] = {}  # by their numbers in the event queue

    def look(self) -> None:
        """Update `pending`."""
        env, machines = self._cluster.env, self._cluster.machines
        clients = self._cluster.scenario.client_names
        before, self.pending = self.pending, {}
        for due_us, event in env.timed_events():
            if event.kind != "timer" or event.node in clients or machines[event.node].is_idle:
                continue
            if event.number in before:
                self.pending[event.number] = before.pop(event.number)
            elif (length_us := due_us - env.now) > QUICK_US:
                timer = PendingTimer(event.node, event.content, due_us, length_us)
                self.pending[event.number] = timer
        for ended in before.values():
            key = ended.node, ended.timer
            self._ended_us[key] = max(self._ended_us.get(key, 0), ended.length_us)

    def last_awaited(self) -> PendingTimer | None:
        """Return the latest of the timers that are worth waiting for."""
        awaited = filter(self._is_new, self.pending.values())
        return max(awaited, key=lambda timer: timer.due_us, default=None)

    def _is_new(self, pending: PendingTimer) -> bool:
        known_us = max(
            self._routine.get(timer_family(pending.timer), 0),
            self._ended_us.get((pending.node, pending.timer), 0),
        )
        return pending.length_us > GROWTH * known_us + QUICK_US


def too_slow(timer: PendingTimer) -> str:
    return f"a timer of {timer.node} is due after the runs stop watching (raise horizon)"
