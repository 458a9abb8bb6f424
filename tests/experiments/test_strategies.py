"""The table of the checks that see each built-in bug, and the bugs' saved schedules."""

from pathlib import Path

import pytest

from experiments.detection.proofs import Proof
from experiments.detection.search import Result
from experiments.strategies import run
from experiments.strategies.schedules import make_schedule
from paxos_des.checks.suite import PAXOS_CHECKS
from paxos_des.cluster.run import simulate
from paxos_des.paxos.mutants import MUTANTS


def test_all_checks_together_see_what_each_sees_alone() -> None:
    for name in ("ballot-reuse", "volatile-vote", "retry-applied-twice"):
        scenario = MUTANTS[name].scenario
        alone = {
            check
            for check in PAXOS_CHECKS
            if simulate(scenario, seed=1, record="nothing", checks=(check,)).verdict == "violated"
        }
        first_check = simulate(scenario, seed=1, record="nothing").violations[:1]

        together = run.violated_checks(name, Proof(scenario.to_dict(), seed=1))
        assert set(together) == alone, name
        assert [one.check for one in first_check] == together[:1], name


def test_the_table_of_checks_names_bugs_that_one_check_alone_sees(monkeypatch) -> None:
    checks = {"ballot-reuse": ["chosen-once", "agreement"], "retry-applied-twice": ["exactly-once"]}
    monkeypatch.setattr(run, "violated_checks", lambda name, _: checks[name])

    _, table = run.check_table(
        {name: {"pct": [Result(proof=Proof({})), Result()]} for name in checks}
    )

    assert "| exactly-once | 1 | 1 | retry-applied-twice |" in table
    assert "| chosen-once | 1 | 1 |  |" in table
    assert "| agreement | 1 | 0 |  |" in table


def test_a_schedule_is_replaced_only_by_a_smaller_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("paxos_des.paxos.mutants.mutant.SCHEDULES", tmp_path)

    first = make_schedule("accept-below-promise")
    content = (tmp_path / "accept-below-promise.json").read_bytes()
    second = make_schedule("accept-below-promise")

    assert first.startswith("accept-below-promise: 2 overrides")
    assert "kept the old file" in second
    assert (tmp_path / "accept-below-promise.json").read_bytes() == content
