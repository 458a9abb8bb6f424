"""Repeats a failure with longer delays and faults, so that a `sleep` or a longer timeout is no fix.

Shrinking makes each delay and each fault as short as the bug allows. Code that waits a little
longer then passes that schedule and all similar ones, although it still has the bug.

When `replay` lengthens delays and faults, it stays within the scenario's ranges. However, Paxos
must be safe under any timing, so its message delays can exceed their range unless the scenario has
leases.
"""

from collections.abc import Iterator
from contextlib import suppress

import msgspec

from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import RunTooLongError, ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.failure import Failure, allows_any_timing
from paxos_des.search.failures.possible_runs import range_of
from paxos_des.search.failures.similar_runs import (
    OtherBugs,
    ReplayBudget,
    Schedule,
    as_searched,
    similar_failure,
)
from paxos_des.sim.choices import Choice

FACTORS = (2, 4, 8, 32, 128, 1024)
"""Small ones keep the order of most events. The largest turns 1 ms into 1 s."""
_DELAYS = ("delay", "duplicate-delay")
_SLOWING_FAULTS = ("pause", "cut", "hold", "partition")
"""These may overlap. Longer crashes might leave too few nodes that have their data."""


def find_stretched(failure: Failure, events: int, others: OtherBugs) -> Failure | None:
    """Search for the bug in stretched runs, until they have had so many events."""
    if failure.scenario.default_seed is not None:  # any protocol misses a deadline in the end
        return None
    tried, budget = {failure.schedule}, ReplayBudget(events)
    for scenario, schedule in _stretched_runs(failure):
        if budget.is_spent:
            break
        if schedule in tried:
            continue
        tried.add(schedule)
        with suppress(RunTooLongError):
            checks = others.checks(failure.check)
            run = failure.simulate(scenario, schedule, checks=checks, record="nothing")
            if similar := similar_failure(run, failure):
                return similar
            others.note(run, failure)
            budget.charge(run.stats.events)
    return None


def _stretched_runs(failure: Failure) -> Iterator[tuple[Scenario, Schedule]]:
    """Yield runs that the searched scenario allows. In the first, delayed messages are lost."""
    scenario, searched = failure.scenario, as_searched(failure).scenario
    found_us = max(scenario.horizon_us, searched.horizon_us)
    if searched.drop and scenario.transport == "datagram":
        with suppress(ScenarioError):
            lossy = scenario.derive(drop=searched.drop, horizon_us=found_us)
            yield lossy, tuple(dict.fromkeys(map(_as_loss, failure.schedule)))
    longest_us = 0 if searched.nemesis is None else searched.nemesis.lasts_us[1]
    for factor in FACTORS:
        longer = scenario.derive(horizon_us=min(factor * scenario.horizon_us, found_us))
        delayed = tuple(_with_longer_delay(one, factor, scenario) for one in failure.schedule)
        yield longer, delayed
        yield longer, tuple(_with_longer_fault(one, factor, longest_us) for one in delayed)


def _as_loss(override: Choice) -> Choice:
    if override.key.kind != "delay":
        return override
    return Choice(msgspec.structs.replace(override.key, kind="drop"), answer=True)


def _with_longer_delay(override: Choice, factor: int, scenario: Scenario) -> Choice:
    if override.key.kind not in _DELAYS:
        return override
    delay_us = factor * int(override.answer)
    if not allows_any_timing(scenario):
        delay_us = min(delay_us, range_of(scenario.link_model(*override.key.place).delay)[-1])
    return Choice(override.key, delay_us)


def _with_longer_fault(override: Choice, factor: int, longest_us: int) -> Choice:
    fault = fault_of(override)
    if fault is None or override.key.kind != "fault" or fault.kind not in _SLOWING_FAULTS:
        return override
    if fault.duration_us is None or fault.duration_us >= longest_us:
        return override
    duration_us = min(factor * fault.duration_us, longest_us)
    return Choice(override.key, msgspec.structs.replace(fault, duration_us=duration_us).to_text())
