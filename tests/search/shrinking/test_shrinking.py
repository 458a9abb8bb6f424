"""Shrinking: the results fail in the same way, and nothing smaller that is tried does."""

from contextlib import suppress
from functools import cache, partial
from typing import Any

import pytest
from failures import violated_by

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError, ScenarioError
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.learner import Learned, Learner
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.report.failure_text import failure_page
from paxos_des.scenario.protocols import protocol_named, register
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.choice_passes import simpler
from paxos_des.search.shrinking.scenario_passes import passes
from paxos_des.search.shrinking.shrink import Shrunk, shrink, signature
from paxos_des.sim.choices import Choice, ChoiceKey

DUEL = Scenario.named("duel")


class Amnesiac(Acceptor):
    """Recovers nothing from its disk."""

    def on_restart(self) -> None:
        for stored in (self.promises, self.votes, self.storage):
            dict.clear(stored)  # without a write
        super().on_restart()


class CountsMessages(Learner):
    """Counts a duplicate vote twice."""

    def on_vote(self, source: Any, slot: Any, ballot: Any, value: Any) -> Learned | None:  # noqa: ANN401
        copies = self.voters(slot, ballot)
        return super().on_vote(f"{source}-copy-{len(copies)}", slot, ballot, value)


def _register() -> None:
    protocols = (
        MULTI_PAXOS.replace(
            "shrunk-amnesiac", acceptor=lambda _, settings: Amnesiac(settings.leaders)
        ),
        MULTI_PAXOS.replace(
            "shrunk-counts-messages", leader=partial(Leader, learner=CountsMessages)
        ),
    )
    for protocol in protocols:
        try:
            protocol_named(protocol.name)
        except ScenarioError:
            register(protocol)


_register()
CRASHES = DUEL.replace(
    protocol="shrunk-amnesiac", disks="on", horizon="2s", requests=4, max_slots="unbounded",
    nemesis={"kinds": ["crash"], "bounded": "no", "every": "10ms", "until": "300ms",
             "lasts": ["5ms", "30ms"]},
)  # fmt: skip
CASES: dict[str, tuple[Scenario, str, range]] = {
    "a promise ignored": (DUEL.replace(protocol="accept-below-promise"), "agreement", range(8)),
    "votes by message": (
        DUEL.replace(protocol="shrunk-counts-messages"), "learned-chosen", range(10, 20)
    ),
    "an adversarial pump": (
        DUEL.replace(protocol="shrunk-counts-messages", pump="adversarial", pump_wait="5ms"),
        "learned-chosen", range(60),
    ),
    "a nemesis": (CRASHES, "durability", range(10)),
    "a lossy network": (
        Scenario.named("lossy").replace(protocol="accept-below-promise"), "promises", range(5)
    ),
}  # fmt: skip


@cache
def first_failure(case: str) -> Failure:
    scenario, check, seeds = CASES[case]
    for seed in seeds:
        run = simulate(scenario, seed=seed, record="nothing", checks=(check,))
        if run.verdict == "violated":
            failure = Failure.of(scenario, run.schedule, check, {"seed": seed})
            assert failure is not None
            return failure
    raise AssertionError(case)


@cache
def shrunk(case: str) -> Shrunk:
    return shrink(first_failure(case))


def test_no_smaller_failure_violates_the_same_check() -> None:
    """Neither without an override, nor with a simpler one, nor in a smaller scenario."""
    for case in CASES:
        before, result = first_failure(case), shrunk(case)
        failure = result.failure
        scenario, schedule, check = failure.scenario, failure.schedule, failure.check

        assert result.is_minimal, case
        assert result.before == len(before.schedule) > 4 >= len(schedule), case
        assert failure.replay().digest == failure.digest, case
        found = {key: note for key, note in failure.found.items() if key != "progress"}
        assert (check, found) == (before.check, before.found), case
        for place, override in enumerate(schedule):
            rest = schedule[:place] + schedule[place + 1 :]
            assert not violated_by(scenario, rest, check), (case, override)
            for other in simpler(override, scenario):
                if other.key not in {one.key for one in rest}:
                    changed = (*schedule[:place], other, *schedule[place + 1 :])
                    assert not violated_by(scenario, changed, check), (case, other)
        for way in passes():
            for smaller in way(scenario, schedule):
                with suppress(InputError):  # faults of a disk, where there is none any more
                    assert not violated_by(*smaller, check), (case, way)


