"""Removes overrides and whole periods from a run, while the rest of the run keeps its times.

A schedule names messages by their fields, and gives them delays. If an early override is removed,
all later events move, messages get other fields, and the rest of the schedule no longer fits. Here,
an override applies to the message of the same type and link that is nearest in time, and lets it
arrive when it did before. So the run returns to its course, and the cause of the failure is kept.
"""

import dataclasses
from bisect import bisect_left
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from operator import attrgetter
from typing import NamedTuple

from paxos_des.errors import InputError
from paxos_des.names import NodeId
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.possible_runs import WatchedChoices, range_of
from paxos_des.search.shrinking.cuts import (
    COSTLY,
    PATIENCE,
    may_come_closer,
    schedule_without_period,
    with_changed_faults,
    without_period,
)
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, with_end
from paxos_des.search.shrinking.timed_script import TIMED_KINDS
from paxos_des.sim.choices import Answer, Choice, ChoiceKey, Random, category_of

SLACK_EVENTS = 30
"""A choice may move by the time that so many events take, and still be the same one."""
_NEIGHBOURS = 3

ChoiceStream = tuple[tuple[NodeId, ...], str]
"""The messages of one type on a link, one timer of a node, or its writes."""


def choice_stream(key: ChoiceKey) -> ChoiceStream:
    return key.place, key.what if key.kind == "timer" else category_of(key.what)


class _Occasion(NamedTuple):
    """A message, timer or write, and its overrides by kind."""

    at_us: int
    stream: ChoiceStream
    what: str
    overrides: dict[str, Choice]


_time_of = attrgetter("at_us")


class AlignedChoices(WatchedChoices):
    """Follows a schedule, and the occasions of another run. Records the occasions of this one."""

    def __init__(
        self,
        scenario: Scenario,
        schedule: Schedule,
        wanted: Sequence[_Occasion] = (),
        slack_us: int = 0,
    ) -> None:
        super().__init__(None, schedule, remember="schedule")
        self.occasions: list[_Occasion] = []
        self.deviations_us: dict[Choice, int] = {}  # from the default
        self._wanted: dict[ChoiceStream, list[_Occasion]] = {}
        for occasion in wanted:
            self._wanted.setdefault(occasion.stream, []).append(occasion)
        self._slack_us = slack_us
        self._delays = cache(
            lambda place: range_of(
                scenario.link_model(*place).delay if place[1:] else scenario.fsync
            )
        )
        self._timer_range: range | None = None
        self._name: object = None
        self._match: _Occasion | None = None
        self._timers: dict[ChoiceStream, tuple[int, _Occasion]] = {}
        self._needless: set[Choice] = set()

    @property
    def schedule(self) -> Schedule:
        """The overrides of the run, but none of timers that were set again before they mattered."""
        return tuple(one for one in self.remembered if one not in self._needless)

    def timer_us(self, node: NodeId, name: object, low_us: int, high_us: int) -> int:
        self._timer_range = range(low_us, high_us + 1)
        time_us = super().timer_us(node, name, low_us, high_us)
        self._timer_range = None
        return time_us

    def resolve(
        self,
        key: ChoiceKey,
        drawn: Answer,
        default: Answer,
        *,
        among: Sequence[Answer] | None = None,
    ) -> Answer:
        if key.kind not in TIMED_KINDS:
            return super().resolve(key, drawn, default, among=among)
        if (name := (key.place, key.what, key.copy)) != self._name:
            self._name = name
            self._begin(key)
        occasion, match = self.occasions[-1], self._match
        if match is not None and key.kind in match.overrides:
            drawn = self._aligned(match.overrides[key.kind], match.at_us - occasion.at_us)
        answer = super().resolve(key, drawn, default)
        if answer != default:
            override = occasion.overrides[key.kind] = Choice(key, answer)
            if type(answer) is int:
                self.deviations_us[override] = abs(answer - int(default))
            if key.kind == "timer":
                due_us = occasion.at_us + min(int(answer), int(default))
                self._timers[occasion.stream] = due_us, occasion
        return answer

    def _begin(self, key: ChoiceKey) -> None:
        """Record an occasion, and find the one of the other run that matches it."""
        now_us, is_timer = self.now_us(), key.kind == "timer"
        stream = choice_stream(key)
        self.occasions.append(_Occasion(now_us, stream, key.what, {}))
        if stream in self._timers:
            due_us, earlier = self._timers.pop(stream)
            if now_us < due_us:
                self._needless.add(earlier.overrides.pop("timer"))
        wanted, best, least = self._wanted.get(stream, []), None, 2 * self._slack_us
        middle = bisect_left(wanted, now_us, key=_time_of)
        for place in range(max(0, middle - _NEIGHBOURS), min(len(wanted), middle + _NEIGHBOURS)):
            one = wanted[place]
            distance = abs(one.at_us - now_us) + self._slack_us * (one.what != key.what)
            if is_timer and not one.overrides and distance:
                continue  # any setting of a timer may be the last one before it fires
            if distance < least:
                best, least = place, distance
        self._match = None if best is None else wanted[best]
        if best is not None and not (is_timer and wanted[best].overrides):
            del wanted[best]

    def _aligned(self, override: Choice, earlier_us: int) -> Answer:
        """Return the answer with which an event happens at the same time as before, if possible."""
        key, answer = override.key, override.answer
        possible = self._timer_range if key.kind == "timer" else self._delays(key.place)
        if type(answer) is not int or possible is None or answer not in possible:
            return answer
        return min(max(answer + earlier_us, possible[0]), possible[-1])


