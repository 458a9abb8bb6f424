"""Removes the keys that `scenarios` has drawn from a failure that does not need them."""

from collections.abc import Set as AbstractSet
from contextlib import suppress
from dataclasses import replace

from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.errors import FailureError, ScenarioError, ScheduleError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure, is_same_bug
from paxos_des.search.failures.possible_runs import why_impossible

_LIMITS = frozenset(("horizon", "requests", "clients", "max_in_flight", "delay", "fsync"))
"""After a fix the run goes on, and must stay within these."""


@quiet_nodes()
def with_needed_keys(failure: Failure, given_keys: AbstractSet[str]) -> Failure:
    """Reset each key that was not given to its default, if the trace stays the same."""
    scenario = failure.scenario
    # Progress after a fix may depend on any key.
    is_final = is_final_check(scenario, failure.check, failure.violation)
    if is_final or failure.violation.runaway or scenario.name in Scenario.names():
        return failure
    # The keys `drop` and `duplicate` allow the overrides of these kinds.
    kept = {*given_keys, *_LIMITS, *(one.key.kind for one in failure.schedule)}
    drawn = scenario.changes.keys() - kept
    is_possible = why_impossible(scenario, failure.schedule) is None
    for name, field in scenario.fields.items():
        if name.removesuffix("_us") in drawn:
            # Another key or an override may need the key, or the run gets too long without it.
            with suppress(ScenarioError, ScheduleError, FailureError):
                simpler = scenario.derive(**{name: field.default})
                if is_possible and why_impossible(simpler, failure.schedule):
                    continue
                # As in a replay, this ignores an override that moves a timer out of its range.
                run = replace(failure, scenario=simpler).simulate(simpler, failure.schedule)
                is_same = run.digest == failure.digest and not run.unused_overrides
                if is_same and is_same_bug(run.first_violation, failure):
                    scenario = simpler
    if scenario is failure.scenario:
        return failure
    simplest = Failure.of(scenario, failure.schedule, failure.check, failure.found)
    if simplest is None:
        return failure
    return replace(simplest, original=failure.original)
