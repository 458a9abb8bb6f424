"""`check --tla` writes traces that TLC accepts if, and only if, the protocol is correct."""

from pathlib import Path

import pytest
from report.tla import refused_event
from shell import assert_refuses, in_process

from paxos_des import Run, Scenario, simulate
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure

UNSUPPORTED = ("everything", "reconfigure")
REFUSED = {
    "accept-below-promise": "Phase2b",
    "answers-before-fsync": "SendPromise",
    "ballot-reuse": "Phase2a",
    "counts-promises-not-acceptors": "Phase2a",
    "counts-votes-across-ballots": "Learn",
    "flexible-sum-n": "Learn",
    "ignores-accepted-values": "Phase2a",
    "mixed-ballot-promises": "Phase2a",
    "nack-as-promise": "Phase2a",
    "noop-without-phase-1": "Phase2a",
    "promises-lower-ballots": "Phase1b",
    "revote-keeps-old-ballot": "SendPromise",
    "volatile-promise": "Recover",
    "volatile-vote": "Recover",
}
"""Mutants, and the action that the specification does not allow."""


def export(run: Run, folder: Path) -> tuple[int, str, str]:
    run.trace.save(folder / "run.jsonl")
    return in_process("check", str(folder / "run.jsonl"), "--tla", str(folder))


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", sorted({*Scenario.names()} - {*UNSUPPORTED}))
def test_runs_of_the_correct_protocol_are_accepted(name: str, tmp_path: Path) -> None:
    scenario = Scenario.named(name)
    short = scenario.replace(requests=min(scenario.requests, 10))

    assert export(simulate(short, seed=3), tmp_path)[0] == 0
    assert refused_event(tmp_path) is None


@pytest.mark.parametrize("name", REFUSED)
def test_bugs_are_refused_at_the_step_that_is_wrong(name: str, tmp_path: Path) -> None:
    export(Failure.load(saved_schedule(name)).replay(record="trace"), tmp_path)
    event = refused_event(tmp_path)

    assert event is not None
    assert event["action"] == REFUSED[name]


@pytest.mark.parametrize(
    "scenario",
    [*map(Scenario.named, UNSUPPORTED), Scenario(acceptors=10)],
    ids=lambda scenario: scenario.name,
)
def test_other_scenarios_are_refused(scenario: Scenario, tmp_path: Path) -> None:
    run = simulate(scenario.replace(requests=1), seed=0)

    assert_refuses("--tla: expected", export(run, tmp_path))
