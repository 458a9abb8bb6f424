"""`runs`: simulated runs that Hypothesis draws, and shrinks if a test fails."""

from functools import lru_cache, partial
from time import process_time
from typing import Any, NamedTuple

from hypothesis import Phase, assume, note, reject, settings
from hypothesis import strategies as st

from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.guard.endless_handlers import recognising_loops
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, SimulatorError, mismatch, short_repr
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.failures.fairness import is_dead, is_stall
from paxos_des.sim.choices import Choice
from paxos_des.support.first_release import compat, old_attributes
from paxos_des.testing.assertions import (
    HISTORY_CHECKS,
    REPORTED,
    SafetyViolation,
    add_to_tally,
    failure_of_run,
    refuse_gap,
    unwatched,
)
from paxos_des.testing.drawn_scenarios import independent
from paxos_des.testing.engine import (
    after_example,
    is_trial,
    skip_own_constants,
    stop_tracing,
    untimed,
)
from paxos_des.testing.examples import Example, example_of
from paxos_des.testing.tally import Tally, current_tally

GROUPS = 32
SHRINK_SECONDS = 30.0
"""For how long Hypothesis may shrink an example."""
# `integers` repeats small numbers, and shorter bytes are often constants of Hypothesis.
_SEED = st.binary(min_size=7, max_size=7).map(lambda drawn: int.from_bytes(drawn[-4:]))
_SIMPLEST_SEEDS = 256
_KEPT = st.binary(min_size=4 * GROUPS, max_size=4 * GROUPS)

_VIOLATIONS = frozenset(("violations", "first_violation", REPORTED))
_RESULTS = frozenset(("stats", "client_history", "trace"))


def runs(
    scenario: Scenario | st.SearchStrategy[Scenario] | None = None, **old: object
) -> st.SearchStrategy[Run]:
    """Return a strategy for runs of a scenario, or of drawn ones: `@given(runs(scenarios()))`.

    A run goes on after a violation, until histories disagree or a node raises an exception. Such an
    exception fails the test, unless the test reads `verdict`, `violations` or `first_violation`. A
    test that passes gives an `UntestedWarning` for what it has not tested. Without a scenario, this
    is the function of version 0.1.0, which draws other objects.

    Each example is the outcome of a short search as by `fuzz`: a run that violates a check, or else
    the run of a random seed. If a test fails because a check is violated, and has read at most the
    `verdict`, the example is shrunk as by `fuzz`, which may also simplify the scenario. Otherwise,
    Hypothesis shrinks it for half a minute, so a long run may keep many overrides. It is shown as
    code for `@example(…)`.
    """
    if scenario is None or old:
        cases: st.SearchStrategy[Any] = compat("old_strategies").drawn_cases(scenario, **old)
        return cases
    if not isinstance(scenario, st.SearchStrategy):
        scenario = st.just(_require_scenario(scenario))
    skip_own_constants()
    # In its first examples, Hypothesis draws only the first choice at random. It has no effect.
    return _watched_run(independent(st.tuples(_SEED, scenario, _SEED)))


class _Draws(NamedTuple):
    """Hypothesis shrinks the first ones first: it tries simpler scenarios, then lower seeds, then
    fewer overrides.
    """

    scenario: Scenario
    seed: int
    kept: bytes  # which groups of overrides stay; all, unless bytes are 0


def _require_scenario(scenario: object) -> Scenario:
    if not isinstance(scenario, Scenario):
        expected = "a Scenario, as Scenario.named(…), or a strategy, as scenarios()"
        raise InputError(mismatch("scenario", expected, short_repr(scenario)))
    return scenario


@st.composite
def _watched_run(draw: st.DrawFn, parts: st.SearchStrategy[tuple[int, Scenario, int]]) -> Run:
    stop_tracing()
    tally = current_tally()
    try:
        with untimed():
            _, scenario, seed = draw(parts)
            draws = _Draws(scenario, seed, draw(_KEPT))
            run = _run_of(draws, tally)
            add_to_tally(run)
        skip_own_constants()  # a run may have imported further modules
        tally.idle.watches.append(run._watch)
        refuse_gap(run)
    except SimulatorError:
        tally.is_settled = True  # there is nothing to shrink
        raise
    for violation in run._violations:
        if violation.check == "no-exceptions" and draws not in tally.to_shrink:
            note(f"The run ended with an exception in {violation.message}")
    run._used.clear()
    on_failure = partial(_on_failure, run, draws, tally) if is_trial() else partial(_explain, run)
    after_example(partial(_on_pass, run, tally), on_failure)
    return run


def _on_failure(run: "DrawnRun", draws: _Draws, tally: Tally, error: BaseException) -> None:
    """Decide who shrinks. A test that has seen only which check is violated fails with any run that
    violates this check, so also with the result of `shrink`.
    """
    violation = run._violations[0] if run._violations and "verdict" in run._used else None
    if isinstance(error, SafetyViolation):
        violation = error.violation if error.run is run else None
    if violation and run._used <= {"verdict", REPORTED} and Phase.shrink in settings().phases:
        tally.to_shrink[draws] = violation.check
        tally.is_settled = True
    # Each further run would take seconds.
    tally.is_settled |= any(one.runaway for one in run._violations)
    tally.failed_at_s = tally.failed_at_s or process_time()


