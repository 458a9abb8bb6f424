"""Runs that follow an order of events, within the times that the scenario allows.

A schedule gives each message a delay. Without one of them, the messages of a busy run arrive in
another order, and the rest of the schedule no longer fits. A *timed script* lists the events in
order instead, each with its cause and with the time since then. If some are removed, the others
keep their order, and wait for each other if need be.

A script cannot produce an impossible run. An event waits no longer than its link, timer or disk
allows, and then happens by itself. Only a message on a link with losses may never arrive. So each
run is also that of an ordinary schedule.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from heapq import heappop, heappush
from typing import Any, NamedTuple

from msgspec.structs import replace

from paxos_des.cluster.cluster import Cluster, once_per_scenario, prepare
from paxos_des.cluster.faults.fault_injector import NOTHING, injection
from paxos_des.cluster.overrides import timing_overrides
from paxos_des.names import NodeId
from paxos_des.node.runtime.messages import Request
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.scenario_passes import Schedule
from paxos_des.sim.choices import Answer, Choice, ChoiceKey, canonical_json
from paxos_des.sim.clock import NOMINAL_RATE_PPM, Clock
from paxos_des.sim.delays import ALL, median_us, quantile_function
from paxos_des.sim.environment import Call, DeterministicEnvironment
from paxos_des.sim.event_kinds import event_of_call
from paxos_des.sim.events import DuplicateEvent

TIMED_KINDS = frozenset(("drop", "duplicate", "delay", "duplicate-delay", "fsync", "timer"))
"""The kinds of choice that say when a message, timer or write happens."""

_POLL_EVERY = 64

_Stream = tuple[NodeId, NodeId, object]
"""The node, the sender and the type of a message. Else the node, "", and the timer or None."""


class TimedStep(NamedTuple):
    """An event of a timed script, or the beginning or end of a fault."""

    number: float
    at_us: int
    after_us: int  # since its cause; for a fault, since the step before it
    default_us: int = 1  # what that time is without an override
    cause: float = -1  # the last step before it was sent, set or begun
    lag_us: int = 0  # between the two: a restart, for example, may be no step
    stream: _Stream | None = None
    rank: int = 0  # among the events with the same cause and stream
    repeats: float | None = None  # the step that this one duplicates, or whose fault it ends
    fault: Fault | None = None
    request: tuple[NodeId, int, Answer] | None = None  # client, sequence number and operation


class _Limits(NamedTuple):
    """The times that an event can take, and whether it can be lost."""

    low_us: int
    default_us: int
    high_us: int
    is_lossy: bool = False


class _Drift(NamedTuple):
    """The clock of a timer that runs fast or slow, and the timer's limits on that clock."""

    rate_ppm: int
    limits: _Limits

    def true_us(self, local_us: int) -> int:
        return -(-local_us * NOMINAL_RATE_PPM // self.rate_ppm)

    def local_us(self, true_us: int) -> int:
        """Return the shortest setting with which the timer takes so long."""
        return max((true_us - 1) * self.rate_ppm // NOMINAL_RATE_PPM + 1, self.limits.low_us)


@dataclass(slots=True)
class _Pending:
    """An event that has been caused."""

    call: Call
    since_us: int
    origin: tuple[float, int, _Stream, int]  # as in its step: cause, lag, stream and rank
    limits: _Limits
    key: ChoiceKey | None
    drift: _Drift | None
    step: float | None = None  # the one of the script that it stands for
    times_us: list[int] = field(default_factory=list)  # when it has happened

    @property
    def can_happen(self) -> bool:
        return not self.times_us and event_of_call(self.call) is not None


class ScriptChoices(WatchedChoices):
    """Tells the environment about the latest choice, which is that of the event that it gets."""

    latest_key: ChoiceKey | None = None
    timer_limits: _Limits | None = None

    def __init__(self, scenario: Scenario, named: Schedule, *, needs_keys: bool) -> None:
        super().__init__(None, named, remember="schedule" if needs_keys else "nothing")
        self.operations_asked: defaultdict[NodeId, list[Answer]] = defaultdict(list)
        if self.keyed_places is not None:
            self.keyed_places |= {(name,) for name in scenario.client_names}

    def timer_us(self, node: NodeId, name: object, low_us: int, high_us: int) -> int:
        self.timer_limits = _Limits(low_us, low_us, high_us)
        return super().timer_us(node, name, low_us, high_us)

    def random_timer_us(
        self, node: NodeId, name: object, default_us: int, sample: Callable[[int], int] | None
    ) -> int:
        if sample is not None:
            self.timer_limits = _Limits(sample(0), default_us, sample(ALL - 1))
        return super().random_timer_us(node, name, default_us, sample)

    def resolve(
        self,
        key: ChoiceKey,
        drawn: Answer,
        default: Answer,
        *,
        among: Sequence[Answer] | None = None,
    ) -> Answer:
        self.latest_key = key
        answer = super().resolve(key, drawn, default, among=among)
        if key.kind == "operation":
            self.operations_asked[key.place[0]].append(answer)
        return answer


def can_be_scripted(scenario: Scenario) -> bool:
    """Whether each message has a delay of its own, and all random faults are in the schedule."""
    is_plain = scenario.transport == "datagram" and scenario.pump == "plain"
    return is_plain and not (
        scenario.nemesis or scenario.random_failures or prepare(scenario).costs
    )


@once_per_scenario
def _limits_of(scenario: Scenario) -> Callable[[NodeId, NodeId], _Limits]:
    @cache
    def limits(node: NodeId, peer: NodeId) -> _Limits:
        link = scenario.link_model(peer, node) if peer else None
        delay = scenario.fsync if link is None else link.delay
        sample = quantile_function(delay).sample
        is_lossy = link is not None and link.drop > 0
        return _Limits(sample(0), median_us(delay), sample(ALL - 1), is_lossy)

    return limits


class ScriptedRun(DeterministicEnvironment):
    """An environment that follows a timed script, and keeps the steps that really happen.

    `named` has the overrides that no step stands for. Without a script, it is a whole schedule,
    which the run follows until `end_us`.
    """

    def __init__(
        self,
        scenario: Scenario,
        named: Schedule,
        script: Sequence[TimedStep] | None = None,
        *,
        end_us: int = 0,
        needs_schedule: bool = False,
    ) -> None:
        super().__init__()
        self._is_scripted = script is not None
        self._end_us = scenario.horizon_us - 1 if self._is_scripted else end_us
        if script is None:
            script = sorted(_fault_steps(named), key=lambda one: (one.at_us, one.fault is None))
            named = tuple(_with_endless_delays(named))
        else:
            named = (*named, *_operations_of(script))
        named = (*named, injection(0, NOTHING))  # so that the cluster has a fault injector
        self.choices = ScriptChoices(scenario, named, needs_keys=needs_schedule)
        self.steps: list[TimedStep] = []
        self._script, self._limits = script, _limits_of(scenario)
        self._claims: dict[tuple[float | None, _Stream, int], float] = {
            (step.cause, step.stream, step.rank): step.number
            for step in script
            if step.stream is not None and step.repeats is None
        }
        self._events: list[_Pending] = []
        self._claimed: dict[float, _Pending] = {}
        self._spare: defaultdict[_Stream, list[_Pending]] = defaultdict(list)
        self._ranks: dict[_Stream, int] = {}
        self._faults: dict[float, tuple[Fault, float, Callable[[], object] | None]] = {}
        self._cause: float = -1  # the present step, by its number in this run
        self._wanted: float | None = -1  # and in the script
        self._order: float = -1
        self._step_us = 0
        self._clocks: dict[NodeId, Clock] = {}
        self.schedule_call = self._hold

    def connect(self, cluster: Cluster, poll: Callable[[], object] = bool) -> None:
        """Set the cluster that it runs. `poll` is called now and then, and may raise an error."""
        self._poll = poll
        self._injector: Any = cluster.fault_injector
        self._clocks = {name: one.clock for name, one in cluster.machines.items() if one.clock}

    @property
    def lost(self) -> int:
        """The number of messages that were lost, or are overdue."""
        return sum(
            not one.times_us and one.call[0] < self._now and one.origin[2][1] != ""
            for one in self._events
        )

    def overrides(self) -> Schedule:
        """Return the overrides with which an ordinary run is the same."""
        faults = (one.to_text() for one, _, _ in self._faults.values())
        timed = (override for one in self._events for override in self._overrides_of(one))
        injected = (injection(number, text) for number, text in enumerate(faults, 1))
        return (*injected, *self.choices.remembered, *timed)

    def _overrides_of(self, event: _Pending) -> Iterable[Choice]:
        key, (_, default_us, high_us, is_lossy) = event.key, event.limits
        if key is None or (not event.times_us and event.call[0] > self._now):
            return ()
        delays_us = [at_us - event.call[0] + default_us for at_us in event.times_us]
        if not delays_us and is_lossy:
            return timing_overrides(key, [None], None, None)
        delays_us = delays_us or [high_us]
        if event.drift is not None and delays_us[0] != default_us:  # a timer, on its own clock
            return timing_overrides(key, [event.drift.local_us(delays_us[0])], None, None)
        return timing_overrides(key, delays_us, default_us, None)

    def _hold(self, call: Call) -> None:
        """Keep an event until its step comes, or its time is up."""
        event = event_of_call(call)
        if event is None:
            heappush(self._queue, call)
            return
        if type(call[3]) is DuplicateEvent:
            heappush(self._queue, (call[0], call[1], self._happen, self._events[-1]))
            return
        _, kind, node, peer, content, _ = event
        choices, default_us = self.choices, call[0] - self._now
        key, choices.latest_key = choices.latest_key, None
        if kind == "timer":
            stream, limits, choices.timer_limits = (node, "", content), choices.timer_limits, None
        else:
            stream = node, peer, type(content) if peer else None
            limits = None if peer == node else self._limits(node, peer)
        drift = None
        if limits is None or not self._is_scripted:
            key, limits = None, _Limits(default_us, default_us, default_us)
        elif kind == "timer" and node in self._clocks:
            drift = _Drift(self._clocks[node].rate_ppm, limits)
            limits = _Limits(
                drift.true_us(limits.low_us), default_us, drift.true_us(limits.high_us)
            )
        rank = self._ranks[stream] = self._ranks.get(stream, -1) + 1
        origin = self._cause, self._now - self._step_us, stream, rank
        pending = _Pending(call, self._now, origin, limits, key, drift)
        self._events.append(pending)
        pending.step = self._claims.get((self._wanted, stream, rank))
        if pending.step is None:
            self._spare[stream].append(pending)
        else:
            self._claimed[pending.step] = pending
        if not limits.is_lossy:
            latest_us = call[0] - limits.default_us + limits.high_us
            heappush(self._queue, (latest_us, call[1], self._expire, pending))

    def run(self, until: Any = None) -> None:  # noqa: ANN401, ARG002 - the script says when it ends
        self._is_running = True
        for step in self._script:
            if step.stream is not None:
                self._take(step)
            else:
                at_us = self._step_us + step.after_us if self._is_scripted else step.at_us
                self._take_fault(step, at_us)
            if self.has_stopped:
                break
        self._advance(self._now + 1 if self._is_scripted else self._end_us + 1, -1)
        self._is_running, self.has_stopped, self.executed_calls = False, True, len(self.steps)

    def clear(self) -> None:
        super().clear()
        del self.schedule_call, self._injector, self._clocks  # reference cycles

    def _advance(self, at_us: int, order: float) -> bool:
        """Make the calls before a place in the queue; return whether the run goes on there."""
        queue, place = self._queue, min((at_us, order), (self._end_us + 1, -1))
        while queue and queue[0] < place and not self.has_stopped:
            self._now, self._order, function, argument = heappop(queue)
            function(argument)
        return at_us <= self._end_us and not self.has_stopped

    def _take(self, step: TimedStep) -> None:
        if step.lag_us and step.number not in self._claimed:
            self._advance(self._step_us + step.lag_us + 1, -1)
        event = self._event_for(step)
        if event is None:
            return
        low_us, default_us, high_us, _ = event.limits
        start_us, order = event.call[0] - default_us, event.call[1] + len(event.times_us) / 2
        at_us = min(max(event.since_us + step.after_us, start_us + low_us), start_us + high_us)
        is_new = event.since_us == self._now and event.origin[0] == self._cause
        has_missed_its_turn = order <= self._order and not is_new  # in this microsecond
        at_us = max(at_us, self._now + has_missed_its_turn)
        if event.drift is not None:  # on a slow clock, a timer cannot fire in every microsecond
            at_us = start_us + event.drift.true_us(event.drift.local_us(at_us - start_us))
        count = len(event.times_us)
        if at_us > start_us + high_us or not self._advance(at_us, order):
            return
        if len(event.times_us) == count and (count or event.can_happen):
            self._now, self._order, event.step = at_us, order, step.number
            self._claimed[step.number] = event
            self._happen(event)

    def _event_for(self, step: TimedStep) -> _Pending | None:
        """Return the event with the cause that a step names; else the youngest similar one."""
        if step.repeats is not None:
            event = self._claimed.get(step.repeats)
            return event if event is not None and len(event.times_us) == 1 else None
        event = self._claimed.get(step.number)
        if event is not None and (event.times_us or event.can_happen):
            return None if event.times_us else event
        assert step.stream is not None, step
        spare = self._spare[step.stream]
        while spare:
            if (event := spare.pop()).can_happen:
                return event
        return None

    def _expire(self, event: _Pending) -> None:
        is_after_duplicate = event.times_us and not self._is_scripted
        if is_after_duplicate or event.can_happen:
            self._happen(event)

    def _happen(self, event: _Pending) -> None:
        _, order, function, argument = event.call
        request = None
        if event.origin[2][2] is Request:
            command = argument.message.command
            asked = self.choices.operations_asked[command.client]
            if command.sequence < len(asked):
                request = command.client, command.sequence, asked[command.sequence]
        number, repeats = (order + 0.5, order) if event.times_us else (order, None)
        after_us = self._now - event.since_us
        event.times_us.append(self._now)
        step = TimedStep(
            number, self._now, after_us, event.call[0] - event.since_us, *event.origin, repeats,
            None, request,
        )  # fmt: skip
        self._begin(step, event.step)
        function(argument)

    def _take_fault(self, step: TimedStep, at_us: int) -> None:
        """Begin or end a fault. As in an ordinary run, that comes first in its microsecond."""
        if step.repeats is not None and step.repeats not in self._faults:
            return
        at_us = max(at_us, self._now + (self._order >= 0))
        if not self._advance(at_us, -1):
            return
        self._now, self._order = at_us, -1
        after_us, number = at_us - self._step_us, self.next_order()
        if step.repeats is None:
            assert step.fault is not None, step
            self._begin(TimedStep(number, at_us, after_us, fault=step.fault), step.number)
            end = self._injector.begin(step.fault)
            duration_us = step.fault.duration_us if end is None else None
            fault = replace(step.fault, at_us=at_us, duration_us=duration_us)
            self._faults[step.number] = fault, number, end
            return
        fault, begun, end = self._faults[step.repeats]
        if end is not None:
            self._begin(TimedStep(number, at_us, after_us, repeats=begun), step.number)
            fault = replace(fault, duration_us=max(1, at_us - fault.at_us))
            self._faults[step.repeats] = fault, begun, None
            end()

    def _begin(self, step: TimedStep, wanted: float | None) -> None:
        self.steps.append(step)
        self._cause, self._wanted, self._step_us = step.number, wanted, self._now
        self._ranks.clear()
        if not len(self.steps) % _POLL_EVERY:
            self._poll()


def _fault_steps(schedule: Schedule) -> Iterator[TimedStep]:
    """Yield the beginnings and ends of the faults of a schedule."""
    for number, fault in enumerate(filter(None, map(fault_of, schedule))):
        yield TimedStep(number, fault.at_us, 0, fault=fault)
        if fault.duration_us is not None:
            yield TimedStep(number + 0.5, fault.at_us + fault.duration_us, 0, repeats=number)


def _with_endless_delays(schedule: Schedule) -> Iterator[Choice]:
    """Yield a schedule without faults, in which a lost message is an event, too."""
    for override in schedule:
        if override.key.kind == "drop":
            yield Choice(replace(override.key, kind="delay"), 2**53)
        elif override.key.kind != "fault":
            yield override


def _operations_of(script: Sequence[TimedStep]) -> Iterator[Choice]:
    """Let each client ask for the operations that are left in a script."""
    counts: defaultdict[NodeId, int] = defaultdict(int)
    for client, _, answer in sorted({step.request for step in script if step.request}):
        what = canonical_json({"sequence": counts[client]})
        counts[client] += 1
        yield Choice(ChoiceKey("operation", (client,), what, 1), answer)