class _Cut(NamedTuple):
    removed: Schedule = ()
    start_us: int = 0
    length_us: int = 0

    def of_scenario(self, scenario: Scenario) -> Scenario:
        """Return a scenario whose faults do without the period, if it is valid."""
        with suppress(InputError):
            return with_changed_faults(
                scenario, (), lambda one: without_period(one, self.start_us, self.length_us)
            )[0]
        return scenario


class Aligner:
    """Tries random cuts. Those of one kind grow after a success, and else become smaller."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self._random = Random(0, "align")
        self._kinds: tuple[Callable[[FailingSchedule, AlignedChoices, float], _Cut], ...] = (
            self._mildest, self._mildest, self._adjacent, self._faults, self._period,
        )  # fmt: skip

    def shrink(self, failing: FailingSchedule) -> FailingSchedule:
        oracle = self._oracle
        run = AlignedChoices(failing.scenario, failing.schedule)
        latest = oracle.sample(failing.scenario, run, 2 * failing.events)
        if latest is None:
            return failing
        latest = dataclasses.replace(latest, schedule=run.schedule)
        shares, tries, mark = dict.fromkeys(self._kinds, 0.5), 0, len(latest.schedule)
        moves_faults = oracle.fairness is None and may_come_closer(failing.scenario)
        while tries < min(PATIENCE, 2 * len(latest.schedule)):
            tries += 1
            kind = self._random.choice(self._kinds)
            cut = kind(latest, run, shares[kind])
            if not (cut.removed or cut.length_us):
                continue
            other = _after(cut, latest, run)
            scenario = cut.of_scenario(latest.scenario) if moves_faults else latest.scenario
            found = oracle.sample(scenario, other, latest.events + latest.events // 8)
            if found is None or len(schedule := other.schedule) > len(latest.schedule):
                shares[kind] *= 0.7
                if 4 * shares[kind] * len(latest.schedule) < 1:  # single ones have had their turn
                    shares[kind] = 0.25
                continue
            shares[kind] = min(2 * shares[kind], 0.75)
            scenario = with_end(found.scenario, found.at_us) if cut.length_us else found.scenario
            latest, run = FailingSchedule(scenario, schedule, found.at_us, found.events), other
            if 10 * len(schedule) <= 9 * mark:
                tries, mark = 0, len(schedule)
                if latest.events > COSTLY or 2 * mark < len(failing.schedule):
                    failing = oracle.still_fails(scenario, schedule) or failing
        return oracle.still_fails(latest.scenario, latest.schedule) or failing

    def _some_of(self, overrides: Sequence[Choice], share: float) -> Schedule:
        size = max(1, int(share * len(overrides)))
        start = self._random.randrange(len(overrides) + size // 2) - size // 4
        start = max(0, min(start, len(overrides) - size))
        return tuple(overrides[start : start + size])

    def _adjacent(self, failing: FailingSchedule, _: AlignedChoices, share: float) -> _Cut:
        return _Cut(self._some_of(failing.schedule, share))

    def _faults(self, failing: FailingSchedule, _: AlignedChoices, share: float) -> _Cut:
        return _Cut(
            self._some_of(
                [one for one in failing.schedule if one.key.kind not in TIMED_KINDS], share
            )
        )

    def _mildest(self, failing: FailingSchedule, run: AlignedChoices, share: float) -> _Cut:
        """Remove, of some adjacent times, those that are nearest to their defaults."""
        times = [one for one in failing.schedule if one in run.deviations_us]
        some = sorted(
            self._some_of(times, share * self._random.choice((1.3, 2, 4))),
            key=run.deviations_us.__getitem__,
        )
        return _Cut(tuple(some[: max(1, int(share * len(times)))]))

    def _period(self, failing: FailingSchedule, *_: object) -> _Cut:
        length_us = self._random.randrange(failing.at_us) >> self._random.choice((0, 1, 2, 3))
        return _Cut(
            (),
            self._random.randrange(failing.at_us - length_us) >> self._random.choice((0, 0, 2)),
            length_us,
        )


def _after(cut: _Cut, failing: FailingSchedule, run: AlignedChoices) -> AlignedChoices:
    """Return the choices that follow a run, except for a cut."""
    removed, end_us, wanted = set(cut.removed), cut.start_us + cut.length_us, []
    for at_us, stream, what, overrides in run.occasions:
        if not cut.start_us <= at_us < end_us:
            left = overrides and {
                kind: one for kind, one in overrides.items() if one not in removed
            }
            wanted.append(_Occasion(at_us - cut.length_us * (at_us >= end_us), stream, what, left))
    named = tuple(
        one for one in failing.schedule if one.key.kind not in TIMED_KINDS and one not in removed
    )
    if cut.length_us:
        named = schedule_without_period(named, cut.start_us, cut.length_us)
    slack_us = SLACK_EVENTS * failing.at_us // max(failing.events, 1) + 1
    return AlignedChoices(failing.scenario, named, wanted, slack_us)
