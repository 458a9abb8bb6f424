"""Tests are assigned to tiers by their cost."""

import re

import pytest
import tiers
from shell import ROOT

pytest_plugins = ["pytester"]
SUITE = """
import pytest, tiers

@pytest.mark.parametrize("budgets", [0.4, 0.4, 9])
def test_grows(budgets):
    tiers.spent_s += budgets * tiers.BUDGET_S

def test_cheap(): ...

@pytest.mark.smoke
def test_main_use():
    tiers.spent_s += 9 * tiers.BUDGET_S

@pytest.mark.extras
def test_dask(): ...
"""


def test_misplaced_tests_are_reported_and_moved(pytester, monkeypatch):
    monkeypatch.setattr(tiers, "spent_s", tiers.now_s(), raising=False)
    monkeypatch.setattr(tiers, "now_s", lambda: tiers.spent_s)
    pytester.makeini("[pytest]\nmarkers =\n  slow\n  smoke\n  extras")
    pytester.makepyfile(test_it=SUITE)
    file = pytester.mkdir("tests") / "slow_tests.txt"
    file.write_text(before := f"{tiers.HEADER}test_it.py::test_cheap 0\n")

    def run(*options):
        return pytester.runpytest_inprocess(*options, plugins=[tiers])

    assert "2 misplaced tests" in run("--tiers=report").stdout.str()
    assert file.read_text() == before
    run("--tiers=update")
    assert file.read_text() == f"{tiers.HEADER}test_it.py::test_grows 2\n"
    run("-m", "not slow").assert_outcomes(passed=4, deselected=2)
    monkeypatch.setattr(tiers, "TOTAL_S", tiers.BUDGET_S / 2)
    run("--tiers=update")
    assert file.read_text() == f"{tiers.HEADER}test_it.py::test_grows 1\n"


@pytest.mark.smoke
def test_the_list_names_only_tests_that_exist():
    listed = re.findall(r"(?m)^(\S+?)::(\w+)", (ROOT / tiers.LIST).read_text(encoding="utf-8"))
    sources = {file: (ROOT / file).read_text(encoding="utf-8") for file in dict(listed)}

    assert [name for file, name in listed if name not in sources[file]] == []
