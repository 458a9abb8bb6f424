"""The protocols in `experiments/`: correct ones pass, and their planted bugs are found."""

import pytest

from experiments.one_screen_paxos import BuggyPaxos, Paxos
from experiments.primary_backup import FastRegister, Register
from paxos_des import Node, Scenario, simulate

OWN = Scenario.named("own").replace(requests=10)


@pytest.mark.parametrize("protocol", [Paxos, Register])
def test_a_correct_protocol_passes(protocol: type[Node]) -> None:
    scenario = OWN.replace(protocol=protocol)

    assert {simulate(scenario, seed=seed).verdict for seed in range(20)} == {"ok"}


@pytest.mark.parametrize(
    ("protocol", "check"), [(BuggyPaxos, "agreement"), (FastRegister, "linearizability")]
)
def test_a_planted_bug_is_found(protocol: type[Node], check: str) -> None:
    runs = (simulate(OWN.replace(protocol=protocol), seed=seed) for seed in range(50))
    found = next(run.first_violation for run in runs if run.first_violation is not None)

    assert found.check == check
