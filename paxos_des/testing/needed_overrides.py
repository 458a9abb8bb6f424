"""Removes the overrides of a run that a failing test does not need.

The scenario stays: with fewer requests or less time, a test of a correct protocol could fail.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from paxos_des.checks.check import NoErrors, Violation
from paxos_des.cluster.run import Run, simulate
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.failures.fairness import is_dead, is_stall
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.alignment import Aligner
from paxos_des.search.shrinking.cuts import remove_kinds
from paxos_des.search.shrinking.ddmin import ddmin
from paxos_des.search.shrinking.oracle import BudgetExhaustedError, FailingSchedule, Oracle
from paxos_des.search.shrinking.pass_order import FEW
from paxos_des.search.shrinking.scenario_passes import Schedule
from paxos_des.testing.work_budget import WorkBudget

SECONDS_MAX = 30.0

FailingRun = Callable[[Scenario, Schedule], Run | None]
"""Returns the run of a schedule if it fails the test."""


def needed_overrides(
    run: Run, failing_run: FailingRun, budget: WorkBudget
) -> tuple[Scenario, Schedule]:
    """Return the smallest schedule that was found to fail the test, or else that of the run."""
    if run.scenario.default_seed is not None:
        return _reduced(run, failing_run, budget)
    # The test may ask for progress, which ends if all timers fire together: see `fairness`.
    seeded = simulate(run.scenario.derive(default_seed=run.seed or 0), schedule=run.decisions)
    small = _reduced(seeded, failing_run, budget)
    if len(small[1]) <= FEW or not _is_unsafe(run):
        return small
    # A violation of safety often needs fewer overrides with median delays.
    return min(small, _reduced(run, failing_run, budget), key=lambda one: len(one[1]))


def _is_unsafe(run: Run) -> bool:
    return not all(is_stall(run, one) for one in run._violations)


def _reduced(start: Run, failing_run: FailingRun, budget: WorkBudget) -> tuple[Scenario, Schedule]:
    oracle, before = _TestOracle(start, failing_run, budget), None
    passes = partial(remove_kinds, oracle), Aligner(oracle).shrink, partial(ddmin, oracle)
    with suppress(BudgetExhaustedError):
        while oracle.best.size != before:
            before = oracle.best.size
            for shrink_pass in passes:
                shrink_pass(oracle.best)
    return start.scenario, oracle.best.schedule


class _TestOracle(Oracle):
    """The base class says which runs are possible, and the test says which of them fail."""

    def __init__(self, run: Run, failing_run: FailingRun, budget: WorkBudget) -> None:
        self._found, self._failing_run = run, failing_run
        placeholder = Failure(
            scenario=run.scenario, schedule=run.schedule, time_us=run.ended_us,
            check=NoErrors.name, message="", digest="",
        )  # fmt: skip
        super().__init__(placeholder, seconds_max=min(SECONDS_MAX, budget.shrinking_s))

    def sample(self, scenario: Scenario, *given: Any, **named: Any) -> FailingSchedule | None:  # noqa: ANN401 - as in `Oracle`
        scenario = self._found.scenario  # whatever a pass asks for
        return self._tested(super().sample(scenario, *given, **named))

    def _run(self, _: Scenario, schedule: Schedule, events_max: int) -> FailingSchedule | None:
        return self._tested(super()._run(self._found.scenario, schedule, events_max))

    def _simulate(
        self, scenario: Scenario, choices: WatchedChoices, *given: Any, **named: Any  # noqa: ANN401 - as above
    ) -> tuple[Violation | None, int]:  # fmt: skip
        _, events = super()._simulate(scenario, choices, *given, **named)
        return None if self.is_strict and choices.is_mistimed else self.failure.violation, events

    def _tested(self, possible: FailingSchedule | None) -> FailingSchedule | None:
        """Return a schedule if it fails the test, and nothing new goes wrong in its run."""
        if possible is None:
            return None
        run = self._failing_run(possible.scenario, possible.schedule)
        if run is None or run.verdict not in ("ok", self._found.verdict):
            return None
        if run.scenario.default_seed is None and not _is_unsafe(run):
            return None
        if any(self._found.verdicts[one.check] != "violated" for one in run._violations):
            return None
        if not all(is_dead(run, one) for one in run._violations if is_stall(run, one)):
            return None
        return replace(possible, at_us=run.ended_us)
