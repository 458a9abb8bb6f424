"""Assertions about runs. An error describes a small schedule that has the same failure."""

import warnings
from contextlib import closing, suppress
from functools import cached_property, lru_cache

from paxos_des.checks.check import Violation
from paxos_des.checks.suite import FINAL_CHECKS
from paxos_des.cluster.guard.endless_handlers import recognising_loops
from paxos_des.cluster.run import Run, simulate
from paxos_des.cluster.untested import UntestedWarning, warn_of_no_contact
from paxos_des.errors import InputError, NotSimulatedError, SimulatorError, mismatch, short_repr
from paxos_des.report.failure_text import failure_page
from paxos_des.report.page.page import save_page
from paxos_des.report.run_diagram import diagram_of_run
from paxos_des.report.selection import LINES_MAX
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.failures.fresh_process import FreshProcess, RunRequest
from paxos_des.search.failures.reproducibility import why_not_reproducible
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.choices import Choice
from paxos_des.testing.engine import is_in_test, is_trial, untimed
from paxos_des.testing.pytest_plugin import failure_folder
from paxos_des.testing.tally import current_tally

HISTORY_CHECKS = ("agreement", "no-exceptions")
"""What `assert_histories_agree` reports. Only these end a run that Hypothesis draws."""
NOT_SAFETY = FINAL_CHECKS
"""Checks of progress: a run that violates them can still be safe."""
SHRINK_RUNS, SHRINK_SECONDS = 2_000, 30.0
"""Limits for shrinking a failure before it is shown. Mostly the number of runs ends it, so the
message is the same on a slow machine."""


class SafetyViolation(AssertionError):  # noqa: N818 - pytest shows the name
    """A run violates a safety check.

    The failure is shrunk and saved when the message is read for the first time, but not while
    Hypothesis tries examples that it does not show.
    """

    def __init__(self, run: Run, violation: Violation) -> None:
        super().__init__(violation.check, violation.message)
        self.run = run  # the run that violates the check
        self.verdict = run.verdict  # the verdict of that run
        vars(run).get("_used", set()).add("violations")  # tell a drawn run that they were seen
        self.violation = violation  # the `Violation` that the error reports

    def __str__(self) -> str:
        violation = f"{self.violation.check} is violated: {self.violation.message}"
        return violation if is_trial() else f"{violation}\n\n{self.details}"

    @cached_property
    def failure(self) -> Failure | None:
        """The failure; None if the schedule alone does not reproduce it, as after changes by
        `extend`.
        """
        return _failure_of(self.run, self.violation.check)

    @cached_property
    def details(self) -> str:
        """A description of the schedule, a diagram, and the commands that replay it."""
        failure = self.failure
        if failure is None:
            return f"It happens in {self.run!r}; its schedule alone does not reproduce it.\n"
        try:
            found = failure.original or failure  # several runs may shrink to the same one
            file = failure_folder() / f"{failure.check}-{found.digest[:10]}.json"
            failure.save(file)
        except (OSError, InputError) as error:
            return f"It happens in {failure.replay()!r}\nThe failure is not saved: {error}\n"
        page = file.with_suffix(".html")
        is_saved = save_page(failure, file)
        more = f"\nTo follow it step by step, open {page} in a browser.\n" if is_saved else ""
        run = failure.replay("trace")
        diagram = diagram_of_run(run, LINES_MAX)
        request = RunRequest.of(run.scenario, schedule=run.overrides, checks=run.checks)
        with closing(FreshProcess(run.scenario.protocol)) as process:
            difference = why_not_reproducible(request, process)
        if difference is not None:
            more += f"\nThe run is not reproducible: {difference}\n"
        is_same = failure.message == self.violation.message
        intro = "" if is_same else "Shrinking has made the run smaller:\n\n"
        return f"{intro}{failure_page(failure, str(file))}\n{diagram}{more}"


def assert_safe(run: Run) -> None:
    """Raise an error if a run violates a safety check.

    A run whose verdict is `unknown` passes: compare `run.verdict` with `ok` if that is not enough.
    Only a run with a `gap` is a NotSimulatedError.
    `liveness`, `something-chosen` and the functions of `Node.eventually` are not checked, as a
    schedule may prevent all progress.

    The error shows the schedule, a diagram, and the command that replays it. The run of a seed is
    shrunk before. The failure is saved in the folder of `--paxos-failures`, else in pytest's
    cache; without pytest, in a temporary folder.
    """
    __tracebackhide__ = True  # pytest shows the line of the test
    _require_run(run)
    add_to_tally(run)
    scenario = (vars(run).get("_larger") or run).scenario  # a `SmallestRun` has none yet
    for violation in run._violations:
        if violation.check not in (*NOT_SAFETY, *scenario.definition.declared.eventually_names):
            raise SafetyViolation(run, violation)
    refuse_gap(run)
    if not is_in_test():
        warn_of_no_contact(scenario, vars(run).get("no_contact"))


