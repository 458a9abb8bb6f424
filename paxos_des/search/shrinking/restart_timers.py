"""Replaces a crash whose only effect is that the restarted node sets its timers later.

Such a crash makes readers suspect their storage code. The replacement counts only if the violation
occurs in the same microsecond, since a run that goes differently may fail through another bug.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule
from paxos_des.sim.choices import Answer, Choice, ChoiceKey
from paxos_des.sim.events import RestartEvent


class _Setting(NamedTuple):
    key: ChoiceKey
    at_us: int
    due_us: int


class _TimerWatch(WatchedChoices):
    """Follows a schedule, and records each restart and each setting of a timer."""

    def __init__(self, schedule: Schedule) -> None:
        super().__init__(None, schedule, remember="schedule")  # so all timers have keys
        self.settings: list[_Setting] = []
        self.restarts: list[RestartEvent] = []

    def observe(self, cluster: Cluster) -> None:
        cluster.trace.observe(RestartEvent, self.restarts.append)

    def resolve(
        self,
        key: ChoiceKey,
        drawn: Answer,
        default: Answer,
        *,
        among: Sequence[Answer] | None = None,
    ) -> Answer:
        answer = super().resolve(key, drawn, default, among=among)
        if key.kind == "timer":
            self.settings.append(_Setting(key, self.now_us(), self.now_us() + int(answer)))
        return answer


def has_restarts(failing: FailingSchedule) -> bool:
    return any(_restarted_by(override) for override in failing.schedule)


def replace_restarts(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Replace each such crash with one timer that fires later."""
    scenario, events_max = failing.scenario, 2 * failing.events
    watch = _TimerWatch(failing.schedule)
    oracle.sample(scenario, watch, events_max, watch.observe)
    for crash in failing.schedule:
        for schedule in _with_later_timers(failing.schedule, crash, watch):
            run = oracle.sample(scenario, WatchedChoices(None, schedule), events_max)
            is_same = run is not None and run.at_us == failing.at_us
            if is_same and (found := oracle.still_fails(scenario, schedule)):
                return replace_restarts(oracle, found) if has_restarts(found) else found
    return failing


def _restarted_by(override: Choice) -> NodeId | None:
    fault = fault_of(override)
    if fault is None or fault.kind != "crash" or len(fault.nodes) != 1:
        return None
    return fault.nodes[0] if fault.duration_us or fault.waits_for_write else None


def _with_later_timers(schedule: Schedule, crash: Choice, watch: _TimerWatch) -> Iterator[Schedule]:
    """For each timer that the restart sets again, yield a schedule without the crash, in which the
    earlier setting lasts until the new one was due.
    """
    node, fault = _restarted_by(crash), fault_of(crash)
    crash_us = fault.at_us if fault else 0
    times_us = (it.time_us for it in watch.restarts if it.node == node and it.time_us > crash_us)
    restart_us = next(times_us, None)
    earlier: dict[str, _Setting] = {}
    for setting in watch.settings if restart_us else ():
        key = setting.key
        if key.place != (node,):
            continue
        if setting.at_us != restart_us:
            earlier[key.what] = setting
        elif old := earlier.pop(key.what, None):
            others = (_renumbered(one, key) for one in schedule if one != crash)
            yield (*filter(None, others), Choice(old.key, setting.due_us - old.at_us))


def _renumbered(override: Choice, removed: ChoiceKey) -> Choice | None:
    """Return an override for a run in which one setting of a timer is merged with the last one."""
    key = override.key
    if replace(key, copy=removed.copy).unordered() != removed.unordered():
        return override
    if key.copy in (removed.copy - 1, removed.copy):
        return None
    copy = key.copy - (key.copy > removed.copy)
    return Choice(replace(key, copy=copy, number=0), override.answer)
