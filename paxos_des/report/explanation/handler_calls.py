"""Records each call of a handler: its cause, the lines that it runs, what it changes and sends."""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property, partial
from math import inf
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId, group_of
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.timers import Timer
from paxos_des.program_hooks import program_hooks
from paxos_des.report.differences import Update, updates_between
from paxos_des.report.explanation.code_lines import CodeLine, LineTracer
from paxos_des.report.explanation.waits import InboxWatcher, ProcessWait
from paxos_des.report.snapshots import Scopes, node_attributes, snapshot_of
from paxos_des.report.value_text import describe_data
from paxos_des.sim import events
from paxos_des.sim.events import DurableEvent, SendEvent, TraceEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.ordered_network import ConnectionReset
from paxos_des.sim.storage import LostWrite
from paxos_des.sim.trace import observe_all_data

START, RESTART, OTHER, CHECK = "start", "restart", "", "(check)"
_NO_OUTPUTS = (
    SendEvent, DurableEvent, events.DeliverEvent, events.DropEvent, events.TimerEvent,
    events.NemesisEvent, events.EndEvent, *events.STOPS, *events.CONTINUES, events.DuplicateEvent,
)  # fmt: skip

_SENT_MAX = 500  # a storm has many more
_WORK_MAX = 10_000_000
"""Lines of a call times characters of its node's state, up to which each line gets a snapshot."""

Attributes = dict[str, Any]


@dataclass(eq=False, repr=False)
class HandlerCall:
    """All that a node does because of one message or timer, also after it has waited for its disk.

    Lines and attributes are known only if it `is_watched`.
    """

    number: int
    node: NodeId
    at_us: int
    event: int  # the index of its cause in the trace
    kind: str  # the type of the message, `timer NAME`, or a constant of this module
    previous: "HandlerCall | None"  # of the same node
    is_watched: bool
    envelope: SendEvent | None = None
    source: "HandlerCall | None" = None  # it has sent the message
    before: Attributes = field(default_factory=dict)  # of a restart: before the crash
    after: Attributes = field(default_factory=dict)
    lines: list[CodeLine] = field(default_factory=list)
    outputs: list[Any] = field(default_factory=list)  # events of the trace
    loses_output: bool = False  # in a crash, while it waits for the disk
    answers: "list[HandlerCall] | None" = None  # see `earlier_answers`
    ended: frozenset[str] = frozenset()  # the variables of functions that return in it
    kept: int = 0  # if its message stays in the inbox: how many of that type are there
    taken: "list[HandlerCall]" = field(default_factory=list)  # their messages leave the inbox
    waits: Sequence[ProcessWait] = ()  # after it
    crash_us: float = inf  # if it is the last of a life

    @property
    def message(self) -> Any:  # noqa: ANN401 - any protocol's
        return self.envelope and self.envelope.message

    @property
    def sender(self) -> NodeId:
        return "" if self.envelope is None else self.envelope.node

    @property
    def question(self) -> "HandlerCall | None":
        """The call of this node whose message a peer has answered with this one, to it alone."""
        asking = self.source.source if self.source and self.is_from_peer else None
        if asking is None or asking.node != self.node or self.source is None:
            return None
        alike = (one for one in self.source.sent if type(one.message) is type(self.message))
        return asking if all(one.to == (self.node,) for one in alike) else None

    @cached_property
    def is_of_client(self) -> bool:
        return group_of(self.node) == "client"

    @cached_property
    def is_from_peer(self) -> bool:
        return self.source is not None and not self.source.is_of_client

    @cached_property
    def updates(self) -> list[Update]:
        return updates_between(self.before, self.after)

    @cached_property
    def lasting_updates(self) -> list[Update]:
        """The changes, in which a variable of a function that is called anew has no old value."""
        anew = {name: one for name, one in self.after.items() if name in self.ended}
        others = [one for one in self.updates if one.path[0] not in self.ended]
        return others + updates_between({}, anew)

    @cached_property
    def sent(self) -> list[SendEvent]:
        return [one for one in self.outputs if type(one) is SendEvent][:_SENT_MAX]

    @cached_property
    def learned(self) -> list[events.LearnEvent]:
        return [one for one in self.outputs if type(one) is events.LearnEvent]

    @cached_property
    def replies(self) -> list[SendEvent]:
        return [one for one in self.sent if type(one.message) is messages.Reply]

    @property
    def has_result(self) -> bool:
        return bool(self.learned or self.replies)

    @property
    def takes_lead(self) -> bool:
        return any(getattr(one, "primary", None) == self.node for one in self.outputs)

    @cached_property
    def names(self) -> frozenset[str]:
        """The words in the lines that it has run: it has used no attribute of another name."""
        return frozenset().union(*(line.words for line in set(self.lines)))

    @cached_property
    def shape(self) -> tuple[object, ...]:
        """What it has in common with calls that do the same with other values."""
        outputs = {type(getattr(one, "message", one)) for one in self.outputs}
        return self.kind, frozenset(outputs), frozenset(one.path[0] for one in self.updates)

    def earlier(self) -> Iterator["HandlerCall"]:
        """Yield the node's calls before this one, the last first, back to the start of its life."""
        call = self
        while call.kind != RESTART and call.previous is not None:
            call = call.previous
            yield call


