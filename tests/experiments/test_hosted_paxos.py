"""PyPI's `paxos` 0.1 runs unchanged on nodes, and its known bug is found."""

from pathlib import Path

import paxos
import pytest
from sizes import sized

from experiments.hosted_paxos.protocol import to_original, to_plain
from paxos_des import Scenario, simulate
from paxos_des.search.failures import Failure

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "experiments" / "hosted_paxos"
SCENARIO = Scenario.load(FOLDER / "three-proposers.toml")


def test_most_runs_pass_and_print_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    runs = [simulate(SCENARIO, seed=seed) for seed in range(10)]

    assert {run.verdict for run in runs} == {"ok"}
    assert capsys.readouterr().out == ""


def test_its_learner_learns_two_values(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)  # the file names the protocol from there
    failure = Failure.load(FOLDER / "overwritten.json")
    run = failure.replay()

    assert run.digest == failure.digest
    assert len({str(entry["value"]) for entry in run.trace if entry["event"] == "learn"}) == 2


def test_fuzzing_finds_the_bug() -> None:
    seeds = range(sized(ci=2_800, full=0), 5_000)
    runs = (simulate(SCENARIO, seed=seed, record="nothing") for seed in seeds)

    assert any(run.verdict == "violated" for run in runs)


def test_a_message_arrives_as_it_was_sent_and_shares_nothing() -> None:
    proposal = paxos.Proposal(4, 1, 1, ("put", "x", 1))
    message = paxos.PrepareResponseMsg(3, proposal, paxos.Proposal(-1, None))
    arrived = to_original(to_plain(message), 3)

    assert str(arrived) == str(message)
    assert arrived.proposal is not proposal
