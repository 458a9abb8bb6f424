"""Replays a failure with the code as it is now, and says whether its bug is still there."""

from contextlib import closing
from dataclasses import dataclass

from paxos_des.checks.check import Verdict
from paxos_des.checks.suite import CHECKS
from paxos_des.errors import InputError, NotSimulatedError, raise_if_from_outside, short_repr
from paxos_des.failure.failure import Failure, is_same_bug
from paxos_des.failure.fresh_process import FreshProcess, RunRequest
from paxos_des.failure.possible_runs import is_possible
from paxos_des.failure.reproducibility import why_not_reproducible
from paxos_des.failure.similar_runs import with_current_code
from paxos_des.failure.size_limits import limit_trace
from paxos_des.scenario.scenario import pluralize
from paxos_des.sim.describe import format_duration
from paxos_des.simulation.run import Run, simulate

SIMILAR_EVENTS = 60_000
"""Events of similar runs that are tried on replay: less than a second."""
HISTORY_CHECKS = frozenset(CHECKS) - {"no-exceptions"}
"""Checks of what was promised, learned and answered."""


@dataclass(frozen=True, slots=True)
class Replayed:
    """The result of replaying a failure.

    Attributes
    ----------
    verdict
        "violated" if the same check is; "ok" if that check passes, no other is violated, all
        overrides were used, and the run is reproducible; else "unknown".
    run
        Checked by the failure's check and, if that passes, by all checks. None if it raised an
        exception.
    similar
        The failure of a similar run or of the original one, if the schedule itself no longer
        violates the check.
    """

    failure: Failure
    verdict: Verdict
    reason: str
    run: Run | None
    similar: Failure | None = None

    @property
    def has_same_digest(self) -> bool:
        return self.run is not None and self.run.digest == self.failure.digest


def replay_failure(failure: Failure) -> Replayed:
    """Replay a failure with the code as it is now.

    After a change, the same schedule may no longer lead to the bug, although it is still there. So
    if the check passes, similar runs are tried, too. Shrinking may have ended at another bug, so
    the schedule that was found has to pass as well; it need not use all its overrides.
    """
    try:
        run = failure.replay()
        if is_same_bug(run.first_violation, failure):
            return Replayed(failure, *_judge(run, failure), run)
        if run.first_violation is None:
            run = simulate(failure.scenario, schedule=run.overrides, extend=limit_trace)
        replayed = _in_other_runs(failure, run)
    except NotSimulatedError as error:
        return Replayed(failure, "unknown", str(error), None)
    except InputError:
        raise
    except Exception as error:  # noqa: BLE001 - the protocol's own: the checks could not decide
        raise_if_from_outside(error)
        reason = f"the run raised {type(error).__name__}: {short_repr(str(error))}"
        return Replayed(failure, "unknown", reason, None)
    return replayed or Replayed(failure, *_judge(run, failure), run)


def _in_other_runs(failure: Failure, run: Run) -> Replayed | None:
    """Return what the original schedule and similar runs show; None if all of them pass."""
    original = failure.original
    for start, events, where in (
        (original, 0, "by the schedule that was found, before shrinking"),
        (failure, SIMILAR_EVENTS, "in a similar run"),
        (original, SIMILAR_EVENTS // 2, "in a run similar to the one that was found"),
    ):
        similar = None if start is None else with_current_code(start, events)
        if similar is not None and is_possible(similar):
            reason = f"{failure.check} is violated {where}: {similar.message}"
            return Replayed(failure, "violated", reason, run, similar)
    other = None if original is None else original.replay("nothing").first_violation
    if other is None or is_same_bug(other, failure) or run.first_violation is not None:
        return None
    reason = f"this bug does not occur, but the schedule that was found violates {other.check}"
    return Replayed(failure, "unknown", f"{reason}: {other.message}", run)


def _judge(run: Run, failure: Failure) -> tuple[Verdict, str]:
    check, violation = failure.check, run.first_violation
    if violation is not None:
        what = f"violated at {format_duration(violation.time_us)}: {violation.message}"
        if is_same_bug(violation, failure):
            return "violated", f"{check} is again {what}"
        return "unknown", f"this bug does not occur, but {violation.check} is {what}"
    if run.unused_overrides:
        number, total = len(run.unused_overrides), pluralize(len(failure.schedule), "override")
        return "unknown", (
            f"{check} is not violated, but the schedule no longer fits the code: the run did not "
            f"use {number:,} of {total}"
        )
    if (why := _why_undecided(run, check)) is not None:
        return "unknown", f"{check} is no longer violated, but it {why}"
    request = RunRequest.of(failure.scenario, schedule=run.unverified_schedule(), checks=(check,))
    with closing(FreshProcess(failure.scenario.protocol)) as process:
        difference = why_not_reproducible(request, process)
    if difference is not None:
        return "unknown", f"{check} is not violated, but the run is not reproducible: {difference}"
    return "ok", f"{check} is no longer violated, also in similar runs, and no other check is"


def _why_undecided(run: Run, check: str) -> str | None:
    """Return why a check that is not violated has not passed, either; None if it has."""
    # Invariants and exceptions are judged even if no request is answered and nothing is learned.
    is_empty = run.verdicts.get("something-chosen") == "unknown" and check in HISTORY_CHECKS
    if is_empty or run.verdicts[check] == "not checked":
        return "had nothing to judge"
    return "could not decide" if run.verdicts[check] == "unknown" else None
