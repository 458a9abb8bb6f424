"""Two-phase commit: the run in which it blocks is found, and so are planted bugs."""

from pathlib import Path

import msgspec
import pytest

from experiments.two_phase_commit.protocol import (
    Coordinator,
    HastyCoordinator,
    ImpatientParticipant,
    Participant,
)
from paxos_des import Node, Scenario, simulate
from paxos_des.checks.history_reader import read_history
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink

FOLDER = Path(__file__).parents[2] / "experiments" / "two_phase_commit"
CRASHES = Scenario.load(FOLDER / "coordinator-crashes.toml")
CALM = CRASHES.replace(faults=(), requests=20)


def test_without_a_crash_transactions_are_committed_or_aborted() -> None:
    runs = [simulate(CALM, seed=seed) for seed in range(10)]

    assert {run.verdict for run in runs} == {"ok"}
    assert {one.result for run in runs for one in run.client_history} >= {"commit", "abort"}


def test_the_blocking_run_is_found_shrunk_and_replayed(tmp_path: Path) -> None:
    runs = (simulate(CRASHES, seed=seed) for seed in range(20))
    blocked = next(run for run in runs if run.verdict == "violated")
    failure = Failure.of(CRASHES, blocked.schedule, "nobody-is-blocked")
    assert failure is not None

    small = shrink(failure).failure
    small.save(tmp_path / "blocked.json")

    assert small.schedule == ()
    assert small.scenario.requests == 1
    assert Failure.load(tmp_path / "blocked.json").replay().digest == small.digest


def test_nobody_is_blocked_if_the_coordinator_restarts() -> None:
    faults = [*CRASHES.to_dict()["faults"], {"at": "1s", "restart": "coordinator-0"}]
    restarts = CRASHES.replace(faults=faults)

    assert all(simulate(restarts, seed=seed).verdict == "ok" for seed in range(20))


@pytest.mark.parametrize(
    ("coordinator", "participant"),
    [(HastyCoordinator, Participant), (Coordinator, ImpatientParticipant)],
)
def test_a_planted_bug_is_found(coordinator: type[Node], participant: type[Node]) -> None:
    scenario = CALM.replace(protocol={"coordinator": coordinator, "participant": participant})

    assert any(simulate(scenario, seed=seed).verdict == "violated" for seed in range(20))


@pytest.mark.parametrize(("seen", "verdict"), [("commit", "ok"), ("abort", "violated")])
def test_in_its_history_only_commits_have_an_effect(tmp_path, seen, verdict):
    history = simulate(CALM.replace(clients=1), seed=1).client_history
    _, key, value = [one for one in history if one.result == seen][-1].operation
    read = {"client": "reader", "operation": ["get", key], "at_us": 10**9}
    events = [*history, read | {"type": "invoke"}, read | {"type": "ok", "result": value}]
    file = tmp_path / "history.json"
    file.write_bytes(msgspec.json.encode(events))

    assert read_history(file).check().verdict == verdict
