"""Tells whether a run with a changed schedule could also occur in its scenario.

An override can make a timer fire at any time, or lose a message on a reliable link. A protocol with
leases, or one that is made for reliable links, may then fail although it has no bug.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import lru_cache

from msgspec.structs import replace

from paxos_des.cluster.cluster import Cluster, assumptions_of
from paxos_des.cluster.faults.failed_nodes import FailedNodes
from paxos_des.cluster.faults.fault_budget import FaultBudget
from paxos_des.cluster.overrides import fault_of
from paxos_des.cluster.simulation import Simulation
from paxos_des.errors import NotSimulatedError
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.failure import Failure, allows_any_timing
from paxos_des.sim.choices import Choice, ChoiceSource, category_of
from paxos_des.sim.delays import ALL, Delay, quantile_function
from paxos_des.sim.events import (
    CrashEvent,
    FailEvent,
    HealEvent,
    RecoveredEvent,
    RecoveringEvent,
    RestartEvent,
)
from paxos_des.sim.trace import Trace


class WatchedChoices(ChoiceSource):
    """Knows the time of each choice."""

    now_us: Callable[[], int]  # whoever starts the run sets it


def could_be_drawn(scenario: Scenario, overrides: Iterable[Choice]) -> bool:
    """Return whether the links and disks of a scenario can do what some overrides say."""
    return all(_could_be_drawn(scenario, override) for override in overrides)


def _could_be_drawn(scenario: Scenario, override: Choice) -> bool:
    match override.key.kind:
        case "drop":
            return (
                "lose" in scenario.fault_kinds or scenario.link_model(*override.key.place).drop > 0
            )
        case "delay" | "duplicate-delay":
            return override.answer in range_of(scenario.link_model(*override.key.place).delay)
        case "fsync":
            return override.answer in range_of(scenario.fsync)
        case "system" if category_of(override.key.what) in ('"stall"', '"job-start"', '"job-end"'):
            return int(override.answer) <= program_hooks().longest_stall_us(scenario)
    return True


@lru_cache(maxsize=256)
def range_of(delay: Delay) -> range:
    sample = quantile_function(delay).sample
    return range(sample(0), sample(ALL - 1) + 2)  # with the end, which no sample quite reaches


def keeps_bound(scenario: Scenario, nemesis: NemesisConfig, schedule: Iterable[Choice]) -> bool:
    """Return whether the faults of a schedule leave as many nodes up as a bounded nemesis does."""
    schedule = tuple(schedule)
    picks = ChoiceSource(None, (one for one in schedule if one.key.kind == "failed"))
    assumptions = assumptions_of(scenario, nemesis, FailedNodes(scenario, picks))
    budget = FaultBudget(assumptions._replace(healed_us=scenario.horizon_us))
    for fault in filter(None, map(fault_of, schedule)):
        # A fault may begin in the microsecond in which another one ends.
        budget.take(replace(fault, duration_us=fault.duration_us and fault.duration_us - 1))
    return budget.is_kept


class BoundWatch:
    """Tells whether enough nodes of a run were up at all times. `keeps_bound` cannot know that for
    a fault of the primary.
    """

    is_kept = True

    def __init__(self, cluster: Cluster) -> None:
        scenario, trace, self._failed = cluster.scenario, cluster.trace, cluster.failed
        self._failed_us = scenario.failed_at_us
        self._sets = [one for one in scenario.definition.voter_sets(scenario) if one.is_spared]
        self._down = set(() if scenario.has_timed_failures else self._failed.names)
        if scenario.has_timed_failures:
            trace.observe(FailEvent, self._on_fail)
        trace.observe(CrashEvent, self._on_crash)
        trace.observe(RestartEvent, lambda event: self._down.discard(event.node))
        trace.observe(RecoveringEvent, lambda event: self._down.add(event.node))
        trace.observe(RecoveredEvent, lambda event: self._down.discard(event.node))
        trace.observe(HealEvent, lambda event: self._down.discard(event.node))

    def _on_fail(self, event: FailEvent) -> None:
        if event.time_us == self._failed_us and event.node in self._failed.names:
            self._on_crash(event)

    def _on_crash(self, event: CrashEvent | FailEvent) -> None:
        self._down.add(event.node)
        self.is_kept &= all(one.can_progress(set(one.members) - self._down) for one in self._sets)


def is_possible(failure: Failure) -> bool:
    """Return whether the run of a failure is one that its protocol has to survive."""
    scenario = failure.scenario
    if allows_any_timing(scenario):
        return True
    choices = ChoiceSource(None, failure.schedule)
    simulation = Simulation(scenario, choices, Trace("nothing"), (failure.check,))
    with simulation, suppress(NotSimulatedError):  # a gap after the violation
        simulation.run()
    return not choices.is_mistimed and could_be_drawn(scenario, failure.schedule)
