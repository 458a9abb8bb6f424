"""Numbers the steps of a run, and records what happens in them."""

# ruff: noqa: ANN401 - data of any protocol

import sys
from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from math import inf
from types import CodeType, FrameType
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.node.runtime.inbox import TIMEOUT
from paxos_des.node.runtime.timers import Timer
from paxos_des.report.differences import updates_between, value_at
from paxos_des.report.snapshots import is_same, node_attributes, snapshot_of
from paxos_des.report.steps.handler_calls import (
    OTHER,
    RESTART,
    START,
    HandlerCall,
    HeldOutput,
    StepCode,
    TimerSetting,
)
from paxos_des.report.steps.lookups import Place
from paxos_des.report.steps.node_states import Attributes, NodeStates, copier_for
from paxos_des.report.steps.protocol_code import ProtocolCode
from paxos_des.report.steps.tracer import CHECKS, CodeTracer, RanLine
from paxos_des.report.steps.waits import InboxWatcher
from paxos_des.report.value_text import describe_data
from paxos_des.sim import events
from paxos_des.sim.events import DurableEvent, SendEvent, TraceEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.ordered_network import ConnectionReset
from paxos_des.sim.storage import LostWrite
from paxos_des.sim.trace import observe_all_data

_NO_OUTPUTS = (
    SendEvent, DurableEvent, events.DeliverEvent, events.DropEvent, events.TimerEvent,
    events.NemesisEvent, events.EndEvent, *events.STOPS, *events.CONTINUES, events.DuplicateEvent,
)  # fmt: skip
_ITEMS_MAX = 2_000_000
"""Items that the snapshots of one step's lines may look at: about a second's work."""


@dataclass(frozen=True)
class Attention:
    """Which steps get how much of a recorder's time. By default, it only lists them.

    A snapshot takes as long as a node's state is large. If each step got a whole one, the time
    would grow faster than the run.
    """

    periods: Sequence[range] = ()
    """Times in which steps get snapshots, and in which their code is followed."""
    watched: Container[int] = ()
    """The numbers of further steps that get snapshots."""
    outlined: Container[int] = ()
    """Steps whose snapshots leave out each collection with more than `OUTLINE_ITEMS_MAX` items."""
    detailed: Container[int] = ()
    """Steps in which each line gets its values."""
    code: ProtocolCode | None = None
    """Without it, no code is followed."""
    checks: Container[CodeType] = ()
    """The kinds of checks that are followed at `checked_us`: see `CodeTracer`."""
    checked_us: int | None = None


NO_ATTENTION = Attention()
OUTLINE_ITEMS_MAX = 64


