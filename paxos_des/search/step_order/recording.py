"""Turns the run of a failure into the order of its steps."""

from collections import deque
from functools import partial
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.simulation import Simulation
from paxos_des.names import NodeId
from paxos_des.node.runtime.timers import Timer
from paxos_des.scenario.faults import Fault
from paxos_des.search.step_order.pending import DrivenEnvironment
from paxos_des.search.step_order.saved_steps import (
    STEPS_MAX,
    Output,
    SavedStep,
    StepOrder,
    field_hashes,
    timer_label,
    watch_outputs,
)
from paxos_des.search.step_order.setting import Setting
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.environment import Call
from paxos_des.sim.event_kinds import EnabledEvent, event_of_call
from paxos_des.sim.events import DuplicateEvent, SendEvent
from paxos_des.sim.node_env.timeouts import TIMER_SUFFIX
from paxos_des.sim.ordered_network import ConnectionReset
from paxos_des.sim.trace import Trace
from paxos_des.support.time_limit import raise_if_time_is_up


def record_order(setting: Setting) -> StepOrder | None:
    """Return the steps of the saved run; None if it has too many, or passes."""
    choices, env = ChoiceSource(None, setting.explicit_schedule), DrivenEnvironment()
    checks = (setting.check,)
    simulation = Simulation(setting.recorded, choices, Trace("nothing"), checks, env=env)
    recorder = _Recorder(setting, simulation.cluster, env)
    with simulation:
        env.drive(simulation, recorder.run)
        types = {kind.__name__ for kind in simulation.cluster.network.sent_by_type}
    if not (0 < len(recorder.steps) <= STEPS_MAX and simulation.suite.violations):
        return None
    types.add(ConnectionReset.__name__)
    return StepOrder(recorder.steps, sorted(types), sorted(recorder.watchdogs))


class _Recorder:
    """Makes the calls of an ordinary run one by one, and notes the steps.

    A message is a step when its node handles it, which a pump may put off. At a paused node, it is
    a step when it arrives, and a timer is one when it is due, so that the pause waits for both.
    """

    def __init__(self, setting: Setting, cluster: Cluster, env: DrivenEnvironment) -> None:
        self.steps: list[SavedStep] = []
        self.watchdogs: set[str] = set()
        self._setting, self._cluster, self._env = setting, cluster, env
        self._last: dict[NodeId, SavedStep] = {}
        self._arrived: set[tuple[NodeId, int]] = set()  # the messages that are steps already
        self._copies: dict[tuple[NodeId, int], SavedStep] = {}  # by the index of the first copy
        self._timers: dict[int, tuple[int, EnabledEvent]] = {}  # by order, with their times
        self._is_in_timer = False
        self._faults = deque(self._fault_times())
        self._begun: dict[int, SavedStep] = {}
        env.on_call, env.on_withdrawn = self._schedule, self._note_stopped_timer
        for name, machine in cluster.machines.items():
            machine.watch_inputs(partial(self._note_input, name))
        watch_outputs(cluster.trace, self._note_output)

    def run(self) -> None:
        env, horizon_us = self._env, self._cluster.scenario.horizon_us
        while not env.has_stopped and len(self.steps) <= STEPS_MAX:
            raise_if_time_is_up()
            call = env.next_call
            if call is None or call[0] >= horizon_us:
                env.move_to(horizon_us)
                return
            while self._faults and self._faults[0][0] <= call[0]:
                self._note_fault(*self._faults.popleft())
            event = event_of_call(call)
            self._is_in_timer = event is not None and event.kind == "timer"
            if event is not None:
                self._note_event(event, call)
            env.step()

    def _fault_times(self) -> list[tuple[int, int, Fault]]:
        times = []
        for number, fault in enumerate(self._setting.faults, 1):
            times.append((fault.at_us, number, fault))
            if fault.duration_us is not None and fault.rule.lasts:
                times.append((fault.at_us + fault.duration_us, number, fault))
        # In one instant, faults begin before others end.
        return sorted(times, key=lambda one: (one[0], one[0] != one[2].at_us, one[1]))

    def _note_fault(self, at_us: int, number: int, fault: Fault) -> None:
        if at_us != fault.at_us:
            if begun := self._begun.get(number):
                self._add(SavedStep("end", at_us, begun.node, begun.name, begun.peer))
            return
        places = self._cluster.injector().places(fault)
        if self._setting.is_step(fault, places):
            node = places[0][0] if fault.rule.aim == "node" and len(places) == 1 else ""
            self._begun[number] = SavedStep("fault", at_us, node, fault.to_text(), str(number))
            self._add(self._begun[number])

    def _note_event(self, event: EnabledEvent, call: Call) -> None:
        if event.kind == "timer":
            del self._timers[event.number]
            self._add(SavedStep("timer", call[0], event.node, timer_label(event.content)))
        elif event.kind == "deliver":
            machine = self._cluster.machines[event.node]
            is_reset = type(event.content) is ConnectionReset
            if machine.is_paused or (is_reset and not machine.is_idle):
                sent = call[3]
                envelope = sent if isinstance(sent, SendEvent) else sent.envelope
                self._note_message(call[0], event.node, envelope)

    def _note_input(self, node: NodeId, item: Any) -> None:  # noqa: ANN401 - see `watch_inputs`
        if isinstance(item, SendEvent):
            self._note_message(self._env.now, node, item)

    def _note_message(self, at_us: int, node: NodeId, envelope: SendEvent) -> None:
        if envelope.node == node or (node, envelope.index) in self._arrived:
            return
        self._arrived.add((node, envelope.index))
        kind, fields = type(envelope.message).__name__, field_hashes(envelope.message)
        step = SavedStep("message", at_us, node, kind, envelope.node, envelope.time_us, fields)
        first = envelope.message_id if isinstance(envelope, DuplicateEvent) else envelope.index
        earlier = self._copies.setdefault((node, first), step)
        earlier.is_repeated = earlier is not step
        self._add(step)

    def _schedule(self, call: Call) -> None:
        self._env.enqueue(call)
        event = event_of_call(call)
        if event is not None and event.kind == "timer":
            self._timers[event.number] = call[0], event

    def _note_stopped_timer(self, order: int) -> None:
        """Note a watchdog, or a SimPy timeout that another one takes along because both are due."""
        if order not in self._timers:  # an fsync
            return
        due_us, event = self._timers.pop(order)
        timer: Timer = event.content
        if self._is_in_timer and due_us <= self._env.now and timer.name.endswith(TIMER_SUFFIX):
            self._add(SavedStep("timer", self._env.now, event.node, timer_label(timer)))
        else:
            self.watchdogs.add(timer_label(timer))

    def _add(self, step: SavedStep) -> None:
        if step.node:
            disk = self._cluster.machines[step.node].disk
            step.is_writing = disk is not None and disk.batch_in_flight is not None
            self._last[step.node] = step
        self.steps.append(step)

    def _note_output(self, node: NodeId, output: Output) -> None:
        if node in self._last:
            self._last[node].outputs.append(output)
