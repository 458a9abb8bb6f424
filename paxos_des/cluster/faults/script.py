"""Carries out the faults of a script: those that begin or end at a step of a node, that fire a
timer, or that let a client ask for something.

A step is in the middle of a handler. Faults of links, clocks and the like begin there. Any other
fault may run code of a node, so it follows in the same microsecond. If it stops the node of the
step, that node's messages are lost or held from the step on.

If a step has no `sends`, the handler still runs. `on` then affects everything it sends, while
`after` affects only messages waiting for a disk write.

A cut or crash `after` a step drops only the handler's subsequent messages. `leave` cuts links only
after the handler returns.

With `nth = "every"`, a fault can cause the very step that triggers it. Such an endless loop is
reported as an error in the scenario, not as a bug in the protocol.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from math import inf
from typing import Any

from msgspec.structs import replace

from paxos_des.cluster.faults.fault_injector import NEMESIS, FaultInjector
from paxos_des.cluster.faults.steps import SendStep, watch_steps
from paxos_des.errors import ScenarioError
from paxos_des.names import NodeId
from paxos_des.node.runtime.client import Client, ScriptedRequest
from paxos_des.node.runtime.timers import Timer
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.protocol.topology import PRIMARY
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.script_rules import operation_meant, scripted_clients
from paxos_des.scenario.triggers import Trigger
from paxos_des.sim.describe import describe_fault, describe_moment, describe_step
from paxos_des.sim.environment import ARRIVALS
from paxos_des.sim.events import (
    CONTINUES,
    STEP,
    CrashEvent,
    DuplicateEvent,
    SendEvent,
    TraceEvent,
)
from paxos_des.sim.machine import Machine
from paxos_des.sim.scripted_timers import ScriptedTimers, has_name

Action = Callable[[], object]
_BEFORE_ARRIVALS = ARRIVALS // 2
"""The order of a call after the timers and fsyncs of its instant, and before its messages."""
_MANY = 500
"""A fault that has begun so often may be the cause of a storm."""


@dataclass
class Occurrence:
    """One time that a fault of the script has begun."""

    at_us: int
    node: NodeId  # that took the step; empty for a fault at a time
    fault: Fault  # with that node in place of `it`
    has_effect: bool = False
    ended_us: int | None = None  # by `until`


@dataclass
class _Wait:
    """Waits for the step of a trigger. `on_step` gets the node that took the step."""

    number: int  # waits that one step ends take effect in this order
    trigger: Trigger
    on_step: Callable[[NodeId], object]
    from_us: int = 0
    is_after: bool = False
    until_us: float = inf  # from then on, the step would have no effect
    # A fault may cause its own step again. Once per instant, so that time goes on.
    last_us: dict[NodeId, int] = field(default_factory=dict)


class Script:
    """The scripted faults of a run. `on_request` is called for each request that is not among the
    scenario's `total_requests`.
    """

    def __init__(
        self,
        scenario: Scenario,
        machines: Mapping[NodeId, Machine],
        injector: FaultInjector,
        on_request: Callable[[], object],
    ) -> None:
        self.occurrences: defaultdict[Fault, list[Occurrence]] = defaultdict(list)
        self._scenario, self._machines, self._injector = scenario, machines, injector
        self._env, self._on_request = injector.env, on_request
        self._definition = scenario.definition
        self._numbers = count()
        waits = [
            _Wait(next(self._numbers), step, partial(self._begin, one), one.at_us, bool(one.after))
            for one in scenario.faults
            if (step := one.trigger)
        ]
        self._early = sorted(waits, key=lambda one: -one.from_us)  # they count no steps yet
        # By step, and by the count of that step at which they end, or "every".
        self._waits: dict[Trigger, dict[int | str, list[_Wait]]] = {}
        self._steps = Counter[Trigger]()
        triggers = [step for one in scenario.faults for step in (one.trigger, one.until) if step]
        self._awaited_sends = {trigger.sends for trigger in triggers}
        self._awaited_inputs = {one.handles for one in triggers if not one.sends}  # "" is any type
        self._send = {name: machine.transmit for name, machine in machines.items()}
        self._crashing: set[NodeId] = set()
        # For each node that a step has paused or failed: what releases its links, by target.
        self._stopped: dict[NodeId, dict[NodeId, Action | None]] = {}
        self._requests: dict[NodeId, dict[int, ScriptedRequest]] = {}  # see `Client.follow`
        self._unsent: defaultdict[NodeId, list[ScriptedRequest]] = defaultdict(list)
        self._counted = Counter(one for one in scenario.faults if scripted_clients(scenario, one))
        trace = next(iter(machines.values())).network.trace
        for kind in (CrashEvent, *CONTINUES):
            trace.observe(kind, self._on_change)
        for name in scenario.client_names:
            machine, self._requests[name] = machines[name], {}
            _follow(self._requests[name], machine.node)
            machine.create = partial(_create_client, self._requests[name], machine.create)
        if triggers:
            for name, machine in machines.items():
                machine.transmit = lambda *_: None  # `_on_send` sends
                if self._awaited_inputs:
                    machine.watch_inputs(partial(self._on_input, name))
            watch_steps(machines.values(), self._on_send)

    def on_time(self, fault: Fault) -> None:
        """Take any fault of the scenario, at its time `at`."""
        if not fault.is_scripted:
            self._injector.record(fault)
        elif fault.trigger is None:
            self._begin(fault, "")

    def refuse_own_storm(self) -> None:
        """Raise an error if a storm of messages may be the script's, and not the protocol's."""
        for fault, found in self.occurrences.items():
            is_crash = fault.rule.stops == "down" and not fault.rule.at_write
            if len(found) >= _MANY and (is_crash or fault.kind in ("timeout", "request", "reset")):
                message = (
                    f"faults: '{fault}' causes a storm of messages, as it has begun {len(found):,} "
                    "times; give its step a number as nth, in place of 'every'"
                )
                raise ScenarioError(message)

    def break_cycles(self) -> None:
        """Break reference cycles: see `Cluster.break_cycles`."""
        vars(self).clear()

    # Steps.

    def _on_input(self, node: NodeId, item: object) -> None:
        cause = item.message if isinstance(item, (SendEvent, DuplicateEvent)) else item
        if "" not in self._awaited_inputs and type(cause).__name__ not in self._awaited_inputs:
            return
        for wait in self._reached(SendStep(node, cause, (), None)):
            if wait.is_after:
                order = _BEFORE_ARRIVALS + self._env.next_order()
                self._env.call_in_order(self._env.now, order, wait.on_step, node)
            else:
                wait.on_step(node)

    def _on_send(self, step: SendStep) -> None:
        node = step.node
        is_awaited = type(step.message).__name__ in self._awaited_sends
        waits = self._reached(step) if is_awaited and node not in self._crashing else []
        for wait in waits:
            if not wait.is_after:
                wait.on_step(node)
        if node not in self._crashing:
            if (held := self._stopped.get(node)) is not None:
                for target in step.targets:
                    if target not in held:
                        held[target] = self._injector.begin(Fault(0, "hold", (node, target)))
            self._send[node](node, step.targets, step.message)
        for wait in waits:
            if wait.is_after:
                wait.on_step(node)

    def _stop_output(self, node: NodeId, fault: Fault) -> None:
        """Let nothing leave a node any more if a fault is about to stop it."""
        outbox = self._machines[node].outbox
        if not self._machines[node].is_up:  # another fault has crashed it since its step
            return
        if fault.rule.stops == "down" or (fault.kind, fault.state) == ("leave", "crash"):
            assert outbox is not None, node
            outbox.close()
            self._crashing.add(node)
        elif fault.rule.stops:
            self._stopped.setdefault(node, {})

    def _on_change(self, event: TraceEvent) -> None:
        """Note that a node has crashed, or may run again."""
        if type(event) is CrashEvent:
            self._crashing.discard(event.node)
        if event.node in self._stopped or self._unsent[event.node]:
            self._env.call_at(self._env.now, self._go_on, event.node)

    def _go_on(self, node: NodeId) -> None:
        machine = self._machines[node]
        if not (machine.is_up and machine.is_idle):
            for release in filter(None, self._stopped.pop(node, {}).values()):
                release()
        if not machine.is_idle:
            self._submit(node)

    def _reached(self, step: SendStep) -> list[_Wait]:
        """Count a step, and return the waits that it ends. Without a message, it is the handling of
        its cause.
        """
        found, now_us = [], self._env.now
        while self._early and self._early[-1].from_us <= now_us:
            self._add(self._early.pop())
        for trigger, waits in self._waits.items():
            if waits and self._matches(trigger, step):
                self._steps[trigger] += 1
                for wait in (*waits.pop(self._steps[trigger], ()), *waits.get("every", ())):
                    if now_us < wait.until_us and wait.last_us.get(step.node) != now_us:
                        wait.last_us[step.node] = now_us
                        found.append(wait)
        return sorted(found, key=lambda one: one.number) if found else found

    def _add(self, wait: _Wait) -> None:
        """Let steps count for a wait from now on."""
        step, nth = replace(wait.trigger, nth=1), wait.trigger.nth
        due = nth if nth == "every" else self._steps[step] + nth
        self._waits.setdefault(step, {}).setdefault(due, []).append(wait)

    def _matches(self, trigger: Trigger, step: SendStep) -> bool:
        cause, sent = step.cause, "" if step.message is None else type(step.message).__name__
        if trigger.sends != sent:
            return False
        if type(cause) is Timer:
            name, machine = trigger.timer, self._machines[step.node]
            has_cause = not trigger.handles and (not name or has_name(machine, name.value, cause))
        else:
            has_cause = trigger.timer is None and trigger.handles in ("", type(cause).__name__)
        return (
            has_cause
            and step.node in self._nodes(trigger.node)
            and (
                not trigger.target or not set(step.targets).isdisjoint(self._nodes(trigger.target))
            )
        )

    def _nodes(self, name: str) -> tuple[NodeId, ...]:
        roles = self._scenario.roles
        return roles.targets(name, roles.all, self._injector.primary) if name else roles.servers

    # Faults.

    def _begin(self, fault: Fault, node: NodeId) -> None:
        """Begin a fault at its time, or at a step of a node."""
        injector, now = self._injector, fault.taken_by(node)
        occurrence = Occurrence(self._env.now, node, now)
        self.occurrences[fault].append(occurrence)
        if node:
            says = f"{describe_moment(fault.to_dict(), node)}, {now}"
            self._note(says, self._env.now + fault.length_us)
        if not node or _is_safe_in_handler(fault):
            self._apply((fault, occurrence))
            return
        if fault.kind == "heal-all":  # for the message of the step
            injector.apply(Fault(0, "heal-link", (node, "*")), injector.effects.by_fault[fault])
        elif now.nodes == (PRIMARY,):  # it may be another node when the handler has returned
            occurrence.fault = replace(now, nodes=(injector.primary,))
        if (node,) in injector.places(now):
            self._stop_output(node, now)
        self._env.call_at(self._env.now, self._apply, (fault, occurrence))

    def _apply(self, it: tuple[Fault, Occurrence]) -> None:
        fault, occurrence = it
        now, effect = occurrence.fault, self._injector.effects.by_fault[fault]
        if fault.kind == "request":
            occurrence.has_effect = self._request(fault, now)
        elif fault.kind == "timeout":
            occurrence.has_effect = self._time_out(now)
        else:
            occurrence.has_effect = self._injector.apply(now, effect)
        has_stopped = occurrence.node in self._crashing and fault.rule.stops == "down"
        if has_stopped or (occurrence.has_effect and fault.kind in ("request", "timeout")):
            effect.has_target = effect.has_changed = True
        if fault.kind == "crash-loop" and occurrence.node in self._crashing:
            self._machines[occurrence.node].crash()  # healing could cancel the first of the loop
        if now.until is not None:
            end = partial(self._end, occurrence, self._injector.ending_of_last())
            until_us = occurrence.at_us + (now.duration_us or inf)
            self._add(_Wait(next(self._numbers), now.until, end, until_us=until_us))

    def _end(self, occurrence: Occurrence, end: Action, node: NodeId) -> None:
        fault, now_us = occurrence.fault, self._env.now
        occurrence.ended_us, table = now_us, fault.to_dict()
        step = describe_step(table.pop("until"), node)
        self._note(f"when {step}, end this fault: {describe_fault(table)}", now_us)
        if fault.kind != "crash" and _is_safe_in_handler(fault):
            end()
        else:
            self._env.call_at(now_us, lambda _: end(), None)

    def _note(self, says: str, until_us: int) -> None:
        self._injector.note(NEMESIS, None, STEP, {"says": says, "until_us": until_us})

    def _time_out(self, fault: Fault) -> bool:
        has_fired = False
        for (name,) in self._injector.places(fault):
            machine = self._machines[name]
            assert isinstance(machine.timers, ScriptedTimers), name
            timer = machine.timers.next_due(fault.timer_name)
            if timer is not None:
                has_fired = True
                self._injector.note(name, None, fault.kind, timer.name)
                machine.timers.fire(timer)
        return has_fired

    def _request(self, fault: Fault, now: Fault) -> bool:
        """Let clients ask, as soon as they run. `now` is the fault for the step that was taken."""
        scenario, is_counted = self._scenario, self._counted[fault] > 0
        asked = scenario.roles.targets(now.asks, scenario.names_asked, self._injector.primary)
        request = ScriptedRequest(operation_meant(self._definition, now), next(iter(asked), None))
        clients = scripted_clients(scenario, now)
        for name in clients:
            if not is_counted:
                self._on_request()
            if isinstance(self._machines[name].node, Client):
                self._unsent[name].append(request)
                if not self._machines[name].is_idle:
                    self._submit(name)
        if is_counted:
            self._counted[fault] -= 1
        return bool(clients)

    def _submit(self, name: NodeId) -> None:
        client = self._machines[name].node
        for request in self._unsent.pop(name, ()):
            assert isinstance(client, Client), name
            client.submit_scripted(request)


def _is_safe_in_handler(fault: Fault) -> bool:
    """Return whether a fault begins without stopping a node, or running any code of one."""
    rule = fault.rule
    is_setting = rule.needs == "clock" or (rule.lasts and not rule.stops)
    return rule.aim in ("link", "parts") or is_setting or fault.waits_for_write


def _follow(requests: dict[int, ScriptedRequest], node: object) -> None:
    if isinstance(node, Client):
        node.follow(requests)


def _create_client(requests: dict[int, ScriptedRequest], create: Callable[[], Any]) -> Any:  # noqa: ANN401 - a node, or its class
    node = create()
    _follow(requests, node)
    return node
