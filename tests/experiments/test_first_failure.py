"""The benchmark of the time to the first failure."""

import pytest

from experiments.bench.first_failure import Searches, compare, search_again, table_lines


def test_a_search_that_reached_the_cap_adds_its_time_but_no_failure():
    found = ("found", Searches(3, 2, 12), Searches(3, 3, 1.5))
    missed = ("missed by us", Searches(3, 0, 30), Searches(3, 1, 20))
    unseen = ("missed by both", Searches(3, 0, 30), Searches(3, 0, 30))
    stall = ("stall", Searches(3, 3, 9), Searches())

    assert list(table_lines([found, missed, unseen, stall]))[2:] == [
        "| found | 6.0 | 2 of 3 | 0.50 | 3 of 3 | 12 |",
        "| missed by us | over 30 | 0 of 3 | 20 | 1 of 3 | 3.0 |",
        "| missed by both | over 30 | 0 of 3 | over 30 | 0 of 3 |  |",
        "| stall | 3.0 | 3 of 3 | | |  |",
        "| geometric mean | | | | | 6.0 |",
    ]


def test_a_crash_of_a_harness_is_no_failure(tmp_path):
    with pytest.raises(AssertionError, match="FileNotFoundError"):
        search_again(Searches(), ["experiments.bench.baseline", "missing.py", "0"], 5, tmp_path)


def test_the_cap_ends_the_search_of_a_correct_protocol(tmp_path):
    harness = ["experiments.bench.pmmc_baseline", "TWIN", "0"]

    assert search_again(Searches(2, 1, 5), harness, 1, tmp_path) == Searches(3, 1, 6)


@pytest.mark.quality
def test_both_tools_find_a_bug_of_the_starter():
    for searches in compare("votes are not stored", [0], cap_s=90):
        assert searches.found == 1
        assert searches.cpu_s > 0


@pytest.mark.quality
def test_the_harness_finds_a_bug_of_the_larger_protocol(tmp_path):
    harness = ["experiments.bench.pmmc_baseline", "PENDING", "0"]

    assert search_again(Searches(), harness, 30, tmp_path).found == 1
