"""Watches a run for the run page: what each node knows after each event, which overrides are used
when, and which checks break first.
"""

from collections import defaultdict
from typing import Any, NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.checks.suite import CHECKS, CheckSuite
from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accept, Accepted, Nack, Prepare, Promise
from paxos_des.paxos.types import Slot
from paxos_des.report.page.node_state import Line, state_of
from paxos_des.runtime.events import InstallEvent, TruncateEvent
from paxos_des.sim.choices import ChoiceKey
from paxos_des.sim.events import (
    CONTINUES,
    STOPS,
    DeliverEvent,
    DuplicateEvent,
    EndEvent,
    InvokeEvent,
    LearnEvent,
    PrimaryEvent,
    RecoverEvent,
    RestartEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
)
from paxos_des.sim.machine import Machine, State


class StateChange(NamedTuple):
    """What a node knows about a slot from an event on: see `state_of`."""

    event: int
    node: NodeId
    slot: Slot | None
    lines: tuple[Line, ...]


STATUS: dict[State, str] = {
    "up": "", "failed": "ignores messages", "paused": "paused", "down": "down",
    "refused": "down: it refused to start again",
}  # fmt: skip
"""By state of a machine: what is wrong with its node."""


class Recorder:
    """Collects what the trace of a run does not say. Pass `watch` to `simulate` as `extend`.

    It asks the node that has just handled something, when the next event begins, about the slots
    that this may have changed. With `has_all_checks`, it runs all checks too, which do not stop the
    run.
    """

    def __init__(self, *, has_all_checks: bool) -> None:
        self.changes: list[StateChange] = []  # of the states of all nodes, in order
        # For each override, the number of the trace event at which it was used.
        self.used: dict[ChoiceKey, int] = {}
        self._has_all_checks = has_all_checks
        self._suite: CheckSuite | None = None
        self._machines: dict[NodeId, Machine] = {}
        self._states: defaultdict[NodeId, dict[Slot | None, tuple[Line, ...]]] = defaultdict(dict)
        self._slots: dict[int, Slot | None] = {}  # of each message
        self._status: dict[NodeId, str] = {}
        self._since = 0
        self._touched: dict[tuple[NodeId, Slot | None], None] = {}

    def watch(self, cluster: Cluster) -> None:
        trace = cluster.trace
        if self._has_all_checks:
            self._suite = make_check_suite(cluster.scenario, CHECKS, trace)
        cluster.choices.on_used = lambda key: self.used.setdefault(key, trace.events - 1)
        self._machines = cluster.machines
        for name, machine in cluster.machines.items():
            machine.trace_each_delivery()
            self._touched[name, None] = None
        for kind in (DeliverEvent, TimerEvent, EndEvent, RecoverEvent, *STOPS, *CONTINUES):
            trace.observe(kind, self._on_event)
        trace.observe(TruncateEvent, self._on_truncated)
        trace.observe(InstallEvent, self._on_truncated)
        for message in (Prepare, Promise, Accept, Accepted, Nack):
            trace.observe(message, self._on_send)
        for effect in (LearnEvent, Phase1CompleteEvent, PrimaryEvent, InvokeEvent):
            trace.observe(effect, self._on_effect)
        trace.observe(DuplicateEvent, self._on_duplicate)

    @property
    def first_violation(self) -> Violation | None:
        """The first violation of any check; None if there was none, or they did not run."""
        violations = () if self._suite is None else self._suite.violations
        return min(
            violations, key=lambda one: (one.time_us, max(one.evidence, default=0)), default=None
        )

    def _on_event(self, event: TraceEvent) -> None:
        for node, slot in self._touched:
            self._look(node, slot)
        self._touched.clear()
        self._since, node = event.index, event.node
        kind = type(event)
        if kind is EndEvent:
            return
        self._touched[node, None] = None
        if kind is DeliverEvent:
            slot = self._slots.get(event.message_id)  # type: ignore[attr-defined]
            if slot is not None:
                self._touched[node, slot] = None
            machine = self._machines[node]
            if machine.disk is not None and isinstance(machine.node, Leader):
                # It may propose in the next slot, and tell nobody before that is on its disk.
                self._touched[node, machine.node.next_slot] = None
        elif kind is not TimerEvent:
            machine = self._machines[node]
            is_starting = kind is RestartEvent  # it is still down
            state: State = "failed" if machine.is_failed else "up"
            self._status[node] = STATUS[state if is_starting else machine.state]
            # Memory may be lost, or read from the disk.
            self._touched.update({(node, slot): None for slot in self._states[node]})

    def _on_send(self, event: SendEvent) -> None:
        slot = event.message.slot
        self._slots[event.index] = slot
        self._touched[event.node, slot] = None

    def _on_truncated(self, event: Any) -> None:  # noqa: ANN401 - an event that says below which slot
        """Look again at all slots that the node no longer keeps."""
        below = event.below if isinstance(event, TruncateEvent) else event.slot
        slots = (slot for slot in self._states[event.node] if slot is not None and slot < below)
        self._touched.update({(event.node, slot): None for slot in slots})

    def _on_duplicate(self, event: DuplicateEvent) -> None:
        self._slots[event.index] = self._slots.get(event.message_id)

    def _on_effect(self, event: TraceEvent) -> None:
        self._touched[event.node, getattr(event, "slot", None)] = None

    def _look(self, node: NodeId, slot: Slot | None) -> None:
        status = self._status.get(node)
        lines: tuple[Line, ...] = ((status, None),) if status and slot is None else ()
        if status not in (STATUS["down"], STATUS["refused"]):
            lines += state_of(self._machines[node].node, slot)
        states = self._states[node]
        if states.get(slot, ()) != lines:
            states[slot] = lines
            self.changes.append(StateChange(self._since, node, slot, lines))