def _explain(run: "DrawnRun", error: BaseException) -> None:
    """Add the details of a violation to a test's own error."""
    if not isinstance(error, SafetyViolation) and run.first_violation is not None:
        error.add_note(f"In this run, {SafetyViolation(run, run.first_violation)}")


def _on_pass(run: "DrawnRun", tally: Tally) -> None:
    """Report the violations that a test has not looked at."""
    __tracebackhide__ = True
    tally.compares_histories |= bool(run._used & {"leader_histories", "logs"})
    if "leader_histories" in run._used and "logs" not in run._used:
        tally.misses_logs |= bool(vars(run).get("logs"))
    if run._used & _RESULTS and run.verdicts.get("agreement") == "not checked":
        tally.has_other_results |= run.verdicts.get("something-chosen") != "unknown"
    if run._used & _VIOLATIONS:
        return
    for violation in run._violations:
        is_exception, knows_verdict = violation.check == "no-exceptions", "verdict" in run._used
        if is_exception and not knows_verdict:
            raise SafetyViolation(run, violation)
        if is_exception or not knows_verdict:
            tally.add_ignored(violation)


def _run_of(draws: _Draws, tally: Tally) -> "DrawnRun":
    """Return the run of some draws. Only the example that is shown gets the work of `shrink`."""
    _require_scenario(draws.scenario)
    if tally.failed_at_s is not None and process_time() > tally.failed_at_s + SHRINK_SECONDS:
        tally.is_settled = True
    assume(tally.admits(draws))
    run = _run_with_groups(*draws)
    if is_trial() or draws not in tally.to_shrink:
        return run
    failure = failure_of_run(run, tally.to_shrink[draws])
    if failure is None:
        return run
    small = DrawnRun(failure.scenario, None, failure.schedule, "digest", (failure.check,), None)
    small._failure = failure
    return small


def _run_with_groups(scenario: Scenario, seed: int, kept: bytes) -> "DrawnRun":
    """Return the example of a seed, with only some groups of its overrides."""
    # Two bytes for each group, as one of them is often 0 by chance.
    is_kept = [one or other for one, other in zip(kept[::2], kept[1::2], strict=True)]
    if seed < _SIMPLEST_SEEDS and not any(is_kept):
        reject()  # Hypothesis begins with several of these
    example = example_of(scenario, seed)
    if all(is_kept):
        with recognising_loops("same moment" if example.seed is None else "same run"):
            return _simulate(*example)
    schedule = _schedule_of(example)
    # What is left of the first division is divided again: a schedule may have 1,000 overrides.
    for groups in (is_kept[:GROUPS], is_kept[GROUPS:]):
        schedule = tuple(
            one
            for index, one in enumerate(schedule)
            if groups[index % GROUPS] or one.key.kind == "failed"  # the nemesis relied on it
        )
    return _run_of_part(example.scenario, seed, schedule)


def _run_of_part(scenario: Scenario, seed: int, schedule: tuple[Choice, ...]) -> "DrawnRun":
    """Return the run with a part of the overrides of a seed. If it makes no progress, that must not
    be because its timers fire together, or by bad luck: see `fairness`.
    """
    run = _simulate(scenario, None, schedule)
    if not any(is_stall(scenario, one) for one in run._violations):
        return run
    run = _simulate(scenario.replace(default_seed=seed), None, schedule)
    if not all(is_dead(run, one) for one in run._violations if is_stall(scenario, one)):
        reject()
    return run


@lru_cache(maxsize=4)  # while it shrinks, Hypothesis often changes choices that have no effect
def _simulate(scenario: Scenario, seed: int | None, schedule: tuple[Choice, ...]) -> "DrawnRun":
    run = DrawnRun(scenario, seed, schedule, "digest", CHECKS, None, None, HISTORY_CHECKS)
    if not run._violations:
        run.stop_at = None  # it is the same run, with shorter code
    return run


@lru_cache(maxsize=16)
def _schedule_of(example: Example) -> tuple[Choice, ...]:
    return _simulate(*example).unverified_schedule()


@old_attributes("run")
class DrawnRun(Run):
    """A run that records which attributes a test uses. Its simulation and checks do not count for
    the time limits of Hypothesis.
    """

    def __init__(self, *given: Any) -> None:  # noqa: ANN401 - as in `Run`
        self._used: set[str] = set()
        self._failure: Failure | None = None  # if the run is the result of shrinking
        with untimed():
            self._watch = SettingsWatch(given[0])
            with self._watch.watching():
                super().__init__(*given)

    def __getattribute__(self, name: str) -> Any:  # noqa: ANN401 - of the attribute's type
        if not name.startswith("_"):
            self._used.add(name)
        return super().__getattribute__(name)

    def _simulate(self, *given: Any, **options: Any) -> Any:  # noqa: ANN401 - as in `Run`
        with untimed():
            return super()._simulate(*given, **options)

    def __repr__(self) -> str:
        with unwatched(self):  # pytest asks for it whenever an assertion fails
            return super().__repr__()