class CallRecorder:
    """Records the calls of all handlers. Pass `watch` to `simulate` as `extend`."""

    def __init__(self, attention: Attention) -> None:
        self.calls: list[HandlerCall] = []
        self.states = NodeStates()
        self.learned_values: dict[int, Any] = {}  # as the nodes gave them, by the event's index
        self.attention = attention
        self._owners: dict[int, HandlerCall] = {}  # by the index of a trace event
        self._durable: dict[int, object] = {}  # likewise, the values that were written
        self._last: dict[NodeId, HandlerCall] = {}
        self._inboxes: dict[NodeId, InboxWatcher] = {}
        self._running: dict[NodeId, _StepObserver] = {}
        self._held: dict[tuple[NodeId, int], HeldOutput] = {}  # by number in the node's outbox
        self._at_crash: dict[NodeId, Attributes] = {}
        self._timers = defaultdict[NodeId, dict[Timer, TimerSetting]](dict)

    def watch(self, cluster: Cluster) -> None:
        self._cluster = cluster
        for machine in cluster.machines.values():
            machine.surround_inputs(partial(self._recording, machine))
        cluster.trace.observe(events.CrashEvent, self._on_crash)
        observe_all_data(cluster.trace.observers, self._on_output)
        for kind in set(events.event_types().values()).difference(_NO_OUTPUTS):
            cluster.trace.observe(kind, self._on_output)

    def owner(self, index: int) -> HandlerCall | None:
        """Return the call that has caused an event of the trace."""
        last = self._owners.get(index)
        if last is None or index not in self._durable:
            return last
        value = snapshot_of(self._durable[index])
        for call in (last, *last.earlier()):
            if any(is_same(update.new, value) for update in call.updates):
                return call
        return last

    @contextmanager
    def _recording(self, machine: Machine, item: object) -> Iterator[None]:
        kind = self._kind_of(machine, item)
        if kind is None:
            with self._checking(machine):
                yield
            return
        call = self._begin(machine, item, kind)
        items_max = self._items_max(call)
        before = self.states.of(machine.node, items_max) if call.is_watched else None
        if before is not None:
            call.before = before.values
        if before is not None and kind == RESTART and call.previous is not None:
            call.before = self._at_crash.pop(call.node, call.previous.after)
        observer = self._running[call.node] = _StepObserver(self, machine, call)
        try:
            with self._tracing(observer):
                yield
        finally:
            del self._running[call.node]
            observer.note_effects(None)
            self.states.note_step(call.node)
            call.after = call.before  # if the step does not end, the node is half changed
        if before is not None:
            after = self.states.of(machine.node, items_max)
            call.after, call.ended = after.values, before.ended_in(after)
        if call.crash_us == inf and (inbox := machine.runtime.inbox):
            if call.node not in self._inboxes or self._inboxes[call.node].inbox is not inbox:
                self._inboxes[call.node] = InboxWatcher(inbox)
            self._inboxes[call.node].note(call)

    @contextmanager
    def _checking(self, machine: Machine) -> Iterator[None]:
        """Add a call of checks between two steps to the earlier step, whose result they judge."""
        if not self.calls or self._running:
            yield
            return
        observer = self._running[machine.name] = _StepObserver(self, machine, self.calls[-1])
        try:
            with self._tracing(observer):
                yield
        finally:
            del self._running[machine.name]

    @contextmanager
    def _tracing(self, observer: "_StepObserver") -> Iterator[None]:
        attention, call, now_us = self.attention, observer.call, self._cluster.env.now
        has_checks = observer.is_detailed or now_us == attention.checked_us
        is_followed = call.is_watched and any(now_us in one for one in attention.periods)
        if attention.code is None or not (is_followed or has_checks):
            yield
            return
        checks = attention.checks if has_checks else ()
        tracer, outer = CodeTracer(attention.code, observer, checks), sys.gettrace()
        sys._getframe().f_trace_opcodes = True  # Python 3.12 needs that before `settrace`
        sys.settrace(tracer)
        try:
            yield
        finally:
            sys.settrace(outer)
            _add_code(call.code, tracer)

    def _kind_of(self, machine: Machine, item: object) -> str | None:
        """Return the `kind` of the step in which a node handles an item; None if checks run."""
        if isinstance(item, SendEvent):
            return type(item.message).__name__
        if isinstance(item, Timer):
            return f"timer {timer_name(machine, item)}"
        if isinstance(item, partial) and "is_restart" in item.keywords:
            return RESTART if item.keywords["is_restart"] else START
        is_check = isinstance(item, partial) and getattr(item.func, "__code__", None) in CHECKS
        return None if is_check else OTHER

    def _begin(self, machine: Machine, item: object, kind: str) -> HandlerCall:
        node, index = machine.name, self._cluster.trace.events
        number, now_us = len(self.calls) + 1, machine.env.now
        call = HandlerCall(number, node, now_us, index - 1, kind, self._last.get(node))
        call.is_watched = not call.is_of_client and self._items_max(call) > 0
        if isinstance(item, SendEvent):
            call.envelope = item
            call.source = self._owners.get(getattr(item, "message_id", item.index))
        elif isinstance(item, Timer):
            call.event, call.timer = index, self._timers[node].pop(item, None)
            if call.timer is not None:
                call.timer.fires_in = number
        self.calls.append(call)
        self._last[node] = call
        return call

    def _items_max(self, call: HandlerCall) -> float:
        """Return the size of the largest collection that a step's snapshots have; 0 for none."""
        attention = self.attention
        is_in_period = any(call.at_us in period for period in attention.periods)
        if is_in_period or call.number in attention.watched or call.number in attention.detailed:
            return inf
        return OUTLINE_ITEMS_MAX if call.number in attention.outlined else 0

    def note_timer(self, call: HandlerCall, machine: Machine, timer: Timer) -> TimerSetting:
        setting = TimerSetting(timer_name(machine, timer), call.number)
        self._timers[call.node][timer] = setting
        return setting

    def note_held(self, call: HandlerCall, number: int) -> HeldOutput:
        held = self._held[call.node, number] = HeldOutput(call)
        return held

    def _on_crash(self, event: TraceEvent) -> None:
        if last := self._last.get(event.node):
            last.crash_us = min(last.crash_us, event.time_us)
        for key in [one for one in self._held if one[0] == event.node]:
            held = self._held.pop(key)
            held.lost_us = held.call.lost_output_us = event.time_us
        self._timers.pop(event.node, None)
        self._at_crash.pop(event.node, None)
        has_snapshots = self.attention.periods or self.attention.detailed
        if has_snapshots and last and not last.is_of_client and event.node not in self._running:
            self._at_crash[event.node] = self.states.of(
                self._cluster.machines[event.node].node
            ).values

    def _on_output(self, event: object) -> None:
        if not isinstance(event, TraceEvent):  # an exception that a `Program` tolerates
            return
        observer = self._running.get(event.node)
        call = observer.call if observer else self._last.get(event.node)
        content = getattr(event, "message", None) or getattr(event, "what", None)
        is_of_simulator = isinstance(content, ConnectionReset | LostWrite)
        if call is None or is_of_simulator or event.index in self._owners:
            return
        outbox = self._cluster.machines[event.node].outbox
        if isinstance(event, DurableEvent):
            if observer is None:
                self._durable[event.index] = event.value
        elif observer is not None:
            call.outputs.append(event)
            observer.outputs.append(event)
        elif type(event) is events.ErrorEvent:
            call = self._last_failed_check(event) or call
            call.outputs.append(event)
        elif outbox and (held := self._held.pop((event.node, outbox.released - 1), None)):
            call, held.event = held.call, event
            call.outputs.append(event)
        else:
            return
        self._owners[event.index] = call
        if type(event) is events.LearnEvent:
            given, recorded = self._cluster.roster.last_learned.get(event.slot, (None, None))
            self.learned_values[event.index] = given if recorded is event.value else event.value

    def _last_failed_check(self, event: events.ErrorEvent) -> HandlerCall | None:
        """Return the step after which a function of `eventually` was last seen to fail."""
        calls = () if event.check == "no-exceptions" else reversed(self.calls)
        return next((one for one in calls if any(it.is_check for it in one.code.calls)), None)