def assert_histories_agree(run: Run) -> None:
    """Raise an error if two leaders have learned different values for a slot, or a node raised.

    A slot that a leader has not learned does not count. What leaders learned before a crash does.
    The error is that of `assert_safe`. If nothing was learned, it gives an `UntestedWarning`; in a
    Hypothesis test, only if that holds for all runs.

    If a violation of another check may have ended the run, it is repeated with `agreement` alone.
    """
    __tracebackhide__ = True
    _require_run(run)
    add_to_tally(run)
    run = agreement_run(run)
    for violation in run._violations:
        if violation.check in HISTORY_CHECKS:
            raise SafetyViolation(run, violation)
    refuse_gap(run)
    tally = current_tally()
    tally.compares_histories = True
    tally.has_learned |= _has_learned(run)
    if not is_in_test():
        warn_of_no_contact(run.scenario, run.no_contact)
    if not is_in_test() and not tally.has_learned:
        message = "nothing was learned in this run, so no histories were compared"
        warnings.warn(message, UntestedWarning, stacklevel=2)


def add_to_tally(run: Run) -> None:
    if is_trial() and "verdicts" in vars(run):  # a `SmallestRun` has none yet
        current_tally().add(
            run.scenario, run.verdicts, run.reached, has_learned=_has_learned(run),
            no_contact=run.no_contact,
        )  # fmt: skip


def _has_learned(run: Run) -> bool:
    found = vars(run)  # not a use by the test: see `DrawnRun`
    return any(found["leader_histories"].values()) or bool(found["logs"])


def refuse_gap(run: Run) -> None:
    """Fail a test whose run has a gap, even after a violation that the test ignores."""
    __tracebackhide__ = True
    if gap := vars(run).get("gap"):  # a `SmallestRun` has none yet
        raise (SimulatorError if vars(run).get("_own_error") else NotSimulatedError)(gap)


def _require_run(run: object) -> None:
    if not isinstance(run, Run):
        raise InputError(mismatch("run", "a Run, as simulate(…) returns", short_repr(run)))


def agreement_run(run: Run) -> Run:
    """Return the same run with `agreement` as its only check, unless this would change nothing."""
    if run._violations and run._violations[0].check in HISTORY_CHECKS:
        return run
    if (not run._violations or run.stop_at == HISTORY_CHECKS) and "agreement" in run.checks:
        return run
    with untimed():
        return simulate(
            run.scenario, seed=run.seed, schedule=run.overrides, checks=("agreement",),
            extend=run.extend,
        )  # fmt: skip


def smallest_run(run: Run) -> Run:
    """Return the smallest run that violates the same check as a run; the run if there is none."""
    violation = run.first_violation
    failure = None if violation is None else _failure_of(run, violation.check, is_drawn=True)
    return run if failure is None else failure.replay()


def _failure_of(run: Run, check: str, *, is_drawn: bool = False) -> Failure | None:
    """Return the failure of a run; None if its schedule alone does not violate the check.

    It is shrunk if the run is that of a seed, or `is_drawn`. A schedule that was given is kept.
    """
    if run.seed is None and not is_drawn:
        return _shrink(run.scenario, run.overrides, check, 0)
    with recognising_loops("same moment"):
        return _shrink(run.scenario, run.unverified_schedule(), check, SHRINK_RUNS)


@lru_cache(maxsize=8)  # Hypothesis asks several times
def _shrink(
    scenario: Scenario, schedule: tuple[Choice, ...], check: str, runs_max: int
) -> Failure | None:
    failure = Failure.of(scenario, schedule, check, {"strategy": "a test"})
    if failure is not None:
        with suppress(InputError):
            shrunk = shrink(failure, runs_max=runs_max, seconds_max=SHRINK_SECONDS)
            if shrunk.was_interrupted:
                raise KeyboardInterrupt
            # Even without runs, it may turn default times into overrides: see `fairness`.
            if runs_max or len(shrunk.failure.schedule) <= len(failure.schedule):
                return shrunk.failure
    return failure
