"""`paxos-des mutants`, and the name of a mutant in place of the name of a scenario."""

import json
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des.paxos.mutants import MUTANTS
from paxos_des.search.failures import Failure

pytestmark = pytest.mark.smoke


def test_mutants_are_listed_and_explained_with_their_code() -> None:
    lines = in_process("mutants")[1].splitlines()

    assert [line.split()[0] for line in lines if line.startswith("  ")][:-1] == list(MUTANTS)
    for name, exhibit in list(MUTANTS.items())[::6]:
        code, page, _ = in_process("mutants", name)
        assert code == 0, name
        assert page.startswith(f"{name}: ")
        assert f"paxos-des fuzz {name} --check {exhibit.check}" in page
        assert f"paxos-des show {name}" in page
        assert f"{exhibit.replacement.__name__}(" in page


def test_a_mutant_without_a_saved_failure_says_how_to_make_one(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr("paxos_des.paxos.mutants.mutant.SCHEDULES", tmp_path)

    assert "paxos-des show" not in in_process("mutants", "ignores-accepted-values")[1]
    says = "experiments.strategies.schedules ignores-accepted-values"
    assert_refuses(says, in_process("replay", "ignores-accepted-values"))


def test_the_name_of_a_mutant_stands_for_its_failure_and_for_its_scenario(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)

    code, printed, _ = in_process("replay", "ignores-accepted-values")
    assert (code, "the same as" in printed) == (1, True)
    assert "<== violates agreement" in in_process("show", "ignores-accepted-values", "--all")[1]
    assert in_process("shrink", "ignores-accepted-values")[0] == 0
    assert Failure.load(tmp_path / "ignores-accepted-values.json").check == "agreement"
    document = json.loads(in_process("run", "majority-of-even-is-half", "--json")[1])
    assert document["protocol"] == "majority-of-even-is-half"


def test_a_mutant_is_one_json_document() -> None:
    document = json.loads(in_process("mutants", "ignores-accepted-values", "--json")[1])

    assert document["scenario"]["protocol"] == document["name"] == "ignores-accepted-values"
    assert "class IgnoresAcceptedValues(BasicProposer):" in document["code"]
    assert document["group"] == "leader"


def test_a_wrong_name_is_refused() -> None:
    assert_refuses(
        "'ignores-accepted-value' (did you mean 'ignores-accepted-values'?)",
        in_process("mutants", "ignores-accepted-value"),
    )
