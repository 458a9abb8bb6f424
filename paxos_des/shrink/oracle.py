"""The oracle of shrinking: tells whether a schedule still violates the check.

Only the violated check is run, and nothing is random: choices without an override have their
default. The run ends with the violation. Overrides that the run did not use are removed
from the result at once. Answers are cached.
"""

import time
from collections.abc import Iterable
from dataclasses import dataclass
from math import inf
from typing import Any

import msgspec

from paxos_des.errors import InputError, short_repr
from paxos_des.failure import Failure, is_same_bug, limit_trace, replay
from paxos_des.run import simulate
from paxos_des.scenario.scenario import Scenario
from paxos_des.shrink.choice_passes import complexity
from paxos_des.shrink.scenario_passes import Schedule, changed_numbers, size_of


class BudgetExhaustedError(Exception):
    """The maximum number of runs, or of seconds, has been reached."""


@dataclass(frozen=True, slots=True)
class FailingSchedule:
    """A schedule that violates the check, without unused overrides; the time of the violation, and
    the number of events until then.
    """

    scenario: Scenario
    schedule: Schedule
    at_us: int
    events: int


def measure(failing: FailingSchedule) -> tuple[Any, ...]:
    """Return the size of a failing schedule, which can be compared: see `shrink.shrink`."""
    scenario = failing.scenario
    complexities = sorted((complexity(one, scenario) for one in failing.schedule), reverse=True)
    return (
        len(failing.schedule) + len(scenario.faults),
        size_of(scenario),
        complexities,
        failing.events,
        changed_numbers(scenario),
        msgspec.json.encode(failing.schedule),
    )


class Oracle:
    """Runs schedules, counts the runs, and remembers the smallest schedule that fails in `best`.

    `failure` tells which violations are the same bug. If its schedule does not violate its check,
    it is an InputError. The number of runs and the seconds of CPU time can be limited: then, a
    method may raise a BudgetExhaustedError.
    """

    def __init__(
        self, failure: Failure, runs_max: int | None = None, seconds_max: float | None = None
    ) -> None:
        self.failure = failure
        self.runs = 1
        self._runs_max = inf if runs_max is None else runs_max
        self._ends_at_s = inf if seconds_max is None else time.process_time() + seconds_max
        # Equal scenarios are replaced by one object, which keeps what was computed for its runs.
        self._scenarios: dict[Scenario, Scenario] = {failure.scenario: failure.scenario}
        self._known: dict[tuple[Scenario, Schedule], FailingSchedule | None] = {}
        failing = self._run(failure.scenario, failure.schedule)
        if failing is None:
            message = f"cannot shrink: the schedule does not violate {short_repr(failure.check)}"
            raise InputError(message)
        self.best = failing

    def still_fails(self, scenario: Scenario, schedule: Schedule) -> FailingSchedule | None:
        """Return a schedule without unused overrides; None if it does not violate the check."""
        scenario = self._scenarios.setdefault(scenario, scenario)
        if (scenario, schedule) not in self._known:
            self._count_run()
            try:
                failing = self._run(scenario, schedule)
            except Exception:  # noqa: BLE001 - an exception in the protocol is another failure
                failing = None
            self._known[scenario, schedule] = failing
            if failing is not None:
                self._known[scenario, failing.schedule] = failing
                self.best = min(self.best, failing, key=measure)
        return self._known[scenario, schedule]

    def first_failing(
        self, candidates: Iterable[tuple[Scenario, Schedule]]
    ) -> FailingSchedule | None:
        """Return the first candidate that violates the check; None if none does."""
        return next(filter(None, (self.still_fails(*candidate) for candidate in candidates)), None)

    def random_failure(
        self, scenario: Scenario, seed: int, events_max: int
    ) -> FailingSchedule | None:
        """Run a scenario with random choices, and return the schedule of the run; None if it does
        not violate the check, or only after more than `events_max` events.
        """
        scenario = self._scenarios.setdefault(scenario, scenario)
        self._count_run()
        try:
            run = simulate(
                scenario, seed=seed, record="nothing", checks=(self.failure.check,),
                extend=limit_trace,
            )  # fmt: skip
        except Exception:  # noqa: BLE001 - an exception in the protocol is another failure
            return None
        if run.first_violation is None or run.stats.events > events_max:
            return None
        return self.still_fails(scenario, run.unverified_schedule())

    def _count_run(self) -> None:
        if self.runs >= self._runs_max or time.process_time() >= self._ends_at_s:
            raise BudgetExhaustedError
        self.runs += 1

    def _run(self, scenario: Scenario, schedule: Schedule) -> FailingSchedule | None:
        run = replay(scenario, schedule, self.failure.check, "nothing")
        violation = run.first_violation
        if violation is None or not is_same_bug(violation, self.failure):
            return None
        unused = set(run.unused_overrides)
        used = tuple(override for override in schedule if override not in unused)
        return FailingSchedule(scenario, used, violation.time_us, run.stats.events)
