"""`runs`: examples are random runs, and a failing one becomes small and can be pasted."""

from collections.abc import Callable, Sequence
from functools import partial

import pytest
from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis.database import InMemoryExampleDatabase
from hypothesis.internal.observability import with_observability_callback
from hypothesis.strategies import SearchStrategy, integers
from sizes import sized

from paxos_des import Node, Run, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.scenario.protocols import registered
from paxos_des.sim.describe import describe
from paxos_des.testing import (
    assert_histories_agree,
    assert_safe,
    assertions,
    runs,
    scenarios,
    strategies,
)
from paxos_des.testing.examples import Example
from paxos_des.testing.tally import Tally

DUEL = Scenario.named("duel")
BROKEN = DUEL.replace(protocol="ignores-accepted-values")
FEW = settings(max_examples=25, database=None, derandomize=True)
NEED_MORE_SEEDS = {
    "paxos-2009", "promise-compares-leader-first", "paxos-2009-counts-promises-not-acceptors"
}  # fmt: skip
TWO = (Phase.generate, Phase.shrink)
PASTED = {"Scenario": Scenario, "simulate": simulate}


@FEW
@given(runs(DUEL))
def test_every_run_is_repeated_by_its_code(run: Run) -> None:
    assert eval(repr(run), PASTED).digest == run.digest  # noqa: S307 - our own code
    again = simulate(DUEL, schedule=run.schedule)
    assert eval(repr(again), PASTED).digest == run.digest  # noqa: S307 - as above


@pytest.mark.parametrize("scenario", [DUEL, scenarios()], ids=["fixed", "drawn"])
def test_almost_every_example_has_a_seed_of_its_own(scenario, monkeypatch) -> None:
    found: list[int] = []

    def example_of(_: Scenario, number: int, *_others: object) -> Example:
        found.append(number)
        return Example(DUEL, 0)

    monkeypatch.setattr(strategies, "example_of", example_of)

    @seed(0)
    @settings(FEW, max_examples=100, derandomize=False)
    @given(runs(scenario))
    def is_safe(run: Run) -> None:
        assert_safe(run)

    is_safe()

    assert len(set(found)) >= 98


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("check", [assert_safe, assert_histories_agree])
def test_a_violation_is_shown_once_as_small_as_shrinking_makes_it(
    check: Callable[[Run], None],
) -> None:
    error = failure_of(runs(BROKEN), check)

    run = pasted(error)
    with pytest.raises(AssertionError):
        check(run)
    assert len(run.overrides) <= 4
    for override in run.overrides:
        assert describe(override) in str(error)


@pytest.mark.unbudgeted("main use")
def test_a_property_of_the_user_keeps_few_overrides() -> None:
    def ends_early(run: Run) -> None:
        assert run.stats.simulated_us < 150_000

    error = failure_of(runs(DUEL), ends_early)

    assert 1 <= len(pasted(error).overrides) <= 12  # of about 60


def test_a_property_of_the_user_is_not_confused_with_a_violated_check() -> None:
    """In the smallest run with a violation, one leader has learned nothing."""

    def learned(run: Run) -> None:
        assert run.verdict != "violated" or not any(run.leader_histories.values())

    error = failure_of(runs(BROKEN), learned)

    with pytest.raises(AssertionError):
        learned(pasted(error))


def test_the_smallest_run_is_also_shown_if_runs_are_filtered() -> None:
    strategy = runs(BROKEN).filter(lambda run: run.verdict == "violated")

    error = failure_of(strategy, assert_safe, tuple(Phase))

    assert pasted(error).seed is None
    assert error.failure.schedule == pasted(error).overrides  # type: ignore[attr-defined]


def test_a_property_of_a_violation_is_not_judged_by_that_of_another_run() -> None:
    def is_late(run: Run) -> None:
        assert run.first_violation is None or run.first_violation.time_us > 60_000

    error = failure_of(runs(BROKEN), is_late)

    with pytest.raises(AssertionError):
        is_late(pasted(error))


def test_only_the_run_that_is_shown_is_shrunk(monkeypatch: pytest.MonkeyPatch) -> None:
    """pytest writes the run into the message of each failing assertion."""
    shrunk, failed = [], set()

    def shrink_within_budget(failure, **_):
        shrunk.append(failure)
        return None, assertions.shrink(failure, runs_max=0)

    def is_safe(run: Run) -> None:
        if failed or run.verdict == "violated":
            failed.add(run)
        assert run.verdict != "violated", f"{run!r} is not safe"

    monkeypatch.setattr(assertions, "shrink_within_budget", shrink_within_budget)
    cached, uncached = Tally.cached, assertions._failure
    monkeypatch.setattr(
        Tally, "cached", lambda it, one: one if one is uncached else cached(it, one)
    )
    failure_of(runs(BROKEN), is_safe)

    assert len(shrunk) == 1
    assert len(failed) == 2  # as it was found, and as it is shown: Hypothesis has tried no other


