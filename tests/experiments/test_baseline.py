"""The starter on stock SimPy, and its comparison with our search."""

import pytest

from experiments.bench import baseline
from experiments.bench.baseline import HORIZON_S, DisagreementError, Tally, World
from experiments.bench.starter import compare, cost_line, failure_lines
from experiments.bench.starter_bugs import BUGS, starter


def run_seeds(source, count):
    code = baseline.load(source)
    worlds = [World(code, seed) for seed in range(count)]
    for world in worlds:
        world.env.run(until=HORIZON_S)
    return [(world.messages, world.chosen) for world in worlds]


def test_the_correct_starter_agrees_on_many_values_and_a_seed_determines_the_run():
    runs = run_seeds(starter(), 10)

    assert sum(len(chosen) for _, chosen in runs) > 100
    assert run_seeds(starter(), 10) == runs


def test_the_baseline_notices_a_disagreement():
    with pytest.raises(DisagreementError):
        run_seeds(starter("votes are not stored"), 50)


@pytest.mark.parametrize("bug", BUGS)
def test_each_bug_is_a_valid_edit_of_the_current_starter(bug):
    assert starter(bug) != starter()
    assert issubclass(baseline.load(starter(bug))["Leader"], baseline.Node)


@pytest.mark.quality
def test_both_searches_count_their_failures_and_messages():
    always_disagrees = starter().replace("learned(slot, request)", "learned(0, request)")

    for tally in compare(always_disagrees, seconds=1, first_seed=0):
        assert 0 < tally.failures < tally.messages


def test_the_tables_give_rates_and_their_ratios():
    found = ("found", Tally(16, 100, 2), Tally(1, 100, 1))
    missed = ("missed", Tally(0, 100, 1), Tally(1, 100, 1))

    assert cost_line(Tally(0, 20_000, 1), Tally(0, 100_000, 1)).endswith("| 50 | 10 | 5.0 |")
    assert list(failure_lines([found, missed])) == [
        "| found | 8.0 | 1.0 | 8.0 |",
        "| missed | 0 | 1.0 | 0.50 |",
        "| geometric mean | | | 2.0 |",
    ]