class CallRecorder:
    """Watches the calls that begin within some `periods` of a run, and lists all others.

    `is_protocol` says whether a file has code of the protocol; without it, no line is recorded.
    """

    def __init__(self, periods: Sequence[range], is_protocol: Callable[[str], bool] | None) -> None:
        self.calls: list[HandlerCall] = []
        self._periods, self._is_protocol = periods, is_protocol
        self._owners: dict[int, HandlerCall] = {}  # by the index of a trace event
        self._durable: dict[int, object] = {}  # likewise, the values that were written
        self._last: dict[NodeId, HandlerCall] = {}
        self._inboxes: dict[NodeId, InboxWatcher] = {}
        self._running: set[NodeId] = set()
        self._held: dict[tuple[NodeId, int], HandlerCall] = {}  # by number in the node's outbox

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
        calls = (last, *last.earlier())
        return next((it for it in calls if any(one.new == value for one in it.updates)), last)

    @contextmanager
    def _recording(self, machine: Machine, item: object) -> Iterator[None]:
        call, outbox = self._begin(machine, item), machine.outbox
        holds = outbox.holds if outbox else 0
        self._running.add(call.node)
        scopes = Scopes(machine.node) if call.is_watched and call.kind != RESTART else None
        outer = sys.gettrace()
        is_protocol = self._is_protocol if call.is_watched and call.kind != CHECK else None
        if is_protocol is not None:
            sys.settrace(LineTracer(is_protocol, self._line_observer(call, machine)))
        try:
            yield
        except BaseException:
            call.is_watched, call.before, call.after = False, {}, {}  # the node is half changed
            raise
        finally:
            if is_protocol is not None:
                sys.settrace(outer)
            self._running.discard(call.node)
        for number in range(holds, outbox.holds if outbox else 0):
            self._held[call.node, number] = call
        if call.is_watched:
            call.after = state_of(machine, call.before)
        if call.crash_us == inf and (inbox := machine.runtime.inbox):
            call.ended = scopes.ended() if scopes else frozenset()
            if call.node not in self._inboxes or self._inboxes[call.node].inbox is not inbox:
                self._inboxes[call.node] = InboxWatcher(inbox)
            self._inboxes[call.node].note(call)

    def _line_observer(self, call: HandlerCall, _: Machine) -> Callable[[CodeLine, str], object]:
        return lambda line, event: call.lines.append(line) if event == "line" else None

    def _begin(self, machine: Machine, item: object) -> HandlerCall:
        node, now_us, index = machine.name, machine.env.now, self._cluster.trace.events
        previous = self._last.get(node)
        is_watched = group_of(node) != "client" and any(now_us in one for one in self._periods)
        call = HandlerCall(len(self.calls), node, now_us, index - 1, OTHER, previous, is_watched)
        if isinstance(item, SendEvent):
            call.kind, call.envelope = type(item.message).__name__, item
            call.source = self._owners.get(getattr(item, "message_id", item.index))
        elif isinstance(item, Timer):
            name = describe_data(machine.runtime.timer_names.get(item, item.name))
            call.kind, call.event = f"timer {name}", index
        elif isinstance(item, partial) and "is_restart" in item.keywords:
            call.kind = RESTART if item.keywords["is_restart"] else START
        elif isinstance(item, partial) and item.func != machine.runtime.call:
            call.kind = OTHER if program_hooks().is_program(machine.node) else CHECK
        if is_watched and previous is not None:
            call.before = previous.after if previous.is_watched else state_of(machine, {})
        self.calls.append(call)
        self._last[node] = call
        return call

    def _on_crash(self, event: TraceEvent) -> None:
        if last := self._last.get(event.node):
            last.crash_us = min(last.crash_us, event.time_us)
        for key in [one for one in self._held if one[0] == event.node]:
            self._held.pop(key).loses_output = True

    def _on_output(self, event: object) -> None:
        if not isinstance(event, TraceEvent):  # an exception that a `Program` tolerates
            return
        call = self._last.get(event.node)
        content = getattr(event, "message", None) or getattr(event, "what", None)
        is_of_simulator = isinstance(content, ConnectionReset | LostWrite)
        if call is None or is_of_simulator or event.index in self._owners:
            return
        outbox = self._cluster.machines[event.node].outbox
        if isinstance(event, DurableEvent):
            if event.node not in self._running:
                self._durable[event.index] = event.value
        elif event.node in self._running or type(event) is events.ErrorEvent:
            call.outputs.append(event)
        elif outbox and (event.node, outbox.released - 1) in self._held:
            call = self._held.pop((event.node, outbox.released - 1))
            call.outputs.append(event)
        else:
            return
        self._owners[event.index] = call


class LineFinder(CallRecorder):
    """Finds, in a repetition of the run, which line of some calls makes each change and output."""

    def __init__(self, calls: Sequence[HandlerCall], is_protocol: Callable[[str], bool]) -> None:
        super().__init__([range(one.at_us, one.at_us + 1) for one in calls], is_protocol)
        # By the number of the call, in order. An output is the name of a method of `Node`.
        self.effects: dict[int, list[tuple[CodeLine, Update | str]]] = {
            one.number: [] for one in calls if len(one.lines) * len(repr(one.after)) <= _WORK_MAX
        }

    def _line_observer(
        self, call: HandlerCall, machine: Machine
    ) -> Callable[[CodeLine, str], object]:
        if call.number not in self.effects:
            return lambda *_: None
        effects, state = self.effects[call.number], state_of(machine, {})
        running: CodeLine | None = None

        def observe(line: CodeLine, event: str) -> None:
            nonlocal state, running
            before, state = state, state_of(machine, state)
            effects.extend((running or line, one) for one in updates_between(before, state))
            effects.append((line, event))
            running = line

        return observe


def state_of(machine: Machine, earlier: Attributes) -> Attributes:
    found = node_attributes(machine.node)
    return {
        name: snapshot_of(one, earlier.get(name), has_private=True) for name, one in found.items()
    }