def test_the_database_repeats_a_failure_which_is_shown_without_idle_keys() -> None:
    verdicts, shown = [], []
    keys = {"transport": "datagram", "batch_size": 1}  # so that the two keys below are idle

    @settings(database=InMemoryExampleDatabase(), derandomize=False)
    @given(runs(scenarios(protocol="learns-from-one-vote", transport_retry="9ms", **keys)))
    def is_safe(run: Run) -> None:
        verdicts.append(run.verdict)
        assert_safe(run)

    for _ in range(2):
        verdicts.clear()
        with pytest.raises(AssertionError) as found:
            is_safe()
        shown.append(pasted(found.value))

    assert set(verdicts) == {"violated"}
    assert shown[0].digest == shown[1].digest == found.value.failure.digest
    assert shown[1].scenario.changes.keys() & {"transport_retry", "batch_wait"} == {
        "transport_retry"
    }


def test_nothing_of_the_simulator_is_in_the_explanation() -> None:
    notes = "\n".join(failure_of(runs(BROKEN), assert_safe, phases=tuple(Phase)).__notes__)

    assert "always and only run by failing" not in notes


def test_a_mutant_that_the_default_run_does_not_show_is_found() -> None:
    mutant = MUTANTS["ballot-reuse"]

    assert simulate(mutant.scenario, schedule=()).verdict == "ok"
    failure_of(runs(mutant.scenario), assert_safe)


def test_a_protocol_may_be_registered_after_its_runs_are_asked_for() -> None:
    strategy = runs(DUEL.replace(protocol="later"))

    with registered(MULTI_PAXOS.replace("later")):
        FEW(given(strategy)(assert_safe_with_name))()


def assert_safe_with_name(run: Run) -> None:
    assert run.scenario.protocol == "later"
    assert_safe(run)


def test_what_is_no_scenario_is_refused() -> None:
    with pytest.raises(InputError, match="scenario: expected a Scenario"):
        runs(scenarios)  # type: ignore[arg-type] # the very mistake


def pasted(error: AssertionError) -> Run:
    """Return the run that Hypothesis shows, made from the code that it prints."""
    code = "\n".join(error.__notes__).partition("run=")[2].partition("\n)")[0]
    (run,) = eval(f"[{code}\n]", PASTED)  # noqa: S307 - our own code
    assert isinstance(run, Run)
    return run


def failure_of(
    strategy: SearchStrategy[Run], test: Callable[[Run], None], phases: Sequence[Phase] = TWO
) -> AssertionError:
    """Return the error that Hypothesis raises for a test that has to fail."""
    how = settings(
        max_examples=200, database=None, derandomize=True, deadline=None,
        suppress_health_check=list(HealthCheck), phases=phases,
    )  # fmt: skip

    @how
    @given(strategy)
    def fails(run: Run) -> None:
        test(run)

    with pytest.raises(AssertionError) as found:
        fails()
    return found.value


def test_test_runs_find_mutants_as_often_as_random_seeds() -> None:
    """With `-s`, print in how many of 20 test runs of 100 examples each mutant is found."""
    names, count = sized(
        ci=(["accept-below-promise"], 3), full=(MUTANTS.keys() - NEED_MORE_SEEDS, 20)
    )
    found = {}
    for name in names:
        scenario = MUTANTS[name].scenario
        seeds = integers().map(partial(run_of_seed, scenario))
        found[name] = [sum(finds(strategy, one) for one in range(count))
                       for strategy in (runs(scenario), seeds)]  # fmt: skip
        print(name, *found[name])  # noqa: T201 - see above

    assert sum(ours for ours, _ in found.values()) >= 0.99 * sum(
        other for _, other in found.values()
    )
    assert any(other for _, other in found.values())
    assert all(2 * ours >= other for ours, other in found.values())


def run_of_seed(scenario: Scenario, number: int) -> Run:
    return simulate(scenario, seed=number)


def finds(strategy: SearchStrategy[Run], number: int) -> bool:
    @seed(number)
    @settings(
        max_examples=100, database=None, deadline=None, phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )  # fmt: skip
    @given(strategy)
    def is_right(run: Run) -> None:
        assert run.verdict != "violated"

    try:
        is_right()
    except AssertionError:
        return True
    return False


@pytest.mark.filterwarnings("ignore::hypothesis.errors.HypothesisDeprecationWarning")
def test_observability_covers_the_same_lines_of_a_test_as_with_other_strategies() -> None:
    class Sleepless(Node):
        def on_start(self):
            self.sleep(1)

    simulate(Scenario(protocol=Sleepless, requests=0))  # its calls are watched, too

    def covered(strategy: SearchStrategy[object]) -> set[int]:
        @settings(FEW, max_examples=1)
        @given(strategy)
        def test(drawn: object) -> None:
            assert drawn is not None

        seen: list[object] = []
        with with_observability_callback(seen.append):
            test()
        reports = (getattr(one, "coverage", None) or {} for one in seen)
        return {line for one in reports for line in one.get(__file__, ())}

    assert covered(runs(Scenario(requests=1))) == covered(integers()) != set()
