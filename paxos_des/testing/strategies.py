"""`runs`: simulated runs that Hypothesis draws, and shrinks if a test fails."""

from functools import lru_cache, partial
from time import process_time
from typing import Any

from hypothesis import note, reject
from hypothesis import strategies as st

from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, SimulatorError, mismatch, short_repr
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.fairness import is_dead, is_stall
from paxos_des.sim.choices import Choice
from paxos_des.support.first_release import compat, old_attributes
from paxos_des.testing.assertions import (
    HISTORY_CHECKS,
    SHRINK_SECONDS,
    SafetyViolation,
    add_to_tally,
    agreement_run,
    refuse_gap,
    smallest_run,
)
from paxos_des.testing.engine import after_example, is_trial, stop_tracing, untimed
from paxos_des.testing.step_examples import Example, example_of
from paxos_des.testing.tally import Tally, current_tally

GROUPS = 32
# Hypothesis copies choices of one strategy to others. With three strategies, it draws new runs.
_FORM = st.sampled_from(range(1_000))
_SEED = st.integers(0, 2**24 - 1)
_KEPT = st.binary(min_size=4 * GROUPS, max_size=4 * GROUPS)


_VIOLATIONS = frozenset(("violations", "first_violation"))
_RESULTS = frozenset(("stats", "client_history", "trace"))


def runs(
    scenario: Scenario | st.SearchStrategy[Scenario] | None = None, **old: object
) -> st.SearchStrategy[Run]:
    """Return a strategy for runs of a scenario, or of drawn ones: `@given(runs(scenarios()))`.

    A run goes on after a violation, until histories disagree or a node raises an exception. Such an
    exception fails the test, unless the test reads `verdict`, `violations` or `first_violation`. A
    test that passes gives an `UntestedWarning` for what it has not tested. Without a scenario, this
    is the function of version 0.1.0, which draws other objects.

    Each example is the run of a random seed. If there is a nemesis, its faults begin at steps of
    nodes in a third of them. If a test fails, Hypothesis shrinks the example. If the test fails
    because a check is violated, the example is shrunk as by `paxos-des shrink`, which may also
    simplify the scenario. Otherwise, overrides that the test does not need are removed from the
    schedule. Both end after half a minute, so a long run may keep many. It is shown as code for
    `@example(…)`.
    """
    if scenario is None or old:
        cases: st.SearchStrategy[Any] = compat("old_strategies").drawn_cases(scenario, **old)
        return cases
    if isinstance(scenario, st.SearchStrategy):
        return _watched_run(scenario)
    return _watched_run(st.just(_require_scenario(scenario)))


def _require_scenario(scenario: object) -> Scenario:
    if not isinstance(scenario, Scenario):
        expected = "a Scenario, as Scenario.named(…), or a strategy, as scenarios()"
        raise InputError(mismatch("scenario", expected, short_repr(scenario)))
    return scenario


@st.composite
def _watched_run(draw: st.DrawFn, scenarios: st.SearchStrategy[Scenario]) -> Run:
    stop_tracing()
    tally = current_tally()
    try:
        with untimed():
            run = _draw_run(draw, scenarios, tally)
            add_to_tally(run)
        if "_watch" in vars(run):
            tally.idle.watches.append(run._watch)
        refuse_gap(run)
    except SimulatorError:
        tally.has_run_away = True  # so Hypothesis gets no other run: there is nothing to shrink
        tally.add_failure()
        raise
    for violation in run._violations:
        if tally.failed_at_s is None and violation.runaway:
            tally.has_run_away = True
        if violation.check == "no-exceptions" and not isinstance(run, SmallestRun):
            note(f"The run ended with an exception in {violation.message}")
    run._used.clear()
    after_example(
        partial(_on_pass, run, tally), partial(_on_failure, run, tally, is_shown=not is_trial())
    )
    return run


