"""Watches a run for the run page: what each node knows after each event, which overrides are used
when, and which checks break first.
"""

from collections import defaultdict
from math import inf
from typing import Any

from paxos_des.checks.check import Violation
from paxos_des.checks.suite import Suite
from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.narrator import Narrator
from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.node.runtime.client import Client
from paxos_des.node.runtime.commands import Slot
from paxos_des.program_hooks import ThreadState
from paxos_des.report.differences import Update
from paxos_des.report.steps.call_recorder import NO_ATTENTION, Attention, CallRecorder
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.sim.choices import ChoiceKey
from paxos_des.sim.events import (
    CONTINUES,
    STOPS,
    DeliverEvent,
    EndEvent,
    InvokeEvent,
    LearnEvent,
    PrimaryEvent,
    RecoverEvent,
    RestartEvent,
    TimerEvent,
    TraceEvent,
)
from paxos_des.sim.machine import Machine, State

Line = tuple[str, Any]
"""Words, and the value that follows them; None if none does."""

REQUESTS_SHOWN = 2
STATUS: dict[State, str] = {
    "up": "", "failed": "ignores messages", "paused": "paused", "down": "down",
    "refused": "down: it refused to start again",
}  # fmt: skip
"""By state of a machine: what is wrong with its node."""


class Recorder:
    """Collects what the trace of a run does not say. Pass `watch` to `simulate` as `extend`.

    It asks the node that has just handled something, when the next event begins, about the slots
    that this may have changed. It also runs the `checks`, which do not stop the run.
    """

    has_attributes = False  # if it does, it collects `updates` and `remarks`

    def __init__(self, *, attention: Attention = NO_ATTENTION) -> None:
        # From which event on a node knows what about a slot: see `state_of`.
        self.changes: list[tuple[int, NodeId, Slot | None, tuple[Line, ...]]] = []
        # For each override, the number of the trace event at which it was used.
        self.used: dict[ChoiceKey, int] = {}
        self.calls = CallRecorder(attention)
        self.checks: tuple[str, ...] = ()
        self._suite: Suite | None = None
        self._machines: dict[NodeId, Machine] = {}
        self._states: defaultdict[NodeId, dict[Slot | None, tuple[Line, ...]]] = defaultdict(dict)
        self.updates: dict[HandlerCall, list[Update]] = {}  # also of steps that are not watched
        self.remarks: dict[HandlerCall, list[str]] = {}  # on the files and threads of a `Program`
        self.stalls: list[tuple[int, NodeId, ThreadState]] = []  # each with its time
        self.threads: dict[NodeId, list[ThreadState]] = {}  # after the node's last event
        self._status: dict[NodeId, str] = {}
        self._since = self._since_us = self._present = 0
        self.from_us = 0  # if it is later, nodes are asked only from then up to `judged_us`
        self.judged_us = inf  # the time of the violation
        self.judged_threads: dict[NodeId, list[ThreadState]] = {}
        self.named: frozenset[str] = frozenset()  # see `words_of_violation`
        self._touched: dict[tuple[NodeId, Slot | None], None] = {}

    def watch(self, cluster: Cluster) -> None:
        trace = cluster.trace
        if self.checks:
            self._suite = make_check_suite(cluster.scenario, self.checks, trace)
        cluster.choices.on_used = lambda key: self.used.setdefault(key, trace.events - 1)
        self.narrator = Narrator(cluster.scenario)
        self.narrator.watch(cluster)
        self.calls.watch(cluster)
        self._machines = cluster.machines
        for name in cluster.machines:
            self._touched[name, None] = None
        for kind in (DeliverEvent, TimerEvent, EndEvent, RecoverEvent, *STOPS, *CONTINUES):
            trace.observe(kind, self._on_event)
        for effect in (LearnEvent, PrimaryEvent, InvokeEvent):
            trace.observe(effect, self._on_effect)

    def state_of(self, node: Node, slot: Slot | None) -> tuple[Line, ...]:
        """Return what a node knows about a slot; with None, what does not belong to a slot."""
        if slot is not None or not isinstance(node, Client):
            return ()
        if len(node.asking) > REQUESTS_SHOWN:
            return ((f"waits for {len(node.asking):,} answers", None),)
        # An earlier copy of the request may be queued at another node, which can still reply.
        return tuple((f"last asked {one.leader} for", one.command) for one in node.asking.values())

    def constant_lines(self) -> frozenset[str]:
        """Return the lines that explain nothing, and are left out."""
        return frozenset()

    @property
    def first_violation(self) -> Violation | None:
        """The first violation of any check; None if there was none, or they did not run."""
        violations = () if self._suite is None else self._suite.violations
        return min(
            violations, key=lambda one: (one.time_us, max(one.evidence, default=0)), default=None
        )

    def _on_event(self, event: TraceEvent) -> None:
        self._present = event.index
        is_judged = self._since_us <= self.judged_us
        if event.time_us >= self.from_us and (is_judged or not self.from_us):
            for node, slot in self._touched:
                self._look(node, slot)
            self._touched.clear()
            if is_judged:
                self.judged_threads = dict(self.threads)
        self._since, self._since_us, node = event.index, event.time_us, event.node
        kind = type(event)
        if kind is EndEvent:
            return
        self._touched[node, None] = None
        if kind not in (DeliverEvent, TimerEvent):
            machine = self._machines[node]
            is_starting = kind is RestartEvent  # it is still down
            state: State = "failed" if machine.is_failed else "up"
            self._status[node] = STATUS[state if is_starting else machine.state]
            # Memory may be lost, or read from the disk.
            self._touched.update({(node, slot): None for slot in self._states[node]})

    def _on_effect(self, event: TraceEvent) -> None:
        self._touched[event.node, getattr(event, "slot", None)] = None

    def _look(self, node: NodeId, slot: Slot | None) -> None:
        status = self._status.get(node)
        lines: tuple[Line, ...] = ((status, None),) if status and slot is None else ()
        if status not in (STATUS["down"], STATUS["refused"]):
            lines += self.state_of(self._machines[node].node, slot)
        else:
            self.threads.pop(node, None)
        states = self._states[node]
        if states.get(slot, ()) != lines:
            states[slot] = lines
            self.changes.append((self._since, node, slot, lines))
