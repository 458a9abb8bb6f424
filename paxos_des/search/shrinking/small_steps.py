"""Passes that change one thing at a time: an override, a fault, a number, or the end of the run.

They take many runs, so they come when a failure is small. See also `ddmin`.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import why_impossible
from paxos_des.search.shrinking.choice_passes import simpler
from paxos_des.search.shrinking.ddmin import remove_faults, without
from paxos_des.search.shrinking.misses import Misses
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle, measure
from paxos_des.search.shrinking.scenario_passes import (
    Schedule,
    ended_after,
    numeric_keys,
    other_numbers,
    passes,
    with_simpler_faults,
    without_faults,
)
from paxos_des.sim.choices import MESSAGES_FIRST, Choice

HORIZON_FACTOR = 2
"""How many times as long as the violation a run may take.

Otherwise, each run that passes would go on to the scenario's horizon. If runs ended sooner, some
failures would keep overrides that they do not need.
"""
LATER_EVENTS = 100
"""With more time, a run may also have so many further events: enough for a few timeouts."""


def shorten_run(
    oracle: Oracle, failing: FailingSchedule, factor: int = HORIZON_FACTOR
) -> FailingSchedule:
    """End the run some time after the violation, so that runs that pass end sooner."""
    scenarios = [failing.scenario]
    if not (oracle.is_final or oracle.fairness):  # no run may end before a deadline
        with suppress(ScenarioError):
            scenarios.insert(0, failing.scenario.derive(liveness_deadline_us=None))
    ended = ((ended_after(one, factor * failing.at_us), failing.schedule) for one in scenarios)
    return oracle.first_failing(ended) or failing


def remove_with_more_time(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove an override or a fault that only lets the violation occur before the early horizon."""
    horizon_us = (oracle.failure.original or oracle.failure).scenario.horizon_us
    if horizon_us <= failing.scenario.horizon_us:
        return failing
    scenario, schedule = failing.scenario.derive(horizon_us=horizon_us), failing.schedule
    candidates = [(scenario, without(schedule, [one])) for one in reversed(schedule)]
    for fault in scenario.faults:
        candidates += without_faults(scenario, schedule, [fault])
    events_max = HORIZON_FACTOR * failing.events + LATER_EVENTS
    for candidate in candidates:
        if found := oracle.still_fails(*candidate, events_max):
            return found
    return failing


def remove_early_pauses(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove pauses that only keep up the count of a later one, after which messages come first."""
    while found := oracle.first_failing(_with_fewer_pauses(failing.scenario, failing.schedule)):
        failing = found
    return failing


def _with_fewer_pauses(
    scenario: Scenario, schedule: Schedule
) -> Iterator[tuple[Scenario, Schedule]]:
    """Yield each way to omit a pause, and to move a node's choices of order one pause earlier."""
    orders = [one for one in schedule if one.key.what == MESSAGES_FIRST and one.key.copy > 1]
    for place in dict.fromkeys(one.key.place for one in orders):
        moved = {one: one for one in schedule}
        for one in orders:
            if one.key.place == place:
                moved[one] = Choice(replace(one.key, copy=one.key.copy - 1), one.answer)
        renumbered = tuple(dict.fromkeys(moved.values()))
        for override in renumbered:
            if (fault := fault_of(override)) and fault.kind == "pause":
                yield scenario, without(renumbered, [override])
        for fault in scenario.faults:
            if fault.kind == "pause":
                yield from without_faults(scenario, renumbered, [fault])


def shrink_scenario(misses: Misses, failing: FailingSchedule) -> FailingSchedule:
    """Remove faults of the scenario, and repeat each of its `passes` while it helps."""
    failing = remove_faults(misses.oracle, failing)
    for smaller in passes():
        while found := misses.first_failing(failing, smaller(failing.scenario, failing.schedule)):
            if found == failing:  # a protocol's own pass may offer the same scenario again
                break
            failing = found
    return failing


def simplify_overrides(misses: Misses, failing: FailingSchedule) -> FailingSchedule:
    """Replace overrides by simpler ones, until none can be replaced."""
    place = len(failing.schedule) - 1
    while place >= 0:
        scenario, schedule = failing.scenario, failing.schedule
        before, after = schedule[:place], schedule[place + 1 :]
        keys = {override.key for override in before + after}
        others = (one for one in simpler(schedule[place], scenario) if one.key not in keys)
        better = misses.roundest(failing, ((scenario, (*before, one, *after)) for one in others))
        if better is not None:
            failing = better
        place = min(place - (better is None), len(failing.schedule) - 1)
    return failing


def simplify_faults(misses: Misses, failing: FailingSchedule) -> FailingSchedule:
    """Replace faults of the scenario by simpler ones, until none can be replaced."""
    while found := misses.roundest(
        failing, with_simpler_faults(failing.scenario, failing.schedule)
    ):
        failing = found
    return failing


def change_numbers(misses: Misses, failing: FailingSchedule) -> FailingSchedule:
    """Change numbers of the scenario if the run becomes shorter, or they become the default."""
    for key in numeric_keys(failing.scenario):
        if not misses.is_new((key, getattr(failing.scenario, key), failing.size)):
            continue
        problem_of = partial(why_impossible, overrides=failing.schedule, has_any_timing=True)
        for scenario in other_numbers(failing.scenario, key):
            if problem_of(scenario) != problem_of(failing.scenario):
                continue  # as with `drop = 0` and a lost message
            other = misses.oracle.still_fails(scenario, failing.schedule)
            if other is None:
                continue
            if measure(other) < measure(failing):
                failing = other
                break
            if (other.events, other.at_us) == (failing.events, failing.at_us):
                break  # the number has no effect
    return failing
