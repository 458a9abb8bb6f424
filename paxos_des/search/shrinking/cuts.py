"""The first passes for a large failure. Each takes few runs, and makes all later runs cheaper."""

from collections.abc import Callable
from itertools import product

from msgspec.structs import replace

from paxos_des.cluster.cluster import keys_without_nemesis
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.failures.searched import scenario_as_searched
from paxos_des.search.shrinking.ddmin import without
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import (
    Schedule,
    as_schedule_faults,
    devices_of,
    with_end,
)
from paxos_des.sim.choices import Choice, category_of

COSTLY = 1_000
"""With more events, a pass of cuts saves each gain, as the time may be up before it ends."""
LONG = 150
"""If the violation occurs after more events than this, it is worth searching for a shorter run."""
DAMAGING = frozenset(
    ("wipe", "power-loss", "corrupt", "misdirected-write", "fsync-fails", "clock-jump")
)
"""Kinds of fault whose effect stays."""


def without_nemesis(scenario: Scenario) -> Scenario:
    """Return a scenario without its nemesis, but with the disks and clocks that it needed."""
    return scenario.derive(**keys_without_nemesis(scenario), **devices_of(scenario))


def with_faults(scenario: Scenario, faults: tuple[Fault, ...]) -> Scenario:
    """Return a scenario with other `faults`, but with the disks and clocks that it had."""
    other = scenario.derive(faults=faults)
    is_same = (other.has_disks, other.has_clocks) == (scenario.has_disks, scenario.has_clocks)
    return other if is_same else other.derive(**devices_of(scenario))


def may_come_closer(scenario: Scenario) -> bool:
    """Return whether time may be removed between the faults of a scenario. A correct protocol may
    need it to recover from one damage before the next.
    """
    return sum(one.kind in DAMAGING for one in scenario.faults) <= 1


def has_drawn_requests(failure: Failure) -> bool:
    """Return whether the script of a failure consists of timed requests that the search has added.
    They may move with the faults, whereas a user's script keeps its times.
    """
    script = [fault for fault in failure.scenario.faults if fault.is_scripted]
    if not script or any(fault.kind != "request" or fault.trigger for fault in script):
        return False
    return not any(fault.is_scripted for fault in scenario_as_searched(failure).faults)


def script_without_period(scenario: Scenario, start_us: int, length_us: int) -> Scenario:
    """Remove the scripted requests of a period, and move the later ones up."""
    faults = []
    for fault in scenario.faults:
        if not fault.is_scripted or fault.at_us < start_us:
            faults.append(fault)
        elif fault.at_us >= start_us + length_us:
            faults.append(replace(fault, at_us=fault.at_us - length_us))
    return scenario.derive(faults=tuple(faults))


def without_period(fault: Fault, start_us: int, length_us: int) -> Fault | None:
    """Return a fault as it is if a period takes no time; None if nothing is left of it."""

    def moved(time_us: int) -> int:
        return min(time_us, max(start_us, time_us - length_us))

    at_us, duration_us = moved(fault.at_us), fault.duration_us
    if duration_us is not None:
        duration_us = moved(fault.at_us + duration_us) - at_us
    return None if duration_us == 0 else replace(fault, at_us=at_us, duration_us=duration_us)


def with_changed_faults(
    scenario: Scenario, schedule: Schedule, change: Callable[[Fault], Fault | None]
) -> tuple[Scenario, Schedule]:
    """Change or remove each fault of a scenario and a schedule, but none of a script. It may be an
    InputError.
    """
    faults = tuple(filter(None, (it if it.is_scripted else change(it) for it in scenario.faults)))
    if faults != scenario.faults:
        scenario = with_faults(scenario, faults)
    return scenario, with_changed_overrides(schedule, change)


def with_changed_overrides(schedule: Schedule, change: Callable[[Fault], Fault | None]) -> Schedule:
    """Change or remove each fault that a schedule injects."""
    left = []
    for override in schedule:
        fault = fault_of(override) if override.key.kind == "fault" else None
        if fault is None:
            left.append(override)
        elif (other := change(fault)) is not None:
            left.append(Choice(override.key, other.to_text()))
    return tuple(left)


def schedule_without_period(schedule: Schedule, start_us: int, length_us: int) -> Schedule:
    """Return a schedule in which the faults of a period are gone, and later ones come earlier."""
    return with_changed_overrides(schedule, lambda one: without_period(one, start_us, length_us))


def replace_nemesis(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Let the schedule inject what the nemesis did, if need be also its final healing."""
    nemesis = failing.scenario.nemesis
    if nemesis is None:
        return failing
    scenario, schedule = (
        without_nemesis(failing.scenario),
        as_schedule_faults(failing.schedule, "step"),
    )
    healing = injection(len(schedule) + 1, Fault(nemesis.until_us, "heal-all").to_text())
    # Faults of one instant happen in the order of the schedule, and some come after the healing.
    lasting = tuple(one for one in schedule if (it := fault_of(one)) and it.kind == "leave")
    healed = (*without(schedule, lasting), healing, *lasting)
    endless = scenario.derive(stop_when="horizon")  # a run with a nemesis outlasts its requests
    schedules = (schedule,) if nemesis.ends == "own" else (schedule, healed)
    return oracle.first_failing(product((scenario, endless), schedules)) or failing


def cut_run(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """End the run soon after the violation."""
    return (
        oracle.still_fails(with_end(failing.scenario, failing.at_us), failing.schedule) or failing
    )


def remove_kinds(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove all overrides of one kind, such as all pauses or all times of fsyncs."""

    def label(override: Choice) -> str:
        kind = override.key.kind.removesuffix("-delay").removesuffix("-tie")  # of a duplicate
        return fault.kind if (fault := fault_of(override)) else kind

    return _remove_groups(oracle, oracle.still_fails(failing.scenario, ()) or failing, label)


def remove_types_and_links(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove all overrides about one type of message, and then those about one link."""
    failing = _remove_groups(oracle, failing, lambda one: category_of(one.key.what))
    return _remove_groups(oracle, failing, lambda one: one.key.place)


def _remove_groups(
    oracle: Oracle, failing: FailingSchedule, label: Callable[[Choice], object]
) -> FailingSchedule:
    groups: dict[object, list[Choice]] = {}
    for override in reversed(failing.schedule):
        groups.setdefault(label(override), []).append(override)
    for group in sorted(groups.values(), key=len, reverse=True):
        failing = oracle.still_fails(failing.scenario, without(failing.schedule, group)) or failing
    return failing
