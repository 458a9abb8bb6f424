"""One search: a strategy tries schedules of a mutant until one of them fails."""

import time
from collections.abc import Iterable
from dataclasses import dataclass, replace

from paxos_des import Choice, Cluster, Scenario, simulate
from paxos_des.checks import CHECKS, Violation
from paxos_des.checks.suite import Suite
from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.paxos import mutant_named
from paxos_des.search import Failure, shrink
from paxos_des.search.fuzzing.strategies import make_strategy

SEEDS_APART = 1_000_000
"""Search k uses the seeds from k times this number on."""
SHRINK_RUNS = 2_000


@dataclass(frozen=True, slots=True, order=True)
class Result:
    """What a search came to: a row of `searches.csv`.

    Attributes
    ----------
    number
        Number of the search, from 0 on.
    schedules, cpu_s
        How many schedules were tried, the failing one included, and their CPU time.
    found
        Whether the last schedule failed. If not, the search was given up.
    checks
        Names of all checks that the failing run violates, in the order in which they see it,
        separated by spaces.
    overrides, shrunk, core
        Size of the failure, before and after shrinking, and of its causal core; None if it was not
        shrunk. The core is 0 if controlled scheduling cannot reproduce the failure.
    """

    mutant: str
    strategy: str
    number: int
    schedules: int
    found: bool
    cpu_s: float
    checks: str = ""
    overrides: int | None = None
    shrunk: int | None = None
    core: int | None = None


def search(
    mutant: str,
    strategy: str,
    number: int,
    *,
    schedules_max: float,
    seconds_max: float,
    is_shrunk: bool = False,
) -> Result:
    """Search until a schedule fails, or for so many schedules or seconds of CPU time.

    The result is the same on every machine, except for times and for what `seconds_max` ends.
    """
    failed, tried, cpu_s = first_failure(
        mutant, strategy, number * SEEDS_APART, schedules_max=schedules_max, seconds_max=seconds_max
    )
    result = Result(mutant, strategy, number, tried, failed is not None, round(cpu_s, 3))
    if failed is None:
        return result

    schedule = failed.schedule()
    violations = all_violations(failed.scenario, schedule=schedule)
    result = replace(result, checks=" ".join(violation.check for violation in violations))
    if not is_shrunk:
        return result
    failure = Failure.of(
        failed.scenario, schedule, mutant_named(mutant).check, {"strategy": strategy}
    )
    assert failure is not None, f"{result}: the failure cannot be replayed"
    small = shrink(failure, runs_max=SHRINK_RUNS).failure
    for one in (failure, small):
        assert one.replay().digest == one.digest, f"{result}: a replay has another digest"
    return replace(
        result, overrides=size_of(failure), shrunk=size_of(small), core=len(small.core or ())
    )


def first_failure(
    mutant: str, strategy: str, first_seed: int, *, schedules_max: float, seconds_max: float
) -> tuple[Attempt | None, int, float]:
    """Return the first failing attempt, the number of attempts, and their CPU time."""
    scenario, check = mutant_named(mutant).scenario, mutant_named(mutant).check
    began_s = time.process_time()
    explorer = make_strategy(strategy, scenario, (check,))
    tried, cpu_s = 0, 0.0
    while tried < schedules_max and cpu_s < seconds_max:
        try:
            attempt = explorer.attempt(first_seed + tried)
        except AssertionError:  # the bug broke an assertion in the protocol: there is no verdict
            attempt = None
        tried += 1
        cpu_s = time.process_time() - began_s
        if attempt is not None and attempt.violation is not None:
            return attempt, tried, cpu_s
    return None, tried, cpu_s


def size_of(failure: Failure) -> int:
    """Return the number of overrides and faults."""
    return len(failure.schedule) + len(failure.scenario.faults)


def all_violations(
    scenario: Scenario, *, seed: int | None = None, schedule: Iterable[Choice] | None = None
) -> tuple[Violation, ...]:
    """Return the violations of all checks in one run, which none of them ends."""
    suites: list[Suite] = []

    def watch(cluster: Cluster) -> None:
        suites.append(make_check_suite(scenario, CHECKS, cluster.trace))

    try:
        run = simulate(
            scenario, seed=seed, schedule=schedule, record="nothing", checks=(), extend=watch
        )
    except AssertionError:  # the bug broke an assertion in the protocol
        return suites[0].violations
    suites[0].finish(run.stats.simulated_us)
    suites[0].break_cycles()
    return suites[0].violations
