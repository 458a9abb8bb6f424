"""The shipped scenarios with faults: runs stay safe and live, and the named faults happen."""

from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ProcessPoolExecutor
from functools import partial

import pytest
from sizes import sized

from experiments.faults.run import Outcome, outcome_of
from paxos_des import Scenario, simulate
from paxos_des.scenario.nemesis_config import FAULT_LABELS

SHIPPED: dict[str, tuple[str, ...]] = {
    "crashes": ("crash", "crash-loop"),
    "partitions": (
        "bandwidth", "latency", "cut", "filter", "flap", "hold",
        *(label for label in FAULT_LABELS if label.startswith("partition ")),
    ),
    "disk-faults": ("crash", "fsync-fails", "misdirected-write", "corrupt", "disk-latency"),
    "skewed-clocks": ("crash", "pause", "clock-rate", "clock-jump"),
    "reconfigure": ("crash", "cut", "pause"),
    "small-log": ("crash", "crash-loop"),
    "everything": tuple(
        label for label in FAULT_LABELS if label not in ("partition", "reset", "wipe", "power-loss")
    ),
}  # fmt: skip
"""The faults of each; a partition is named by its shape."""

FEW = 5


def assert_kept(name: str, outcomes: Iterable[Outcome]) -> Counter[str]:
    """Assert that runs are safe and live; return in how many each kind of fault happened."""
    happened: Counter[str] = Counter()
    for outcome in outcomes:
        happened.update(outcome.happened)
        assert outcome.verdict == "ok", outcome
        assert outcome.is_whole or not outcome.is_bounded, outcome
        assert outcome.is_bounded or name == "everything", outcome
    return happened


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("name", SHIPPED)
def test_a_scenario_with_faults_is_survived(name: str) -> None:
    """Every check holds, all requests are answered, and all leaders learn the same."""
    outcomes = [outcome_of(Scenario.named(name), seed) for seed in range(FEW)]

    happened = assert_kept(name, outcomes)

    assert set(happened) <= set(SHIPPED[name])
    assert len(happened) > 1
    if name == "everything":
        assert {outcome.is_bounded for outcome in outcomes} == {True, False}


@pytest.mark.quality
@pytest.mark.parametrize("name", SHIPPED)
def test_a_scenario_with_faults_is_survived_and_has_each_of_its_faults(name: str) -> None:
    scenario, seeds = Scenario.named(name), range(sized(ci=20, full=1_000))
    with ProcessPoolExecutor(2) as pool:
        outcomes = list(pool.map(partial(outcome_of, scenario), seeds, chunksize=5))

    happened = assert_kept(name, outcomes)

    assert set(happened) == set(SHIPPED[name])


def test_new_acceptors_vote_after_a_reconfiguration() -> None:
    run = simulate(Scenario.named("reconfigure"), seed=0, record="trace")
    voted = {
        one["node"] for one in run.trace
        if one["event"] == "durable" and one["item"] == "votes" and "key" in one
    }  # fmt: skip

    asked = [one for one in run.client_history if one.operation[0] == "reconfigure"]
    assert Counter(one.type for one in asked) == {"invoke": 5, "ok": 5}
    assert {"acceptor-3", "acceptor-4", "acceptor-5"} <= voted
