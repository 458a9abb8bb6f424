"""Makes a run take the steps of an order, and returns the ordinary schedule of that run.

A message, timer or fsync happens as soon as the order asks for it. At the end of its range, a timer
fires anyway, and a message is lost or else delivered. Time therefore passes only while the order
waits for something, and the run is one that the scenario allows. A step that cannot happen is
skipped, and a message whose fields have changed is matched by similarity.

A *lax* run has no such ends: nothing happens early, but anything may be late. It proves no bug,
unless the protocol must be safe under any timing. It shows which steps the bug needs, and whether
anything but timing prevents it now.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.simulation import Simulation
from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.search.step_order.pending import (
    DrivenEnvironment,
    Held,
    PendingEvents,
    TimingChoices,
)
from paxos_des.search.step_order.saved_steps import Output, SavedStep, StepOrder, watch_outputs
from paxos_des.search.step_order.setting import Setting
from paxos_des.sim.choices import Choice
from paxos_des.sim.events import CrashEvent
from paxos_des.sim.node_env.timeouts import TIMER_SUFFIX
from paxos_des.sim.trace import Trace
from paxos_des.support.time_limit import raise_if_time_is_up

RESCUE_US = 5_000
"""This long before a watchdog would fire out of turn, its node gets a message that may stop it."""
ADDED_HOPS = 4
"""A step waits for this many messages of added types in a row, such as two new round trips."""
EVENTS_PER_STEP, EVENTS_MIN = 20, 2_000
"""A run ends after this many events, because a step may wait for a timer that is now very long."""

# Among the moves of one instant, those with a lower rank come first.
_QUEUED, _DUE, _UNLISTED, _WANTED, _FILLER, _WAIT, _SKIP = range(7)
_Move = tuple[float, int, Callable[[], object]]
"""When something can happen, its rank, and how to do it."""


class Way(NamedTuple):
    """How a run follows an order."""

    is_lax: bool = False
    pace: float = 0  # each step takes at least this fraction of its saved time
    slowest: SavedStep | None = None  # its message takes as long as it can, and later ones hurry
    loses_added: bool = False  # messages of added types are not delivered at once, but lost
    spare: Collection[
        SavedStep
    ] = ()  # it does not wait for these, which may only keep a timer quiet
    tolerated: Collection[SavedStep] | None = None  # it gives up at any other step that has changed


@dataclass
class Followed:
    """The result of following an order."""

    violation: Violation | None = None
    schedule: tuple[Choice, ...] = ()
    end_us: int = 0
    events: int = 0
    has_added_types: bool = False
    missed: list[SavedStep] = field(default_factory=list)  # they could not happen
    changed: list[SavedStep] = field(default_factory=list)  # their messages had other contents
    outputs: dict[SavedStep, list[Output]] = field(
        default_factory=dict
    )  # of each step that was taken


def follow(setting: Setting, order: StepOrder, way: Way) -> Followed:
    env, choices = DrivenEnvironment(), TimingChoices(setting.schedule)
    pending = PendingEvents(setting.followed, env, choices)
    checks = (setting.check,)
    simulation = Simulation(setting.followed, choices, Trace("nothing"), checks, env=env)
    follower = _Follower(setting, order, way, simulation.cluster, env, pending)
    with simulation:
        env.drive(simulation, follower.run)
        result = follower.result
        result.end_us = env.now
        result.schedule = (*pending.overrides(), *follower.fault_overrides())
    if not follower.has_given_up:
        result.violation = next(iter(simulation.suite.violations), None)
    return result


class _Turns:
    """The steps that are still to be taken, in all and at each node."""

    def __init__(self, order: StepOrder, spare: Collection[SavedStep]) -> None:
        self.left = deque(step for step in order.steps if step not in spare)
        self.at_node: dict[NodeId, deque[SavedStep]] = defaultdict(deque)
        self.causes: dict[
            SavedStep, SavedStep | None
        ] = {}  # the last step of its sender, or else its node
        # The senders and types of the spare messages before a step, or after a node's last one.
        self.fillers: dict[SavedStep | NodeId, set[tuple[NodeId, str]]] = {}
        self.done_us: dict[SavedStep | None, int] = {None: 0}
        skipped: dict[NodeId, set[tuple[NodeId, str]]] = defaultdict(set)
        for step in order.steps:
            if step not in spare:
                self.causes[step] = self._cause_of(step)
                self.at_node[step.node].append(step)
                self.fillers[step] = skipped.pop(step.node, set())
            elif step.kind == "message":
                skipped[step.node].add((step.peer, step.name))
        self.fillers.update(skipped.items())

    def _cause_of(self, step: SavedStep) -> SavedStep | None:
        if step.kind != "message":
            return next(reversed(self.at_node[step.node]), None)
        earlier = reversed(self.at_node[step.peer])
        return next((one for one in earlier if one.at_us <= step.sent_us), None)

    def next_at(self, node: NodeId) -> SavedStep | None:
        return next(iter(self.at_node[node]), None)

    def is_timers_turn(self, timer: Held) -> bool:
        step = self.next_at(timer.event.node)
        return step is not None and (step.kind, step.name) == ("timer", timer.name)

    def awaits(self, message: Held) -> bool:
        """Return whether a step is still to get exactly this message."""
        steps = self.at_node[message.event.node]
        return any(_is_for(message, step) and not _differences(message, step) for step in steps)

    def remove(self, step: SavedStep, now_us: int) -> None:
        self.left.remove(step)
        self.at_node[step.node].remove(step)
        self.done_us[step] = now_us


class _Follower:
    """Chooses the next move of a run."""

    has_given_up = False  # see `Way.tolerated`

    def __init__(
        self,
        setting: Setting,
        order: StepOrder,
        way: Way,
        cluster: Cluster,
        env: DrivenEnvironment,
        pending: PendingEvents,
    ) -> None:
        self.result = Followed()
        self._setting, self._order, self._way = setting, order, way
        self._cluster, self._env, self._pending = cluster, env, pending
        self._injector = cluster.injector()
        self._turns = _Turns(order, way.spare)
        self._last_us = self._last_saved_us = 0  # of the last step that was taken in its turn
        self._last_at: dict[NodeId, SavedStep] = {}
        self._ends = {step.peer: step for step in order.steps if step.kind == "end"}
        self._faults: dict[str, Fault] = {}  # by number, with the times of this run
        self._lasting: dict[str, tuple[float, Callable[[], None]]] = {}  # when it must end, and how
        self._firing: Held | None = None
        self._added_wait_us = 0
        env.on_withdrawn = self._note_stopped_timer
        env.is_overdue = self._is_overdue
        cluster.trace.send_observers.append(pending.note_sent)
        cluster.trace.observe(CrashEvent, lambda one: pending.note_crash(one.node, self._is_needed))
        watch_outputs(cluster.trace, self._note_output)

    def run(self) -> None:
        env, result = self._env, self.result
        events_max = max(EVENTS_MIN, EVENTS_PER_STEP * len(self._order.steps))
        while not env.has_stopped and result.events < events_max:
            raise_if_time_is_up()
            self._pending.drop_withdrawn()
            at_us, _, move = min(self._moves(), key=lambda one: one[:2], default=(inf, 0, None))
            if move is None or at_us == inf:
                break
            env.move_to(int(at_us))
            result.events += 1
            move()
        self._pending.drop_withdrawn()

    def _moves(self) -> Iterator[_Move]:
        """Yield all that can happen next. After the last step, only writes are completed."""
        soon_us, left, is_writing = self._env.now + 1, self._turns.left, False
        for held in self._pending.held:
            if held.event.kind == "fsync":
                is_writing = True
                step = self._turns.next_at(held.event.node)
                if step is None or not step.is_writing:
                    yield self._happening(held, _UNLISTED)
                yield held.latest_us, _DUE, partial(self._happen, held)
            elif left:
                yield from self._moves_out_of_turn(held)
        call = self._env.next_call
        if call is not None and (left or is_writing or call[0] <= soon_us):
            yield call[0], _QUEUED, self._env.step
        if left:
            for number, (end_us, _) in self._lasting.items():
                yield max(end_us, soon_us), _DUE, partial(self._end_fault, self._ends[number])
            yield self._next_step(left[0], is_writing=is_writing)

    def _moves_out_of_turn(self, held: Held) -> Iterator[_Move]:
        """Yield what may have to happen to a message or timer before the order asks for it."""
        if held.event.kind == "deliver" and self._pending.first_on_link(held) is held:
            if held.name not in self._order.types:
                self.result.has_added_types = True
                if not (self._way.loses_added and held.is_optional):
                    self._added_wait_us = ADDED_HOPS * (held.earliest_us - held.since_us)
                    yield self._happening(held, _UNLISTED)
            elif self._needs_outage(held):
                yield self._happening(held, _UNLISTED)
        if self._way.is_lax or held.retry_us:
            return
        yield held.latest_us, _DUE, partial(self._expire, held)
        if held.event.kind == "timer" and held.latest_us > self._env.now + 1:
            yield from self._rescue(held)

    def _next_step(self, step: SavedStep, *, is_writing: bool) -> _Move:
        """Return the move that takes a step, prepares it or skips it."""
        saved_gap_us = step.at_us - self._last_saved_us
        paced_us = self._last_us + round(self._way.pace * saved_gap_us)
        move = self._move_of(step, paced_us) or self._finishing(step.peer)
        if move is not None and not (step.kind == "message" and self._is_down(step.node)):
            return move
        # What the order does not control, such as the end of a brief crash, may be still to come.
        call = self._env.next_call
        if call is not None and call[0] <= self._last_us + saved_gap_us:
            return call[0], _WAIT, lambda: None
        is_busy = (is_writing and not self._way.is_lax) or self._has_added_messages
        wait_us = max(RESCUE_US, self._added_wait_us) if is_busy else 0
        return max(self._env.now + 2, self._last_us + wait_us), _SKIP, partial(self._miss, step)

    @property
    def _has_added_messages(self) -> bool:
        messages = (held for held in self._pending.held if held.event.kind == "deliver")
        is_delivered = not self._way.loses_added
        return is_delivered and any(held.name not in self._order.types for held in messages)

    def _is_down(self, node: NodeId) -> bool:
        machine = self._cluster.machines[node]
        return machine.is_failed or not machine.is_up

    def _needs_outage(self, message: Held) -> bool:
        """Return whether the only way to lose an unwanted message is to deliver it now."""
        is_down = self._is_down(message.event.node)
        return is_down and not (message.is_optional or self._is_needed(message))

    def _is_needed(self, message: Held) -> bool:
        return message.event.kind == "deliver" and self._turns.awaits(message)

    def _happening(self, held: Held, rank: int, from_us: int = 0) -> _Move:
        if held.event.kind == "deliver":
            held = self._pending.first_on_link(held)
        return held.possible_us(max(self._env.now + 1, from_us)), rank, partial(self._happen, held)

    def _finishing(self, node: NodeId) -> _Move | None:
        """Return the end of a node's fsync, if it has one."""
        for held in self._pending.held:
            if (held.event.kind, held.event.node) == ("fsync", node):
                return self._happening(held, _WANTED)
        return None

    def _move_of(self, step: SavedStep, from_us: int = 0) -> _Move | None:
        """Return the move that takes a step, or prepares it; None if there is none now."""
        if not step.is_writing and (finishing := self._finishing(step.node)):
            return finishing
        if step.is_of_fault:
            if step.is_writing and (last := self._turns.causes[step]):
                # A crash comes as far into the fsync as it did, which decides what survives.
                last_us = self._turns.done_us.get(last, 0)
                from_us = max(from_us, last_us + step.at_us - last.at_us)
            act = self._begin_fault if step.kind == "fault" else self._end_fault
            return max(self._env.now + 1, from_us), _WANTED, partial(act, step)
        if step.kind == "timer":
            for held in self._pending.held:
                if (held.event.kind, held.event.node, held.name) == ("timer", step.node, step.name):
                    return self._happening(held, _WANTED, from_us)
            return None
        message = self._message_of(step)
        return None if message is None else self._delivery(message, step, from_us)

    def _delivery(self, message: Held, step: SavedStep, from_us: int) -> _Move:
        if self._pending.first_on_link(message) is not message:
            return self._happening(message, _WANTED)
        slowest = self._way.slowest
        if step is slowest:
            from_us = message.latest_us
        elif slowest is not None and slowest in self._turns.done_us:
            from_us = 0
        if not (self._way.is_lax or message.retry_us):
            from_us = min(from_us, message.latest_us - 1)
        at_us = message.possible_us(max(self._env.now + 1, from_us))
        return at_us, _WANTED, partial(self._deliver, message, step)

    def _message_of(self, step: SavedStep) -> Held | None:
        """Return the same message or else, once its sender has had its turn, the most similar."""
        alike = [held for held in self._pending.held if _is_for(held, step)]
        for held in alike:
            if not _differences(held, step):
                return held
        if self._finishing(step.peer):
            return None
        since_us = self._turns.done_us.get(self._turns.causes[step], inf)
        new = [held for held in alike if held.since_us >= since_us and not self._turns.awaits(held)]
        return min(new, key=partial(_differences, step=step), default=None)

    def _rescue(self, timer: Held) -> Iterator[_Move]:
        """Yield what may stop a timer that is not to fire now: its node's next message, or one that
        the order lists but does not need, such as a heartbeat.
        """
        if timer.name not in self._order.watchdogs or self._turns.is_timers_turn(timer):
            return
        node, from_us = timer.event.node, timer.latest_us - RESCUE_US
        step = self._turns.next_at(node)
        if self._env.now < from_us:
            yield from_us, _WAIT, lambda: None
        elif step is not None and step.kind == "message" and (move := self._move_of(step)):
            yield move
        else:
            fillers = self._turns.fillers.get(step or node, ())
            for held in reversed(self._pending.held):
                is_filler = held.event.node == node and (held.event.peer, held.name) in fillers
                if is_filler and not self._turns.awaits(self._pending.first_on_link(held)):
                    yield self._happening(held, _FILLER)

    # The moves.

    def _happen(self, held: Held) -> None:
        if held.event.kind == "timer":
            self._firing = held
            self._take_timer(held)
        self._pending.happen(held)
        self._firing = None

    def _expire(self, held: Held) -> None:
        if held.event.kind != "deliver":
            self._happen(held)
        elif held.is_optional:
            self._pending.lose(held)
        else:
            self._force(self._pending.first_on_link(held))

    def _force(self, message: Held) -> None:
        """Deliver a message that cannot wait. Its step is then over, even if it is not its turn."""
        for step in self._turns.at_node[message.event.node]:
            if _is_for(message, step) and not _differences(message, step):
                self._deliver(message, step)
                return
        self._happen(message)

    def _deliver(self, message: Held, step: SavedStep) -> None:
        if _differences(message, step):
            self._deviate(self.result.changed, step)
        self._take(step)
        self._pending.happen(message, is_repeated=step.is_repeated)

    def _begin_fault(self, step: SavedStep) -> None:
        fault = replace(step.fault, at_us=self._env.now)
        if not self._injector.is_allowed(fault):
            self._miss(step)
            return
        self._take(step)
        self._faults[step.peer] = fault
        end = self._injector.begin(fault)
        if end is not None:
            self._faults[step.peer] = replace(fault, duration_us=None)
        if end is not None and step.peer in self._ends:
            longest_us = inf if self._way.is_lax else self._setting.longest_us(fault)
            self._lasting[step.peer] = fault.at_us + longest_us, end

    def _end_fault(self, step: SavedStep) -> None:
        if step not in self._turns.done_us:
            self._take(step)
        if step.peer in self._lasting:
            fault = self._faults[step.peer]
            self._faults[step.peer] = replace(fault, duration_us=self._env.now - fault.at_us)
            self._lasting.pop(step.peer)[1]()

    def _miss(self, step: SavedStep) -> None:
        self._deviate(self.result.missed, step)
        self._pass(step)

    def _deviate(self, steps: list[SavedStep], step: SavedStep) -> None:
        steps.append(step)
        if self._way.tolerated is not None and step not in self._way.tolerated:
            self.has_given_up = True
            self._env.stop()

    def _take_timer(self, timer: Held) -> None:
        if self._turns.is_timers_turn(timer):
            self._take(self._turns.at_node[timer.event.node][0])

    def _take(self, step: SavedStep) -> None:
        self._pass(step)
        self._last_at[step.node], self.result.outputs[step] = step, []

    def _pass(self, step: SavedStep) -> None:
        if step is self._turns.left[0]:
            self._last_us, self._last_saved_us = self._env.now, step.at_us
        self._turns.remove(step, self._env.now)

    # What the run reports.

    def _note_stopped_timer(self, order: int) -> None:
        """Take the step of a SimPy timeout that another one takes along, because both are due."""
        timer = self._timer_of(order) if self._firing else None
        if timer is None or not timer.name.endswith(TIMER_SUFFIX):
            return
        if timer.latest_us <= self._env.now and not self._is_overdue(order):
            self._take_timer(timer)

    def _is_overdue(self, order: int) -> bool:
        """In a lax run, a timeout must not take along those that the order keeps waiting."""
        timer = self._timer_of(order) if self._way.is_lax else None
        return timer is not None and timer.latest_us < self._env.now

    def _timer_of(self, order: int) -> Held | None:
        return next((held for held in self._pending.held if held.event.number == order), None)

    def _note_output(self, node: NodeId, output: Output) -> None:
        if node in self._last_at:
            self.result.outputs[self._last_at[node]].append(output)

    def fault_overrides(self) -> Iterator[Choice]:
        """Yield the faults of this run. Those that were still to end do so now."""
        for count, (number, fault) in enumerate(self._faults.items(), 1):
            duration_us = fault.duration_us
            if number in self._lasting:
                duration_us = self._env.now + 1 - fault.at_us
            yield injection(count, replace(fault, duration_us=duration_us).to_text())


def _is_for(held: Held, step: SavedStep) -> bool:
    event = held.event
    is_on_link = (event.node, event.peer, held.name) == (step.node, step.peer, step.name)
    return is_on_link and step.kind == "message"


def _differences(message: Held, step: SavedStep) -> int:
    """Count the fields that differ. One that has been added or removed does not count."""
    return sum(message.fields.get(name, saved) != saved for name, saved in step.fields.items())
