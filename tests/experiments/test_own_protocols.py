"""The benchmarks of users' protocols measure what they say."""

import pytest

from experiments.own_protocols.run import HERE, lines
from experiments.time_to_failure.parts import PARTS, cells_of, scenario_named

pytestmark = [pytest.mark.quality, pytest.mark.usefixtures("restored_import_path")]


def test_the_benchmark_has_a_small_failure_and_rates():
    _, row = lines(["fast_paxos"], None, seeds=3, rounds=1)

    _, *cells = row.replace(",", "").strip("| ").split(" | ")
    _, overrides, events, messages = map(float, cells)
    assert overrides <= 5
    assert events > messages


def test_only_the_parts_that_a_search_uses_are_switched_off(tmp_path):
    scenario = scenario_named(f"{HERE}/fast_paxos.py:FastMajority", ["nemesis=none"], tmp_path)

    whole, *others = cells_of(scenario, list(PARTS), first_seed=0, events=5_000)

    used = {part: cell for part, cell in zip(PARTS, others, strict=True) if cell != "-"}
    assert used.keys() == {"variants", "late messages", "lasting faults"}
    assert set(used.values()) != {whole}