def test_a_long_run_is_replaced_by_a_short_one() -> None:
    mutant = MUTANTS["old-quorum-dropped-early"]
    schedule = simulate(mutant.scenario, seed=2, checks=(mutant.check,)).schedule
    failure = Failure.of(mutant.scenario, schedule, mutant.check)
    assert failure is not None
    assert failure.replay().stats.events > 300

    small = shrink(failure, runs_max=250).failure

    assert small.replay().stats.events < 100


def test_the_search_starts_again_from_other_failures() -> None:
    """From the first one alone, it ends with two overrides."""
    mutant = MUTANTS["applies-out-of-order"]
    run = simulate(mutant.scenario, seed=0, checks=(mutant.check,))
    failure = Failure.of(mutant.scenario, run.schedule, mutant.check, {})
    assert failure is not None

    assert shrink(failure).failure.schedule == ()


def test_faults_of_the_schedule_replace_the_nemesis() -> None:
    failure = shrunk("a nemesis").failure

    assert failure.scenario.nemesis is None
    assert any(override.key.kind == "fault" for override in failure.schedule)


def test_failures_of_one_bug_have_the_same_signature() -> None:
    scenario, check, _ = CASES["a promise ignored"]
    runs = (simulate(scenario, seed=seed, checks=(check,)) for seed in range(8, 60))
    run = next(run for run in runs if run.violations)
    another = Failure.of(scenario, run.schedule, check)
    assert another is not None

    assert another != first_failure("a promise ignored")
    assert signature(shrink(another).failure) == signature(shrunk("a promise ignored").failure)


def test_a_signature_does_not_depend_on_nodes_slots_and_times() -> None:
    failure = first_failure("a promise ignored")
    one, other = (
        Choice(ChoiceKey("delay", ("leader-0", f"acceptor-{index}"), what, 1), answer)
        for index, what, answer in (
            (0, '{"type":"Accept","slot":0,"ballot":[1,0]}', 20_000),
            (2, '{"type":"Accept","slot":3,"ballot":[4,0]}', 5_000),
        )
    )
    signatures = {
        signature(Failure(scenario=failure.scenario, check="agreement", message="", time_us=0,
                         schedule=(override,), digest=""))
        for override in (one, other)
    }  # fmt: skip

    assert len(signatures) == 1


def test_the_best_result_is_returned_if_the_budget_is_exhausted() -> None:
    before = first_failure("a promise ignored")
    for runs_max in (1, 2, 20):
        result = shrink(before, runs_max=runs_max)

        assert (result.runs, result.is_minimal) == (runs_max, False)
        assert len(result.failure.schedule) <= len(before.schedule)
        assert result.failure.replay().digest == result.failure.digest, runs_max
    result = shrink(before, seconds_max=0.0)
    assert (result.failure.digest, result.is_minimal) == (before.digest, False)


def test_a_schedule_without_a_violation_is_rejected() -> None:
    failure = first_failure("a promise ignored")
    right = Failure(scenario=DUEL, check="agreement", message="", time_us=0, digest="",
                    schedule=failure.schedule)  # fmt: skip

    with pytest.raises(InputError, match="does not violate 'agreement'"):
        shrink(right)


def test_shrinking_again_changes_nothing() -> None:
    once = shrunk("a promise ignored").failure

    again = shrink(once)

    assert again.failure == once
    assert again.is_minimal


def test_a_result_that_is_cut_short_says_so_until_it_is_shrunk_to_the_end() -> None:
    cut = shrink(first_failure("a promise ignored"), runs_max=8).failure

    assert "shrinking 'cut short'" in failure_page(cut)
    assert "cut short" not in failure_page(shrink(cut).failure)


def test_a_long_run_of_paxos_is_replaced_by_one_in_which_all_leaders_compete() -> None:
    scenario = Scenario.named("everything").replace(protocol="ignores-reported-votes")
    runs = (simulate(scenario, seed=seed, checks=("proposals",)) for seed in range(50))
    run = next(run for run in runs if run.first_violation)

    small = shrink(Failure.of(scenario, run.schedule, "proposals"), runs_max=30).failure

    assert small.scenario.initial_primaries == "all"
    assert 4 * small.replay().stats.events < run.stats.events
