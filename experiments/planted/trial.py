"""Searches a protocol with one mistake as a user would, and shrinks what the search finds."""

import signal
import time
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from experiments.planted.mistakes import Mistake
from paxos_des import Scenario, simulate
from paxos_des.search import Failure, FuzzProgress, FuzzReport, fuzz, shrink

SEEDS_APART = 1_000_000
"""Each sample is searched with seeds of its own."""
OVERRUN = 2
"""A search or a shrinking is interrupted in the middle of a run after so many times its limit."""
HANDLER_CPU_LIMIT = "500ms"
"""This ends an endless loop sooner, and changes no schedule."""


class Outcome(Enum):
    """What a mistake does. The first that applies counts."""

    WITHOUT_FAULTS = "shows without faults"
    UNSAFE = "breaks safety"
    STUCK = "stops the cluster"
    TOO_SLOW = "runs too long"
    NOT_FOUND = "not found"


class Limits(NamedTuple):
    """The CPU seconds and the seeds for one mistake."""

    search_s: float
    shrink_s: float
    seeds: int = SEEDS_APART


@dataclass(frozen=True)
class Result:
    """The outcome of a mistake, and the work up to its first failure or to the limit."""

    outcome: Outcome
    search_s: float = 0.0
    seeds: int = 0
    check: str | None = None
    overrides: int | None = None  # after shrinking
    shrink_s: float = 0.0


class _OutOfTime(KeyboardInterrupt):
    """Ends a search with its report. `max_seconds` would count real time, and not CPU time."""


def try_mistake(mistake: Mistake, seed: int, limits: Limits) -> Result:
    """Run a mistake without faults. If it passes, search it, and shrink the first failure."""
    # Many mistakes leave a setting without effect, which is a warning.
    with TemporaryDirectory() as folder, warnings.catch_warnings(action="ignore"):
        protocol = mistake.write(Path(folder))
        result = _run_without_faults(protocol, seed, limits.search_s)
        if result is not None:
            return result
        result, failure = search(protocol, seed, limits)
        return result if failure is None else _shrink(result, failure, limits.shrink_s)


def _run_without_faults(protocol: str, seed: int, limit_s: float) -> Result | None:
    """Return None if the run ends in time, and all requests get a correct answer."""
    calm = Scenario.named("own").replace(
        protocol=protocol, nemesis="none", drop=0, duplicate=0, handler_cpu_limit=HANDLER_CPU_LIMIT
    )
    with interrupted_after(limit_s):
        run = simulate(calm, seed=seed)
        if run.first_violation is not None:
            return Result(Outcome.WITHOUT_FAULTS, check=run.first_violation.check)
        if not run.stats.unanswered:
            return None
    return Result(Outcome.WITHOUT_FAULTS)


def search(protocol: str, seed: int, limits: Limits) -> tuple[Result, Failure | None]:
    """Search up to the first violation or the limit. As for a user, a stuck run ends no search."""
    first_seed, limit_s = seed * SEEDS_APART, limits.search_s
    began_s = time.process_time()
    reports: list[FuzzReport] = []
    spent_s: dict[int, float] = {}  # by the number of schedules that were tried

    def on_progress(progress: FuzzProgress) -> None:
        spent_s.setdefault(progress.schedules, time.process_time() - began_s)
        if not progress.failures and spent_s[progress.schedules] > limit_s:
            raise _OutOfTime

    with interrupted_after(OVERRUN * limit_s) as interrupts:
        report = fuzz(
            protocol=protocol,
            seeds=range(first_seed, first_seed + limits.seeds),
            max_failures=1,
            shrink=False,
            on_progress=on_progress,
            on_interrupt=reports.append,
            handler_cpu_limit=HANDLER_CPU_LIMIT,
        )
        reports.append(report)
    search_s = time.process_time() - began_s
    if not reports:
        return Result(Outcome.TOO_SLOW, search_s), None
    report = reports[0]
    if report.bugs:
        failure = report.bugs[0].failure
        return Result(Outcome.UNSAFE, search_s, report.schedules, failure.check), failure
    if report.first_stuck is None:
        outcome = Outcome.TOO_SLOW if interrupts else Outcome.NOT_FOUND
        return Result(outcome, search_s, report.schedules), None
    tried = report.first_stuck.seed - first_seed + 1
    stuck_s = min((spent_s[count] for count in spent_s if count >= tried), default=search_s)
    return Result(Outcome.STUCK, stuck_s, tried), _failure_of_stuck(report, limit_s)


def _failure_of_stuck(report: FuzzReport, limit_s: float) -> Failure | None:
    """Repeat the first stuck run with its deadline, as the command in the report of `fuzz` does."""
    stuck = report.first_stuck
    assert stuck is not None, report
    scenario = Scenario.from_dict(stuck.scenario, where="scenario")
    with interrupted_after(OVERRUN * limit_s):
        seeds = range(stuck.seed, stuck.seed + 1)
        (bug,) = fuzz(scenario, seeds, strategy="random-delays", shrink=False).bugs
        return bug.failure
    return None


def _shrink(result: Result, failure: Failure, limit_s: float) -> Result:
    began_s = time.process_time()
    with interrupted_after(OVERRUN * limit_s):
        failure = shrink(failure, seconds_max=limit_s).failure
    return replace(result, overrides=len(failure.schedule), shrink_s=time.process_time() - began_s)


@contextmanager
def interrupted_after(limit_s: float) -> Iterator[list[int]]:
    """Leave the block after so many CPU seconds: one run with a storm of messages can take minutes.
    Yield a list that gets the signal of each interrupt.
    """
    interrupts: list[int] = []

    def interrupt(number: int, _: object) -> None:
        interrupts.append(number)
        raise _OutOfTime

    earlier = signal.signal(signal.SIGPROF, interrupt)
    # It repeats, because `shrink` takes the first interrupt, and then runs its best result again.
    signal.setitimer(signal.ITIMER_PROF, limit_s, limit_s / 2)
    try:
        with suppress(_OutOfTime):
            yield interrupts
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, earlier)
