"""`runs`: simulated runs that Hypothesis draws, and shrinks if a test fails."""

import sys
from functools import lru_cache
from time import process_time
from typing import Any

from hypothesis import reject
from hypothesis import strategies as st

from paxos_des.checks.suite import CHECKS
from paxos_des.errors import InputError, mismatch, short_repr
from paxos_des.run import Run
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice
from paxos_des.testing.assertions import (
    SHRINK_SECONDS,
    agreement_run,
    is_trial,
    smallest_run,
    untimed,
)

GROUPS = 32
# Hypothesis copies choices of one strategy to others. With three strategies, it draws new runs.
_FORM = st.sampled_from(range(1_000))
_SEED = st.integers(0, 2**24 - 1)
_KEPT = st.binary(min_size=4 * GROUPS, max_size=4 * GROUPS)


def runs(scenario: Scenario) -> st.SearchStrategy[Run]:
    """Return a strategy for runs of a scenario: `@given(runs(scenario))`.

    Each example is the run of a random seed. If a test fails, Hypothesis shrinks the example. If
    the test fails because a check is violated, the example becomes as small as `paxos-des shrink`
    makes it, which may also simplify the scenario. Otherwise, most overrides that the test does not
    need are removed from the schedule, in at most half a minute. The example is shown as code for
    `@example(…)`.
    """
    if not isinstance(scenario, Scenario):
        expected = "a Scenario, as Scenario.named(…)"
        raise InputError(mismatch("scenario", expected, short_repr(scenario)))
    return _draw_run(scenario)


@st.composite
def _draw_run(draw: st.DrawFn, scenario: Scenario) -> Run:
    """Draw the run of a seed. Only if some choices are 0, which is rare, it is a smaller one.

    Hypothesis shrinks an example by lowering its choices, and the first ones matter most. So it
    tries the smallest run with the same violation, then lower seeds, and fewer overrides.
    """
    _stop_tracing()
    form, seed, kept = draw(_FORM), draw(_SEED), draw(_KEPT)
    if form > 1:
        # Two bytes for each group, as one of them is often 0 by chance.
        is_kept = [one or other for one, other in zip(kept[::2], kept[1::2], strict=True)]
        if all(is_kept):
            return _simulate(scenario, seed, ())
        if not seed and not any(is_kept):
            reject()  # Hypothesis begins with several of these
        schedule, since_s = _schedule_of(scenario, seed)
        if is_trial() and process_time() > since_s + SHRINK_SECONDS:
            reject()
        # What is left of the first division is divided again: a schedule may have 1,000 overrides.
        for groups in (is_kept[:GROUPS], is_kept[GROUPS:]):
            schedule = tuple(one for index, one in enumerate(schedule) if groups[index % GROUPS])
        return _simulate(scenario, None, schedule)
    run: Run = DrawnRun(scenario, seed, (), "digest", CHECKS, None)
    if form == 1:
        run = agreement_run(run)
    if run.first_violation is None:
        reject()
    return SmallestRun(run)


@lru_cache(maxsize=4)  # while it shrinks, Hypothesis often changes choices that have no effect
def _simulate(scenario: Scenario, seed: int | None, schedule: tuple[Choice, ...]) -> Run:
    return DrawnRun(scenario, seed, schedule, "digest", CHECKS, None)


@lru_cache(maxsize=16)
def _schedule_of(scenario: Scenario, seed: int) -> tuple[tuple[Choice, ...], float]:
    """Return the schedule of a seed, and the CPU time when it was first asked for."""
    return DrawnRun(scenario, seed, (), "nothing", (), None).unverified_schedule(), process_time()


class DrawnRun(Run):
    """A run whose simulation and checks do not count for the time limits of Hypothesis."""

    def __init__(self, *given: Any) -> None:  # noqa: ANN401 - as in `Run`
        with untimed():
            super().__init__(*given)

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
            vars(self).update(vars(smallest_run(self._larger)))
            self._larger = None


def _stop_tracing() -> None:
    """Stop Hypothesis from finding the lines that only failing examples run, until the next one.

    These would be lines of the simulator, and it takes long to find them.
    """
    if type(getattr(sys.gettrace(), "__self__", None)).__module__.startswith("hypothesis."):
        sys.settrace(None)
    monitoring: Any = getattr(sys, "monitoring", None)  # from Python 3.12 on
    for tool in range(6):
        if monitoring is not None and monitoring.get_tool(tool) == "scrutineer":
            monitoring.set_events(tool, 0)