def _on_failure(run: "DrawnRun", tally: Tally, error: BaseException, *, is_shown: bool) -> None:
    """Add the details of a violation to a test's own error, in the example that is shown."""
    tally.add_failure()
    if is_shown and not isinstance(error, SafetyViolation) and run.first_violation is not None:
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
            tally.add_failure()
            raise SafetyViolation(run, violation)
        if is_exception or not knows_verdict:
            tally.add_ignored(violation)


def _draw_run(draw: st.DrawFn, scenarios: st.SearchStrategy[Scenario], tally: Tally) -> "DrawnRun":
    """Draw the run of a seed. Only if some choices are 0, which is rare, it is a smaller one.

    Hypothesis shrinks an example by lowering its choices, and the first ones matter most. So it
    tries the smallest run with the same violation, then simpler scenarios, lower seeds, and fewer
    overrides.
    """
    form, scenario = draw(_FORM), _require_scenario(draw(scenarios))
    seed, kept = draw(_SEED), draw(_KEPT)
    if tally.failed_at_s is not None and process_time() > tally.failed_at_s + SHRINK_SECONDS:
        reject()
    drawn = hash((scenario, seed, kept))
    if tally.failed_at_s is None:
        tally.tried.add(drawn)
    elif tally.has_run_away and drawn not in tally.tried:
        reject()  # each new run takes seconds; `SmallestRun` needs none
    # Two bytes for each group, as one of them is often 0 by chance.
    is_kept = [one or other for one, other in zip(kept[::2], kept[1::2], strict=True)]
    example = example_of(scenario, seed)
    if form > 1:
        return _run_with_groups(example, is_kept)
    run = _with_form(form, DrawnRun(*example, "digest", CHECKS, None))
    if run.first_violation is None and not all(is_kept):  # only a part of its schedule may fail
        part = _run_with_groups(example, is_kept)
        run = _with_form(
            form, DrawnRun(part.scenario, None, part.overrides, "digest", CHECKS, None)
        )
    if run.first_violation is None:
        reject()
    return SmallestRun(run)


def _with_form(form: int, run: Run) -> Run:
    return agreement_run(run) if form == 1 else run


def _run_with_groups(example: Example, is_kept: list[int]) -> "DrawnRun":
    """Return the run of a seed, with only some groups of its overrides."""
    if all(is_kept):
        return _simulate(*example)
    if not example.seed and not any(is_kept):
        reject()  # Hypothesis begins with several of these
    schedule = _schedule_of(example)
    # What is left of the first division is divided again: a schedule may have 1,000 overrides.
    for groups in (is_kept[:GROUPS], is_kept[GROUPS:]):
        schedule = tuple(
            one
            for index, one in enumerate(schedule)
            if groups[index % GROUPS] or one.key.kind == "failed"  # the nemesis relied on it
        )
    return _run_of_part(example.scenario, example.seed, schedule)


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


class SmallestRun(DrawnRun):
    """The smallest run that violates the same check as another run.

    Hypothesis tries many examples, and shows one. Only for that one, the smallest run is searched
    for. Before, only the violated check is known. A test that uses anything else rejects the
    example, and Hypothesis removes overrides instead.
    """

    def __init__(self, run: Run) -> None:
        self._used = set()
        self._larger: Run | None = run
        self.verdict = run.verdict
        self._violations = run._violations[:1]

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - of the attribute's type
        if name.startswith("_") or self._larger is None:
            raise AttributeError(name)
        self._search()
        return getattr(self, name)

    @property
    def first_violation(self) -> Any:  # noqa: ANN401 - as in `Run`
        self._search()
        return super().first_violation

    def __repr__(self) -> str:
        if self._larger is not None and is_trial():
            return repr(self._larger)  # pytest asks for it whenever an assertion fails
        self._search()
        return super().__repr__()

    def _search(self) -> None:
        if self._larger is not None:
            if is_trial():
                reject()
            vars(self).update(vars(smallest_run(self._larger)), _used=self._used)
            self._larger = None
