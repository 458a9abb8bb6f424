"""Every published bug is found by its check, and the correct protocol passes where it shows."""

import json
from contextlib import suppress
from pathlib import Path

import msgspec
import pytest
from auditor import breaches
from failures import removable
from shell import in_process
from sizes import one_per_check, sized

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import PAXOS_CHECKS
from paxos_des.cluster.check_selection import known_checks
from paxos_des.errors import ScenarioError
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.learner_bugs import CumulativeLeader, InOrderAcceptor
from paxos_des.paxos.mutants.mutant import SCHEDULES
from paxos_des.scenario.protocols import registered
from paxos_des.search.failures import Failure
from paxos_des.search.failures.possible_runs import why_impossible

ONLY_SEEN_BY = {
    "agreement": "snapshot-install-keeps-hash",
    "chosen-once": "longest-log-wins",
    "learned-chosen": "learns-from-one-vote",
    "validity": "noop-is-a-client-value",
    "ballots": "duplicate-leader-id",
    "promises": "same-value-below-promise",
    "reported-votes": "revote-keeps-old-ballot",
    "durability": "answers-before-chosen",
    "exactly-once": "retry-applied-twice",
    "in-order-apply": "applies-out-of-order",
    "linearizability": "stale-local-read",
    "liveness": "refuses-higher-accept",
}
"""For each check, a bug that no other check sees."""


TOO_RARE = ("paxos-2009", "promise-compares-leader-first")
FAILS_WITHIN_SEEDS = {
    1: ["paxos-2009-adversarial"],
    2: ["paxos-2009-loses-own-value"],
    5: ["paxos-2009-fills-slots-in-progress", "answers-before-chosen", "duplicate-leader-id",
        "retries-in-a-new-slot", "round-not-raised-after-nack", "float-majority"],
    10: ["paxos-2009-compares-count-with-port", "paxos-2009-proposes-duplicate-requests",
         "noop-is-a-client-value", "applies-out-of-order", "retry-applied-twice",
         "old-quorum-dropped-early", "reconfiguration-applied-on-receipt"],
    20: ["paxos-2009-crashes-on-duplicate-accept", "paxos-2009-crashes-on-late-answer",
         "paxos-2009-one-leader", "crashes-on-duplicate-accept", "sends-no-nack",
         "ignores-reported-votes", "recovered-value-not-proposed", "resends-own-value",
         "learns-from-one-vote", "snapshot-install-keeps-hash", "read-confirmed-by-old-acks",
         "uncommitted-reconfiguration"],
    30: ["refuses-higher-accept", "read-skips-phase-2"],
    50: ["paxos-2009-counts-votes-not-acceptors", "paxos-2009-reports-promised-ballot",
         "accept-below-promise", "accept-compares-with-vote-only", "reports-promised-ballot",
         "revote-keeps-old-ballot", "ballot-reuse", "counts-promises-not-acceptors",
         "noop-without-phase-1", "reads-last-promise-only", "applies-own-proposal",
         "counts-votes-across-ballots", "counts-votes-not-acceptors", "cumulative-ack-over-a-gap",
         "installs-older-snapshot", "overwrites-learned-value", "copies-state-on-recovery",
         "truncates-at-corruption", "volatile-promise", "volatile-vote", "lease-without-drift",
         "stale-local-read"],
    60: ["paxos-2009-votes-below-promise"],
    150: ["paxos-2009-counts-promises-not-acceptors", "lease-lost-in-crash"],
}  # fmt: skip
"""At least one of so many seeds fails, from 0 on; of all other mutants, one of 100."""


@pytest.fixture(scope="module")
def failures() -> dict[str, Failure]:
    return {path.stem: Failure.load(path) for path in sorted(SCHEDULES.glob("*.json"))}


def scenarios() -> list[Scenario]:
    """Return every scenario of an mutant once, for the correct protocol."""
    found = [mutant.scenario_with(MULTI_PAXOS.name) for mutant in MUTANTS.values()]
    return list({json.dumps(one.to_dict(), sort_keys=True): one for one in found}.values())


def assert_passes(scenario: Scenario, count: int) -> None:
    seeds = range(1 if scenario.requests >= 100 else count)
    runs = [simulate(scenario, seed=seed, record="nothing", checks=PAXOS_CHECKS) for seed in seeds]

    assert not [run.violations for run in runs if run.verdict == "violated"], scenario.to_dict()
    assert sum(run.stats.chosen > 0 for run in runs) >= 0.9 * len(runs), scenario.to_dict()


def test_every_mutant_has_a_check_a_source_a_description_and_a_schedule(
    failures: dict[str, Failure],
) -> None:
    assert sorted(failures) == sorted(MUTANTS)
    for name, mutant in MUTANTS.items():
        assert mutant.check in known_checks(mutant.scenario), name
        assert mutant.source, name
        assert mutant.summary, name
        assert "\n" not in mutant.summary, name
        assert mutant.description.count(". ") == 1, name
        assert mutant.replacement.__doc__, name


