"""`experiments/flexible-quorums`: the time that small phase-2 quorums save, the failures that they
survive, and the comparison with published measurements.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import cache, partial
from itertools import product
from math import inf, sqrt
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy.integrate import quad
from scipy.stats import binom, chi2
from sizes import sized
from theory.moments import Moments, moments, one_alone, sum_of_two

from experiments.quorums import answered
from paxos_des import Scenario
from paxos_des.sweep import read_plan, sweep

pytestmark = pytest.mark.quality
FOLDER = Path(__file__).parents[2] / "experiments" / "flexible-quorums"
ACCEPTORS = 7
DELAY_US = 20_000
SIZES = range(1, ACCEPTORS + 1)
QUORUMS = {k: {"quorums": f"flexible {ACCEPTORS - k + 1} {k}"} for k in SIZES}
PAIRS = [(n, k) for n in (3, 5, 7, 9) for k in range(1, n + 1)]

Pair = tuple[int, int]
"""The number of acceptors, and how many of them are a phase-2 quorum."""
Theory = Callable[[int, int], Moments]


def phase_2_times(
    pairs: Iterable[Pair], replications: int, requests: int
) -> dict[Pair, np.ndarray]:
    """Return what phase 2 took, in mean delays. Each pair has seeds of its own, so that all can be
    judged together.
    """
    scenario = read_plan(FOLDER / "phase-2.toml")["scenario"].replace(requests=requests)
    found = {}
    for n, k in pairs:
        changed = scenario.replace(acceptors=n, quorums=f"flexible {n - k + 1} {k}")
        runs = sweep({}, changed, replications=replications, seed=1_000 * (10 * n + k))
        found[n, k] = np.concatenate(list(runs["phase_2_us"])) / DELAY_US
    return found


def chi_square(times: Mapping[Pair, np.ndarray], theory: Theory) -> float:
    """Return the sum of squared deviations of the means, in standard deviations."""
    total = 0.0
    for pair, found in times.items():
        mean, variance = theory(*pair)
        total += (found.mean() - mean) ** 2 / (variance / len(found))
    return total


@cache
def expected(n: int, k: int) -> Moments:
    return moments(n, k, sum_of_two)


def neighbour(n: int, k: int, *, beside: int) -> Moments:
    """Return the moments for a quorum that is larger by some acceptors, if there are so many."""
    return expected(n, min(max(k + beside, 1), n))


WRONG: list[Theory] = [
    partial(neighbour, beside=-1),
    partial(neighbour, beside=1),
    partial(moments, chance=one_alone),
]


def longer(n: int, k: int) -> Moments:
    mean, variance = expected(n, k)
    return Moments(sized(ci=1.05, full=1.01) * mean, variance)


def test_phase_2_takes_the_kth_fastest_of_n_round_trips() -> None:
    """A chi-square test at 99.9 %."""
    pairs = [(3, 2), (5, 1), (5, 3), (7, 7), (9, 5)]
    times = phase_2_times(pairs, replications=1, requests=400)
    bound = chi2.ppf(0.999, len(pairs))

    assert chi_square(times, expected) < bound
    for other in WRONG:
        assert chi_square(times, other) > 10 * bound


def test_phase_2_takes_the_kth_fastest_of_n_jointly_at_all_24_pairs() -> None:
    """The same with 500 or 10,000 slots for each pair, which show a difference of 5 % or 1 %."""
    replications = sized(ci=2, full=40)
    times = phase_2_times(PAIRS, replications=replications, requests=250)
    bound = chi2.ppf(0.999, len(PAIRS))
    print(f"chi-square {chi_square(times, expected):.1f}, 99.9 % below {bound:.1f}")  # noqa: T201

    assert chi_square(times, expected) < bound
    for other in WRONG:
        assert chi_square(times, other) > 2.5 * replications * bound
    assert chi_square(times, longer) > bound


def test_a_leader_needs_phase_2_quorums_and_a_new_one_both() -> None:
    scenario = Scenario(
        acceptors=ACCEPTORS, leaders=1, arrivals="open", interarrival_min="100ms",
        interarrival_max="100ms", requests=3, retransmit_timeout="50ms", horizon="1s",
    )  # fmt: skip
    from_the_start = {count: {"failed_acceptors": count} for count in range(ACCEPTORS + 1)}
    after_phase_1 = {
        count: {"faults": [{"at": "50ms", "fail": f"acceptor-{it}"} for it in range(count)]}
        for count in range(ACCEPTORS + 1)
    }
    for failed, needed in (
        (from_the_start, lambda k: max(k, ACCEPTORS - k + 1)),
        (after_phase_1, lambda k: k),
    ):
        vary = {"phase_2_quorum": QUORUMS, "failed": failed}
        table = sweep(vary, scenario, replications=1, warm_up="60ms", deadline="500ms")

        has_quorums = ACCEPTORS - table["failed"] >= table["phase_2_quorum"].map(needed)
        assert (table["availability"] == has_quorums).all()


def latency_after_a_crash(k: int, failed: int) -> float:
    """Return how long a request takes that is made half a mean delay after the leader's crash.

    The other leader begins phase 1 after 1.5 more. The client asks it after 2. The leader needs the
    (n - k + 1)-th fastest Promise of the acceptors that are left, and then k votes.
    """
    left, promises = ACCEPTORS - failed, ACCEPTORS - k + 1
    waits, _ = quad(lambda time: binom.cdf(promises - 1, left, sum_of_two(time)), 0.5, inf)
    return 2 + float(waits) + moments(left, k, sum_of_two).mean


def test_a_new_leader_needs_the_time_of_its_phase_1_quorum() -> None:
    scenario = read_plan(FOLDER / "phase-2.toml")["scenario"].replace(
        leaders=2, initial_primaries=["leader-0"], first_contact="leader-0", heartbeats="on",
        heartbeat_interval="20ms", heartbeat_timeout="50ms", retransmit_timeout="200ms",
        request_timeout="20ms", arrivals="open", interarrival_min="200ms",
        interarrival_max="200ms", max_in_flight="all", requests=10, horizon="9s",
    )  # fmt: skip
    deviations, count = [], sized(ci=20, full=60)
    for k, failed in product(SIZES, range(5)):
        if ACCEPTORS - failed < max(k, ACCEPTORS - k + 1):
            continue
        faults = [{"at": "990ms", "fail": f"acceptor-{it}"} for it in range(failed)]
        faults.append({"at": "1990ms", "crash": "primary"})
        changed = scenario.replace(faults=faults, **QUORUMS[k])
        seed = 100 * (10 * k + failed)
        runs = sweep({}, changed, replications=count, seed=seed, warm_up="1990ms", deadline="8s")
        found = np.concatenate(list(runs["latency_us"])) / DELAY_US
        assert len(found) == count
        error = found.std(ddof=1) / sqrt(count)
        deviations.append((found.mean() - latency_after_a_crash(k, failed)) / error)

    assert len(deviations) == 16
    assert max(map(abs, deviations)) < 4
    assert np.square(deviations).sum() < chi2.ppf(0.999, 16)


def test_a_leader_that_stays_finds_its_small_quorum_where_a_new_one_finds_none() -> None:
    """Acceptors are up for 40 s and down for 10 s on average. They get a request at once, and every
    200 ms from 400 ms on.
    """
    table = pd.read_parquet(FOLDER / "results" / "failures.parquet").query("leader == 'stays'")
    sent_at_s = (0, *np.arange(0.4, 3, 0.2))
    up = table.groupby("phase_2_quorum")["quorum_up"].mean()
    for k, shares in table.groupby("phase_2_quorum")["availability"]:
        error = shares.std() / sqrt(len(shares))
        assert abs(shares.mean() - answered(ACCEPTORS, k, 40, 10, sent_at_s)) < 4 * error + 0.001
        assert shares.mean() >= up[k]
        assert up[k] == pytest.approx(binom.sf(k - 1, ACCEPTORS, 0.8), abs=0.03)

    assert up[ACCEPTORS] < 0.35, "a new leader needs as many if phase 2 needs one"


def test_measured_latencies_are_those_of_the_simulation_and_7_ms_more() -> None:
    """LibPaxos3 with eight replicas needs 7.4 ms more than the delays of its messages, too."""
    measured = pd.read_csv(FOLDER / "howard-2016.csv", comment="#")
    table = pd.read_parquet(FOLDER / "results" / "howard-2016.parquet")
    simulated_ms = {
        k: set(latencies / 1_000)
        for k, latencies in zip(table["phase_2_quorum"], table["latency_us"], strict=True)
    }

    assert simulated_ms == {1: {20}, 2: {30}, 3: {30}, 4: {30}, 5: {30}}
    for row in measured.itertuples():
        assert 6.2 < row.latency_ms - max(simulated_ms[row.phase_2_quorum]) < 7.8
