"""Passes that change one thing at a time: an override, a fault, a number, or the end of the run.

They take many runs, so they come when a failure is small. See also `ddmin`.
"""

from contextlib import suppress
from itertools import combinations

from paxos_des.errors import InputError
from paxos_des.search.shrinking.choice_passes import simpler
from paxos_des.search.shrinking.ddmin import remove_faults, without
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle, measure
from paxos_des.search.shrinking.scenario_passes import (
    ended_after,
    numeric_keys,
    other_numbers,
    passes,
    with_simpler_faults,
)

HORIZON_FACTOR = 2
"""How many times as long as the violation a run may take.

Otherwise, each run that passes would go on to the scenario's horizon. If runs ended sooner, some
failures would keep overrides that they do not need.
"""

PAIRS_MAX_OVERRIDES = 20
"""Pairs of overrides are removed if there are no more overrides than this."""


def shorten_run(
    oracle: Oracle, failing: FailingSchedule, factor: int = HORIZON_FACTOR
) -> FailingSchedule:
    """End the run some time after the violation, so that runs that pass end sooner."""
    scenarios = [failing.scenario]
    if not (oracle.is_final or oracle.fairness):  # no run may end before a deadline
        with suppress(InputError):
            scenarios.insert(0, failing.scenario.replace(liveness_deadline_us=None))
    ended = ((ended_after(one, factor * failing.at_us), failing.schedule) for one in scenarios)
    return oracle.first_failing(ended) or failing


def shrink_scenario(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove faults of the scenario, and try each of its `passes` once."""
    failing = remove_faults(oracle, failing)
    for scenario_pass in passes():
        smaller = scenario_pass(failing.scenario, failing.schedule)
        failing = oracle.first_failing(smaller) or failing
    return failing


def simplify_overrides(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Replace overrides by simpler ones, until none can be replaced."""
    place = len(failing.schedule) - 1
    while place >= 0:
        scenario, schedule = failing.scenario, failing.schedule
        before, after = schedule[:place], schedule[place + 1 :]
        keys = {override.key for override in before + after}
        others = simpler(schedule[place], scenario)
        better = oracle.first_failing(
            (scenario, (*before, other, *after)) for other in others if other.key not in keys
        )
        if better is not None:
            failing = better
        place = min(place - (better is None), len(failing.schedule) - 1)
    return failing


def remove_pair(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove two overrides at once, if that is possible."""
    if len(failing.schedule) > PAIRS_MAX_OVERRIDES:
        return failing
    pairs = combinations(reversed(failing.schedule), 2)
    candidates = ((failing.scenario, without(failing.schedule, pair)) for pair in pairs)
    return oracle.first_failing(candidates) or failing


def simplify_faults(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Replace faults of the scenario by simpler ones, until none can be replaced."""
    while better := oracle.first_failing(with_simpler_faults(failing.scenario, failing.schedule)):
        failing = better
    return failing


def change_numbers(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Change numbers of the scenario if the run becomes shorter, or they become the default."""
    for key in numeric_keys(failing.scenario):
        for scenario in other_numbers(failing.scenario, key):
            other = oracle.still_fails(scenario, failing.schedule)
            if other is None:
                continue
            if measure(other) < measure(failing):
                failing = other
                break
            if (other.events, other.at_us) == (failing.events, failing.at_us):
                break  # the number has no effect
    return failing
