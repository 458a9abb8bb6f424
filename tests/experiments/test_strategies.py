"""The strategy benchmark can be resumed, and its medians count searches that were given up."""

from dataclasses import replace
from math import inf
from pathlib import Path

import pytest

from experiments.strategies import run
from experiments.strategies.report import median_ms, tables
from experiments.strategies.schedules import make_schedule
from experiments.strategies.search import Result, all_violations, search
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.run import simulate
from paxos_des.paxos.mutants import MUTANTS

FOUND = Result("ignores-accepted-values", "pct", 0, 7, found=True, cpu_s=0.5, checks="agreement")
GIVEN_UP = replace(FOUND, schedules=100, found=False, checks="")


def test_a_search_can_be_repeated_and_its_failure_shrunk() -> None:
    first, second = (
        search(
            "accept-below-promise", "random-delays", 0,
            schedules_max=10, seconds_max=inf, is_shrunk=is_shrunk,
        )
        for is_shrunk in (True, False)
    )  # fmt: skip

    assert first.found
    assert first.checks.startswith("promises ")
    assert first.overrides is not None
    assert first.shrunk is not None
    assert first.shrunk < first.overrides
    unshrunk = replace(first, cpu_s=second.cpu_s, overrides=None, shrunk=None, core=None)
    assert unshrunk == second


def test_a_search_is_given_up_at_either_limit() -> None:
    for schedules_max, seconds_max in ((1, inf), (inf, 1e-9)):
        result = search(
            "accept-does-not-raise-promise", "random-delays", 0,
            schedules_max=schedules_max, seconds_max=seconds_max,
        )  # fmt: skip

        assert (result.found, result.schedules) == (False, 1), schedules_max


def test_all_checks_together_see_what_each_sees_alone() -> None:
    for name in ("ballot-reuse", "volatile-vote", "retry-applied-twice"):
        scenario = MUTANTS[name].scenario
        alone = {
            check
            for check in CHECKS
            if simulate(scenario, seed=1, record="nothing", checks=(check,)).verdict == "violated"
        }
        first_check = simulate(scenario, seed=1, record="nothing").violations[:1]

        together = [violation.check for violation in all_violations(scenario, seed=1)]
        assert set(together) == alone, name
        assert [one.check for one in first_check] == together[:1], name


def test_a_median_is_unbounded_if_half_of_the_searches_were_given_up() -> None:
    found, given_up = replace(FOUND, cpu_s=0.25), replace(GIVEN_UP, cpu_s=2.0)

    assert median_ms([found, found, given_up]) == "250"
    assert median_ms([found, given_up, given_up]) == "> 2,000"


def test_the_table_of_checks_names_bugs_that_one_check_alone_sees() -> None:
    both = replace(FOUND, checks="chosen-once agreement")
    alone = replace(FOUND, mutant="retry-applied-twice", checks="exactly-once")

    lines = list(tables([both, alone, GIVEN_UP]))

    assert "| exactly-once | 1 | 1 | retry-applied-twice |" in lines
    assert "| chosen-once | 1 | 1 | - |" in lines
    assert "| agreement | 1 | 0 | - |" in lines


def test_the_totals_count_the_searches_of_all_mutants() -> None:
    found = replace(FOUND, cpu_s=0.25)
    results = [found, replace(found, mutant="retry-applied-twice"), GIVEN_UP]

    assert list(tables(results, each_mutant=False))[2] == f"| {FOUND.strategy} | 3 | 2 | 250 |"


def test_a_name_that_looks_like_a_formula_is_saved_as_text(tmp_path):
    results = [
        replace(
            search("answers-before-chosen", "pct", 0, schedules_max=1, seconds_max=inf),
            mutant="=1+1",
        )
    ]

    run.write(tmp_path / "searches.csv", results)

    assert "\n'=1+1," in (tmp_path / "searches.csv").read_text(encoding="utf-8")
    assert [one.mutant for one in run.read(tmp_path / "searches.csv")] == ["=1+1"]


def test_the_benchmark_resumes_with_what_is_missing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = ["answers-before-chosen", "--searches", "2", "--out", str(tmp_path)]

    run.main([*asked, "--strategies", "pct"])
    first = (tmp_path / "searches.csv").read_text(encoding="utf-8").splitlines()
    run.main([*asked, "--strategies", "pct,random-delays"])
    second = (tmp_path / "searches.csv").read_text(encoding="utf-8").splitlines()

    assert len(first) == 3
    assert second[:3] == first
    assert len(second) == 5
    assert "| mutant | random-delays | pct |" in capsys.readouterr().out
    names = sorted(path.name for path in tmp_path.iterdir())
    assert names == ["results.md", "searches.csv"]


def test_a_schedule_is_replaced_only_by_a_smaller_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("paxos_des.paxos.mutants.mutant.SCHEDULES", tmp_path)

    first = make_schedule("accept-below-promise")
    content = (tmp_path / "accept-below-promise.json").read_bytes()
    second = make_schedule("accept-below-promise")

    assert first.startswith("accept-below-promise: 2 overrides, a core of 18 events")
    assert "kept the old file" in second
    assert (tmp_path / "accept-below-promise.json").read_bytes() == content
