"""Makes a long run short: removes events from its timed script. See `timed_script`."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from operator import attrgetter

from msgspec.structs import replace

from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.errors import ScenarioError, ScheduleError
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.cuts import COSTLY, may_come_closer, with_faults
from paxos_des.search.shrinking.ddmin import without
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, with_end
from paxos_des.search.shrinking.timed_script import (
    TIMED_KINDS,
    ScriptedRun,
    TimedStep,
    can_be_scripted,
)
from paxos_des.sim.choices import Random

PATIENCE = 30
"""The pass ends when so many cuts have together removed less than a tenth. A short script has few
different cuts, so it gets only one try for every three steps."""
LOSS_COST = 4
"""A lost message counts as so many steps: it becomes an override, and most steps do not."""

Script = Sequence[TimedStep]


class ScriptCutter:
    """Tries random cuts of a script."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self._random = Random(0, "script")

    def shrink(self, failing: FailingSchedule) -> FailingSchedule:
        """Return a failure with fewer events. It may have more overrides."""
        oracle = self._oracle
        if oracle.is_final or not can_be_scripted(failing.scenario):
            return failing
        scenario, schedule = _with_faults_in_schedule(failing.scenario, failing.schedule)
        as_schedule = partial(self._as_schedule, failing.scenario.faults, scenario)
        scripted = (*TIMED_KINDS, "fault", "operation")
        named = tuple(one for one in failing.schedule if one.key.kind not in scripted)
        recorded = ScriptedRun(scenario, schedule, end_us=failing.at_us)
        oracle.follow(scenario, recorded)
        run = ScriptedRun(scenario, named, recorded.steps)
        if not oracle.follow(scenario, run):
            return failing
        better: list[Script] = []
        least = mark = _cost(run)
        tries = 0
        while tries < min(PATIENCE, len(run.steps) // 3):
            tries += 1
            script = self._cut(run.steps)
            other = ScriptedRun(scenario, named, script)
            if oracle.follow(scenario, other) and (cost := _cost(other)) < least:
                run, least = other, cost
                better.append(script)
                if 10 * least < 9 * mark:
                    mark, tries = least, 0
                    if len(run.steps) > COSTLY:
                        as_schedule(named, script)
        found = (as_schedule(named, one) for one in better[:-4:-1])
        return next(filter(None, found), failing)

    def _as_schedule(
        self, own: Sequence[Fault], scenario: Scenario, named: Schedule, script: Script
    ) -> FailingSchedule | None:
        run = ScriptedRun(scenario, named, script, needs_schedule=True)
        self._oracle.follow(scenario, run)
        with suppress(ScenarioError, ScheduleError):
            scenario, schedule = _with_faults_in_scenario(scenario, run.overrides(), own)
            return self._oracle.still_fails(with_end(scenario, run.now), schedule)
        return None

    def _cut(self, steps: Script) -> Script:
        random, count = self._random, len(steps)
        size = max(1, (count + random.randrange(count)) >> random.choice((1, 2, 3, 3, 4, 4, 5)))
        size = min(size, count - 1)
        way = random.choice(("start", "period", "period", "period", "node", "times"))
        if way in ("node", "times"):
            size = min(4 * size, count)
        start = 0 if way == "start" else random.randrange(count - size + 1)
        before, part, after = steps[:start], steps[start : start + size], steps[start + size :]
        if way == "times":
            return _retimed([*before, *map(_with_default, part), *after])
        if way == "node":
            streams = [one.stream for one in part if one.stream is not None]
            node = random.choice(streams)[0] if streams else None
            left = (one for one in part if one.stream is None or node not in one.stream[:2])
            script = [*before, *left, *after]
        else:
            script = [*before, *_without_period(part, after, keeps_faults=random.chance(2))]
        match random.randrange(4):
            case 0:
                return script
            case 1:
                return _retimed(list(map(_with_default, script)))
            case _:
                return list(map(_hurried, script))


def _with_faults_in_schedule(scenario: Scenario, schedule: Schedule) -> tuple[Scenario, Schedule]:
    """Let the schedule inject the faults of the scenario, so that they are steps of a script. If
    they kept their times, no period before them could be removed.
    """
    timed = [one for one in scenario.faults if not one.is_scripted]
    if timed and may_come_closer(scenario):
        injected = (injection(-number, one.to_text()) for number, one in enumerate(timed, 1))
        with suppress(ScenarioError, ScheduleError):
            scripted = tuple(one for one in scenario.faults if one.is_scripted)
            return with_faults(scenario, scripted), (*injected, *schedule)
    return scenario, schedule


def _with_faults_in_scenario(
    scenario: Scenario, schedule: Schedule, own: Sequence[Fault]
) -> tuple[Scenario, Schedule]:
    """Undo that for the faults that differ only in their times from the scenario's `own`."""
    timeless = partial(replace, at_us=0, duration_us=None)
    known = set(map(timeless, own))
    back = {one: it for one in schedule if (it := fault_of(one)) and timeless(it) in known}
    if not back:  # only later passes remove the last one: it may make lost messages unnecessary
        return scenario.derive(faults=tuple(own)), schedule
    return scenario.derive(faults=(*scenario.faults, *back.values())), without(schedule, back)


def _cost(run: ScriptedRun) -> int:
    steps = run.steps
    return len(steps) + sum(one.after_us != one.default_us for one in steps) + LOSS_COST * run.lost


def _without_period(part: Script, after: Script, *, keeps_faults: bool) -> Iterable[TimedStep]:
    """Yield the steps after a period, as if it took no time. Faults that end in it still end."""
    start_us, end_us = part[0].at_us, part[-1].at_us
    ending = {one.repeats for one in after} if keeps_faults else set()
    for step in part:
        if step.stream is None and (step.repeats is not None or step.number in ending):
            yield step._replace(after_us=1)
    for step in after:
        overlap_us = end_us - max(start_us, step.at_us - step.after_us)
        yield step._replace(after_us=step.after_us - overlap_us) if overlap_us > 0 else step


def _with_default(step: TimedStep) -> TimedStep:
    return step if step.after_us == step.default_us else step._replace(after_us=step.default_us)


def _hurried(step: TimedStep) -> TimedStep:
    """Return a message that waits for the steps before it, and for nothing else."""
    is_slow = step.stream is not None and step.stream[1] and step.after_us > step.default_us
    return step._replace(after_us=step.default_us) if is_slow else step


def _retimed(steps: Script) -> Script:
    """Order steps by their own times, as far as each node still has its steps in the same order.

    All clients count as one node, as the order of their operations matters. No step passes a fault.
    """
    times_us: dict[float, int] = {-1: 0}
    latest_us: dict[NodeId, int] = {}
    fault_us = last_us = 0
    found = []
    for step in steps:
        if step.stream is None:
            at_us = fault_us = last_us + 1
            found.append(step._replace(at_us=at_us, after_us=1))
        else:
            node, peer, kind = step.stream
            at_us = times_us.get(step.cause, last_us) + step.lag_us + step.after_us
            place = "client" if group_of(node) == "client" else node
            if kind is not None and peer != node:  # the others cannot wait
                at_us = max(at_us, fault_us, latest_us.get(place, 0))
            latest_us[place] = max(at_us, latest_us.get(place, 0))
            found.append(step._replace(at_us=at_us))
        times_us[step.number], last_us = at_us, max(last_us, at_us)
    return sorted(found, key=attrgetter("at_us"))
