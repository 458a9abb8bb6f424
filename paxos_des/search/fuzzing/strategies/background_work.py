"""Recognises the background work of nodes, such as group commits and checkpoints, by its timers.

A *task* is a short timer. While it runs, its node is halfway through some work: it holds a batch
that it has not stored, or has applied part of a command. A *chore* is a longer timer that has made
its node write or begin a task, but never send, as that of a periodic checkpoint does.

A SimPy process waits on timers too, so handlers and processes look the same here.
"""

import re
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.steps import SendStep
from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.node.runtime.timers import Timer
from paxos_des.sim.events import SendEvent

_NUMBER = re.compile(r"-?\d+")


def _type_of(cause: object) -> str:
    """Return what timers or messages have in common if they differ only in slots and the like."""
    if isinstance(cause, Timer):
        return _NUMBER.sub("", cause.name)
    return type(cause.message if isinstance(cause, SendEvent) else cause).__name__


class _Task(NamedTuple):
    type: str
    overlaps: set[str]  # the types of the tasks that have run beside it
    is_of_chore: bool  # a chore has begun it, perhaps through other tasks


class NodeWrite(NamedTuple):
    """A write that has just begun."""

    node: NodeId
    item: str
    overlaps: frozenset[str]  # of the task that makes it, if any
    is_of_chore: bool


class BackgroundWork:
    """Watches the servers of a cluster that has not started. This does not change the run.

    `on_task` gets a node that begins a task, and the types of the task and its cause.
    """

    def __init__(
        self,
        cluster: Cluster,
        longest_task_us: int,
        on_task: Callable[[NodeId, tuple[str, str]], object],
        on_write: Callable[[NodeWrite], object],
    ) -> None:
        self._env, self._machines = cluster.env, cluster.machines
        self._longest_task_us = longest_task_us
        self._on_task, self._on_write = on_task, on_write
        servers = cluster.scenario.roles.servers
        # By node and timer, the latest task, and when each longer timer is due.
        self._tasks: dict[NodeId, dict[Timer, _Task]] = {name: {} for name in servers}
        self._due_us: dict[NodeId, dict[Timer, int]] = {name: {} for name in servers}
        self._working: set[Timer] = set()  # they have caused a write or a task
        self._sending: set[Timer] = set()
        for name in servers:
            machine = cluster.machines[name]
            machine.timers.on_set = partial(self._note_timer, name)
            if machine.stable_storage is not None:
                machine.stable_storage.write_observers += (partial(self._note_write, name),)

    def tasks(self, node: NodeId) -> frozenset[str]:
        """Return the types of the node's unfinished tasks."""
        return frozenset(task.type for task in self._unfinished(node))

    def chores_due_us(self, node: NodeId) -> list[int]:
        """Return when each of the node's chores is due."""
        timers, found = self._machines[node].timers, []
        for timer in list(self._due_us[node]):
            if not timers.is_running(timer):
                del self._due_us[node][timer]
            elif timer in self._working and timer not in self._sending:
                found.append(self._due_us[node][timer])
        return found

    def note_step(self, step: SendStep) -> None:
        if isinstance(step.cause, Timer):
            self._sending.add(step.cause)

    def _unfinished(self, node: NodeId) -> list[_Task]:
        """Return the tasks whose timers run. Forget the others, unless one is ending just now."""
        tasks, timers, cause = self._tasks[node], self._machines[node].timers, self._cause(node)
        found = []
        for timer in list(tasks):
            if timers.is_running(timer):
                found.append(tasks[timer])
            elif timer != cause:
                del tasks[timer]
        return found

    def _cause(self, node: NodeId) -> object:
        machine = self._machines[node]
        return (machine.outbox or machine).cause[0]

    def _note_timer(self, node: NodeId, timer: Timer, after_us: int) -> None:
        if after_us > self._longest_task_us:
            self._tasks[node].pop(timer, None)
            self._due_us[node][timer] = self._env.now + after_us
            return
        task = _Task(_type_of(timer), set(), self._note_work(node).is_of_chore)
        for other in self._unfinished(node):
            other.overlaps.add(task.type)
            task.overlaps.add(other.type)
        self._due_us[node].pop(timer, None)
        self._tasks[node][timer] = task
        self._on_task(node, (task.type, _type_of(self._cause(node))))

    def _note_write(self, node: NodeId, write: Write) -> None:
        work, item = self._note_work(node), write[0][0]
        self._on_write(NodeWrite(node, item, frozenset(work.overlaps), work.is_of_chore))

    def _note_work(self, node: NodeId) -> _Task:
        """Note that the node's present step does work. Return its task, or else a blank one."""
        cause = self._cause(node)
        if not isinstance(cause, Timer):
            return _Task("", set(), is_of_chore=False)
        self._working.add(cause)
        return self._tasks[node].get(cause) or _Task("", set(), cause not in self._sending)
