"""Holds the messages, timers and fsyncs of a run, and turns their times into a schedule.

Each is held from the start of its range to the end, and the caller chooses when it happens. The
overrides that give an ordinary run the same times then make it take the same course.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from heapq import heappush
from typing import Any

import msgspec

from paxos_des.cluster.overrides import timing_overrides
from paxos_des.cluster.simulation import Simulation
from paxos_des.names import NodeId
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.step_order.saved_steps import field_hashes, timer_label
from paxos_des.sim.choices import Answer, Choice, ChoiceKey, ChoiceSource
from paxos_des.sim.delays import range_of
from paxos_des.sim.environment import Call, DeterministicEnvironment
from paxos_des.sim.event_kinds import EnabledEvent, event_of_call
from paxos_des.sim.events import SendEvent

_CHOSEN_AGAIN = ("delay", "duplicate", "duplicate-delay", "drop", "timer", "delivery", "fault",
                 "nemesis")  # fmt: skip
"""The kinds of override that an order replaces. Those of an fsync stay, because its length also
decides from when a crash keeps its write."""
_ALL_BITS = 2**64 - 1


class DrivenEnvironment(DeterministicEnvironment):
    """An environment whose calls are made by the function that `drive` is given."""

    watches_timers = True

    def __init__(self) -> None:
        super().__init__()
        self.on_call: Callable[[Call], object] = self.enqueue
        self.on_withdrawn: Callable[[int], object] = lambda _: None
        self.is_overdue: Callable[[int], bool] = lambda _: False
        self.schedule_call = lambda call: self.on_call(call)  # noqa: PLW0108 - it is replaced

    def drive(self, simulation: Simulation, run: Callable[[], object]) -> None:
        simulation.start()
        with simulation.guarded():
            run()
        simulation.finish()

    def enqueue(self, call: Call) -> None:
        heappush(self._queue, call)

    @property
    def next_call(self) -> Call | None:
        return self._queue[0] if self._queue else None

    def move_to(self, at_us: int) -> None:
        self._now = max(self._now, at_us)

    def stop(self) -> None:
        self.has_stopped = True

    def withdraw(self, order: int) -> None:
        self.on_withdrawn(order)

    def holds_back(self, order: int) -> bool:
        return self.is_overdue(order)


@dataclass(slots=True)
class _Timing:
    """The choice of how long something takes."""

    key: ChoiceKey
    chosen_us: int
    default_us: int
    times_us: range | None  # of a timer


class TimingChoices(ChoiceSource):
    """Notes each choice of a time, so that its answer can be found later."""

    def __init__(self, schedule: Iterable[Choice]) -> None:
        self.kept = tuple(one for one in schedule if one.key.kind not in _CHOSEN_AGAIN)
        super().__init__(None, self.kept)
        self.keyed_places = None
        self.latest: dict[tuple[str, tuple[NodeId, ...]], _Timing] = {}  # by kind and place
        self._timer_range: range | None = None

    def timer_us(self, node: NodeId, name: Hashable, low_us: int, high_us: int) -> int:
        self._timer_range = range(low_us, high_us + 1)
        return super().timer_us(node, name, low_us, high_us)

    def random_timer_us(
        self, node: NodeId, name: Hashable, default_us: int, sample: Callable[[int], int] | None
    ) -> int:
        ends_us = [default_us] if sample is None else [default_us, sample(0), sample(_ALL_BITS)]
        self._timer_range = range(min(ends_us), max(ends_us) + 1)
        return super().random_timer_us(node, name, default_us, sample)

    def resolve(
        self,
        key: ChoiceKey,
        drawn: Answer,
        default: Answer,
        *,
        among: Sequence[Answer] | None = None,
    ) -> Answer:
        answer = super().resolve(key, drawn, default, among=among)
        if key.kind in ("delay", "timer", "fsync"):
            times_us = self._timer_range if key.kind == "timer" else None
            self.latest[key.kind, key.place] = _Timing(key, int(answer), int(default), times_us)
        return answer


@dataclass(slots=True, eq=False)
class Held:
    """A message, timer or fsync that has not happened yet."""

    call: Call
    event: EnabledEvent
    name: str  # the type of the message, or the name of the timer
    fields: dict[str, int]
    timing: _Timing | None  # None if nothing can change its time
    since_us: int  # when its own delay began
    earliest_us: int
    latest_us: int
    rate: float = 1  # how many µs pass for each µs of a timer, if its clock drifts
    is_optional: bool = False  # a message that may be lost, or a duplicate
    retry_us: int = 0  # if an ordered link may lose a message, how much each loss delays it
    is_resent: bool = False  # such a message was lost, and its sender has crashed since
    happened_us: int | None = None
    withdrawn_us: int | None = None
    duplicate: "Held | None" = None

    def possible_us(self, from_us: int) -> int:
        """Return the first time from `from_us` on at which it can happen, if it is still held."""
        losses = -((self.latest_us - from_us) // self.retry_us) if self.retry_us else 0
        return max(from_us, self.earliest_us + max(losses, 0) * self.retry_us)


class PendingEvents:
    """The held events of one run, in the order in which they were caused."""

    def __init__(self, scenario: Scenario, env: DrivenEnvironment, choices: TimingChoices) -> None:
        self.held: list[Held] = []
        self.is_ordered = scenario.transport == "ordered"
        self._all: list[Held] = []
        self._scenario, self._env, self._choices = scenario, env, choices
        self._link = cache(scenario.link_model)
        self._range = cache(range_of)
        self._stalled: dict[tuple[int, NodeId], _Timing] = {}  # by message and receiver
        env.on_call = self._hold

    def _hold(self, call: Call) -> None:
        event = event_of_call(call)
        if event is None or event.node == event.peer:
            self._env.enqueue(call)
            return
        held = self._message(call, event) if event.kind == "deliver" else self._local(call, event)
        self.held.append(held)
        self._all.append(held)

    def _message(self, call: Call, event: EnabledEvent) -> Held:
        place, link = (event.peer, event.node), self._link(event.peer, event.node)
        timing = self._stalled.pop((call[3].index, event.node), None)
        timing = timing or self._choices.latest.pop(("delay", place), None)
        name, fields = type(event.content).__name__, field_hashes(event.content)
        if timing is None:
            return Held(call, event, name, fields, None, self._env.now, call[0], call[0])
        # On a datagram link, a fault or a queue may add time before the message's own delay.
        since_us = self._env.now if self.is_ordered else call[0] - timing.chosen_us
        times_us = self._range(link.delay)
        held = Held(
            call, event, name, fields, timing, since_us, since_us + times_us[0],
            since_us + times_us[-1],
        )  # fmt: skip
        if link.drop and self.is_ordered:
            held.retry_us = self._scenario.transport_retry_us
        elif link.drop:
            held.is_optional = True
        return held

    def _local(self, call: Call, event: EnabledEvent) -> Held:
        now_us, name = self._env.now, timer_label(event.content) if event.kind == "timer" else ""
        timing = self._choices.latest.pop((event.kind, (event.node,)), None)
        if timing is None:  # as for a timer whose clock has jumped
            return Held(call, event, name, {}, None, now_us, call[0], call[0])
        if timing.times_us is None:
            since_us, rate = call[0] - timing.chosen_us, 1.0
            times_us = self._range(self._scenario.fsync)
        else:
            since_us, times_us = now_us, timing.times_us
            rate = (call[0] - now_us) / timing.chosen_us if timing.chosen_us else 1.0
        earliest_us, latest_us = (since_us + round(rate * times_us[end]) for end in (0, -1))
        return Held(call, event, name, {}, timing, since_us, earliest_us, latest_us, rate)

    def note_sent(self, envelope: SendEvent) -> None:
        """Remember the choices about a message that a fault holds back."""
        for target in envelope.to:
            if timing := self._choices.latest.pop(("delay", (envelope.node, target)), None):
                self._stalled[envelope.index, target] = timing

    def drop_withdrawn(self) -> None:
        """Forget the timers that were stopped, and what a crash has interrupted."""
        for held in self.held:
            may_end = self.is_ordered or held.event.kind != "deliver"
            if may_end and event_of_call(held.call) is None:
                held.withdrawn_us = self._env.now
        self.held = [held for held in self.held if held.withdrawn_us is None]

    def first_on_link(self, message: Held) -> Held:
        """Return the message that has to arrive next so that the given one can."""
        if not self.is_ordered:
            return message
        link = message.event.peer, message.event.node
        return next(held for held in self.held if (held.event.peer, held.event.node) == link)

    def happen(self, held: Held, *, is_repeated: bool = False) -> None:
        self.held.remove(held)
        held.happened_us = self._env.now
        event = held.event
        if is_repeated and held.timing and self._link(event.peer, event.node).duplicate:
            held.duplicate = replace(held, is_optional=True, happened_us=None)
            self.held.append(held.duplicate)
        _, _, function, argument = held.call
        function(argument)

    def lose(self, message: Held) -> None:
        self.held.remove(message)

    def note_crash(self, node: NodeId, is_awaited: Callable[[Held], bool]) -> None:
        """Decide which messages on ordered links a crash of their sender loses. The others have
        left it, so they can no longer be late.
        """
        for held in self.held:
            if held.event.peer == node and held.retry_us:
                is_late = self._env.now > held.latest_us
                if is_late or not any(map(is_awaited, self._from(held))):
                    transfer: Any = held.call[3]
                    transfer.is_resent = held.is_resent = True
                else:
                    held.retry_us = 0

    def _from(self, message: Held) -> Iterator[Held]:
        """Yield a message, and those behind it on its link."""
        link = message.event.peer, message.event.node
        later = self.held[self.held.index(message) :]
        return (held for held in later if (held.event.peer, held.event.node) == link)

    def overrides(self) -> Iterator[Choice]:
        """Yield what makes an ordinary run take the same course. Whatever is still held then
        happens as soon as it can, except that messages are lost if they may be.
        """
        chosen = {held.timing.key.unordered() for held in self._all if held.timing}
        yield from (one for one in self._choices.kept if one.key.unordered() not in chosen)
        for held in self._all:
            if held.timing is not None:
                yield from self._overrides_of(held, held.timing)

    def _overrides_of(self, held: Held, timing: _Timing) -> Iterator[Choice]:
        at_us = held.happened_us
        if at_us is None and held.is_optional:
            yield from timing_overrides(timing.key, [None], None, None)
            return
        if at_us is None:
            ended_us = self._env.now if held.withdrawn_us is None else held.withdrawn_us
            at_us = held.possible_us(max(held.call[0], ended_us + 1))
            if ended_us <= held.latest_us and not held.retry_us:
                at_us = min(at_us, held.latest_us)
        delay_us = round((at_us - held.since_us) / held.rate)
        if held.is_resent or (held.retry_us and at_us > held.latest_us):
            yield Choice(msgspec.structs.replace(timing.key, kind="drop"), answer=True)
            delay_us = max(delay_us - held.retry_us, held.earliest_us - held.since_us)
        delays_us = [delay_us]
        if held.duplicate is not None and held.duplicate.happened_us is not None:
            delays_us.append(held.duplicate.happened_us - held.since_us)
        yield from timing_overrides(timing.key, delays_us, timing.default_us, None)