@pytest.mark.smoke
def test_every_schedule_replays_to_its_digest_and_violates_its_check(
    failures: dict[str, Failure],
) -> None:
    for name, failure in failures.items():
        run = failure.replay()

        assert (failure.scenario.protocol, failure.check) == (name, MUTANTS[name].check)
        assert run.verdicts[failure.check] == "violated", name
        assert run.digest == failure.digest, name
        assert not run.unused_overrides, name


def test_every_schedule_is_one_that_its_scenario_allows(
    failures: dict[str, Failure], tmp_path: Path
) -> None:
    for name, failure in failures.items():
        failure.replay("trace").trace.save(trace := tmp_path / "run.jsonl")

        assert why_impossible(failure.scenario, failure.schedule, has_any_timing=True) is None, name
        assert breaches(trace, has_any_timing=True) == [], name
        assert not failure.is_edited, name


@pytest.mark.smoke
def test_the_correct_protocol_passes_every_schedule(failures: dict[str, Failure]) -> None:
    for name, failure in failures.items():
        scenario = failure.scenario.replace(protocol=MULTI_PAXOS.name)
        run = simulate(scenario, schedule=failure.schedule, record="nothing", checks=PAXOS_CHECKS)

        assert not run.violations, name


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(("preset", "requests"), [("lossy", 2), ("small-log", 20)])
@pytest.mark.parametrize("name", MUTANTS)
def test_in_other_scenarios_a_mutant_runs_or_is_refused(
    name: str, preset: str, requests: int
) -> None:
    scenario = Scenario.named(preset).replace(requests=requests)
    with suppress(ScenarioError):  # it has no bug without a state machine
        run = simulate(scenario.replace(protocol=name), seed=0, record="nothing")
        assert run.verdicts["no-exceptions"] != "violated"
        assert run.gap is None


def test_the_correct_protocol_passes_with_other_seeds() -> None:
    for scenario in scenarios():
        assert_passes(scenario, sized(ci=3, full=1_000))


def test_each_check_sees_a_bug_that_no_other_check_sees(failures: dict[str, Failure]) -> None:
    # `proposals` sees at once what a leader does wrong; others, what comes of it.
    others = {"stable-history", "something-chosen", "no-exceptions", "proposals"}
    assert set(PAXOS_CHECKS) - set(ONLY_SEEN_BY) == others
    for check, name in ONLY_SEEN_BY.items():
        failure = failures[name]
        for checks in (
            (check,),
            tuple(one for one in PAXOS_CHECKS if one not in (check, "proposals")),
        ):
            run = simulate(failure.scenario, schedule=failure.schedule, checks=checks)

            assert (run.verdict == "violated") == (checks == (check,)), (name, checks)


@pytest.mark.smoke
def test_a_saved_trace_is_judged_as_its_run_was(
    failures: dict[str, Failure], tmp_path: Path
) -> None:
    for check, name in ONLY_SEEN_BY.items():
        failure = failures[name]
        run = simulate(failure.scenario, schedule=failure.schedule, record="trace")
        run.trace.save(tmp_path / "run.jsonl")
        code, printed, _ = in_process("check", str(tmp_path / "run.jsonl"), "--json")
        document = json.loads(printed)

        assert code == 1, name
        assert document["digest"] == run.digest, name
        assert document["verdicts"] == run.verdicts, name
        if check != "liveness":  # which says until when the state repeats: a trace ends earlier
            violations = json.loads(msgspec.json.encode(run.violations))
            assert document["violations"] == violations, name


def test_no_part_of_a_schedule_can_be_removed(failures: dict[str, Failure]) -> None:
    assert [name for name, failure in failures.items() if removable(failure)] == []


def test_one_of_the_stated_seeds_fails() -> None:
    bounds = {name: bound for bound, names in FAILS_WITHIN_SEEDS.items() for name in names}
    for name in one_per_check(MUTANTS):
        mutant = MUTANTS[name]
        runs = (
            simulate(mutant.scenario, seed=seed, record="nothing", checks=(mutant.check,))
            for seed in range(bounds.get(name, 100))
        )
        assert name in TOO_RARE or any(run.verdict == "violated" for run in runs), name


def test_cumulative_acknowledgements_are_correct_where_logs_have_no_gaps() -> None:
    """So the mutant differs from a correct protocol in the gap alone."""
    protocol = MULTI_PAXOS.replace(
        "cumulative",
        acceptor=lambda _, settings: InOrderAcceptor(settings.leaders),
        leader=CumulativeLeader,
    )
    with registered(protocol):
        assert_passes(MUTANTS["cumulative-ack-over-a-gap"].scenario_with(protocol.name), 10)
