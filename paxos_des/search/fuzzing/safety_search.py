"""Tells whether a variant of Paxos that breaks a classic rule is unsafe.

The failing run itself may show that. If not, the search is that of `fuzz` with the checks of
`safety`, up to its first violation. So the same command with `--check safety` finds that violation
again, and shrinks and explains it.

To leave this search enough time, shrinking the first failure takes at most half the remaining time.
"""

import time
from collections import Counter
from collections.abc import Generator
from contextlib import closing
from dataclasses import replace

from paxos_des.checks.suite import CLASSIC, SAFETY
from paxos_des.cluster.check_selection import safety_checks
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.dispatcher import Dispatcher
from paxos_des.search.fuzzing.report import FuzzReport
from paxos_des.search.fuzzing.worker import Chunk, SafetySearch, Worker


def needs_safety_search(report: FuzzReport, check: str) -> bool:
    """Return whether a violation is the first of a classic rule by a user's variant, and the
    default checks have found nothing that is unsafe.
    """
    scenario = report.scenario
    if check not in CLASSIC or report.safety is not None or report.named_checks:
        return False
    if not (scenario.definition.laws and scenario.has_user_code):
        return False
    return {bug.failure.check for bug in report.bugs}.isdisjoint(safety_checks(scenario))


def judge_by_safety(failure: Failure | None, seed: int = 0) -> SafetySearch | None:
    """Return the result if the run of a failure violates `safety`, too. It ends where the failure
    does: what follows is neither in its schedule nor in its steps.
    """
    if failure is None:
        return None
    scenario, checks = failure.scenario, safety_checks(failure.scenario)
    if failure.check in checks:
        return SafetySearch(check=failure.check, message=failure.message, seed=seed)
    with quiet_nodes():
        both = (*checks, failure.check)
        run = failure.simulate(scenario, failure.schedule, checks=both, record="nothing")
    violation = next((one for one in run._violations if one.check in checks), None)
    if violation is None or violation.time_us > failure.time_us:
        return None
    return SafetySearch(check=violation.check, message=violation.message, seed=seed)


def search_with_safety(
    first: Dispatcher, jobs: int, earlier: SafetySearch, deadline_s: float
) -> Generator[SafetySearch]:
    """Go on after an `earlier` result with the seeds of the `first` search, and yield the result
    after each chunk. `deadline_s` is on the clock `time.monotonic`.
    """
    seeds = first.report.seeds[earlier.schedules :]
    if earlier.check is not None or not seeds:
        return
    config = replace(first.config, checks=safety_checks(first.config.scenario))
    report = replace(first.report, checks=config.checks, named_checks=(SAFETY,), jobs=jobs)
    with closing(Worker(config, time.time() + deadline_s - time.monotonic())) as worker:
        dispatcher = replace(first, config=config, worker=worker, report=report, max_failures=1)
        result = earlier
        with closing(dispatcher.try_seeds(seeds)) as chunks:
            for chunk in chunks:
                result = _with_chunk(result, chunk, worker, config.scenario.definition.laws)
                yield result
                if result.check is not None or chunk.is_late or time.monotonic() >= deadline_s:
                    return


def _with_chunk(
    result: SafetySearch, chunk: Chunk, worker: Worker, laws: tuple[str, ...]
) -> SafetySearch:
    """Add the schedules of a chunk, up to the first violation that occurs again on replay."""
    count, unknown, failure = chunk.stop - chunk.start, result.unknown, None
    for finding in chunk.findings:
        whole = finding if finding.check is None else worker.with_schedule(finding)
        repeated = None if whole.replay is None else worker.repeat(whole)
        if isinstance(repeated, Failure):
            count, failure = finding.seed + 1 - chunk.start, repeated
            break
        unknown += 1
    not_checked = Counter(result.not_checked)
    for check, digits in chunk.flags.get("skipped", {}).items():
        if check in laws:
            not_checked[check] += digits.count("1", 0, count)
    return SafetySearch(
        schedules=result.schedules + count,
        unknown=unknown,
        check=None if failure is None else failure.check,
        message="" if failure is None else failure.message,
        seed=0 if failure is None else chunk.start + count - 1,
        not_checked=dict(+not_checked),
    )