def timer_name(machine: Machine, timer: Timer) -> str:
    if timer == TIMEOUT and machine.runtime.inbox and machine.runtime.inbox.run:
        return "run (process)"
    return describe_data(machine.runtime.timer_names.get(timer, timer.name))


def _add_code(code: StepCode, tracer: CodeTracer) -> None:
    """Add what a tracer has seen. Of a check that is called again, the last call counts."""
    again = {call.function for call in tracer.calls if call.is_check}
    code.calls = [call for call in code.calls if not (call.is_check and call.function in again)]
    code.calls += tracer.calls
    code.is_complete &= tracer.is_complete
    code.without_source = (*code.without_source, *tracer.without_source)


class _StepObserver:
    """Tells a tracer what the node of one step has, and what it has done in each line."""

    def __init__(self, recorder: CallRecorder, machine: Machine, call: HandlerCall) -> None:
        self.call, self._recorder, self._machine = call, recorder, machine
        self.is_detailed = call.number in recorder.attention.detailed
        self.outputs: list[Any] = []  # since the last line
        self._holds = machine.outbox.holds if machine.outbox else 0
        self._timer_order = max(machine.timers._running.values(), default=-1)
        self._copier = copier_for(machine.node) if self.is_detailed else None
        self._attributes: Attributes = {}
        self._items = 0
        if self.is_detailed and not call.is_of_client:
            self._attributes = self._copy_attributes()
        self._at_start = (
            call.before | self._attributes if call.kind != RESTART else self._attributes
        )

    def place_of(self, value: object) -> Place | None:
        return self._recorder.states.place_of(value)

    def place_of_variable(self, frame: FrameType, name: str) -> Place | None:
        return self._recorder.states.place_of_variable(frame, name)

    def has_changed(self, place: Place) -> bool:
        if not self.is_detailed or place.node != self.call.node or not place.path:
            return False
        present = self._attributes
        if place.path[0] not in present:
            present = {place.path[0]: self.snapshot(self._recorder.states.variable_at(place))}
        return not is_same(value_at(self._at_start, place.path), value_at(present, place.path))

    def is_attribute(self, value: object) -> bool:
        return self._copier is None or id(value) in self._copier.places

    def snapshot(self, value: object) -> Any:
        return None if self._copier is None else self._copier.copy(value)

    def note_effects(self, line: RanLine | None) -> bool:
        if line is not None and not self.is_detailed:
            return True
        outputs, self.outputs = [*self.outputs, *self._new_holds(), *self._new_timers()], []
        if line is not None:
            before, self._attributes = self._attributes, self._copy_attributes()
            line.updates += updates_between(before, self._attributes)
            line.outputs += outputs
        return self._items <= _ITEMS_MAX

    def _copy_attributes(self) -> Attributes:
        node = self._machine.node
        self._items += self._copier.items if self._copier else 0
        self._copier = copier_for(node)
        return self._copier.copy_attributes(node_attributes(node), self._attributes)

    def _new_holds(self) -> Iterator[HeldOutput]:
        outbox = self._machine.outbox
        while outbox and self._holds < outbox.holds:
            yield self._recorder.note_held(self.call, self._holds)
            self._holds += 1

    def _new_timers(self) -> list[TimerSetting]:
        new = []
        for timer, order in reversed(self._machine.timers._running.items()):
            if order <= self._timer_order:
                break
            new.append((timer, order))
        self._timer_order = new[0][1] if new else self._timer_order
        return [self._recorder.note_timer(self.call, self._machine, one) for one, _ in new[::-1]]
