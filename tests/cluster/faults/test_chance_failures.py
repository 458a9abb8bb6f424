"""Nodes that fail with a probability, and random failures that start in their stationary state."""

from itertools import combinations

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.failed_nodes import FailedNodes
from paxos_des.sim.choices import ChoiceSource, SeededRandom
from paxos_des.sim.delays import Bimodal, Constant, Exponential, Uniform, quantile_function

SEEDS = range(1_000)


class Idle(Node):
    pass


def failed(scenario, seed):
    return set(FailedNodes(scenario, ChoiceSource(seed)).names)


def test_acceptors_fail_independently_with_the_probability():
    scenario = Scenario(acceptors=3, failure_probability=0.3)
    runs = [failed(scenario, seed) for seed in SEEDS]

    assert set().union(*runs) == set(scenario.acceptor_names)
    for count, share in ((1, 0.3), (2, 0.09)):
        for names in combinations(scenario.acceptor_names, count):
            found = sum(one >= set(names) for one in runs) / len(runs)
            assert found == pytest.approx(share, abs=0.04)


def test_a_higher_probability_and_a_count_add_nodes():
    low, high = (Scenario(failure_probability=one) for one in (0.2, 0.6))
    counted = Scenario(failed_acceptors=1, failed_order="random")
    both = counted.replace(failure_probability=0.2)

    for seed in range(30):
        assert failed(low, seed) <= failed(high, seed)
        assert failed(both, seed) == failed(low, seed) | failed(counted, seed)


def test_any_node_of_an_own_protocol_fails_but_none_without_a_seed():
    scenario = Scenario(protocol=Idle, nodes=3, failure_probability=1)

    assert (failed(scenario, 0), failed(scenario, None)) == ({"node-0", "node-1", "node-2"}, set())


STATIONARY = {
    "node": "acceptor-*", "time_to_failure": "exponential 1s", "time_to_repair": "1s",
    "start": "stationary",
}  # fmt: skip


@pytest.mark.parametrize(
    "keys",
    [
        {"failure_probability": 0.5},
        {"failure_probability": 0.5, "failed_at": "2ms"},
        {"failure_probability": 0.5, "failed_nodes": 1, "failed_order": "random"},
        {"random_failures": [STATIONARY]},
        {"random_failures": [STATIONARY | {"time_to_repair": "exponential 4000h"}]},
    ],
)
def test_the_schedule_repeats_the_run(keys):
    scenario = Scenario(requests=3, horizon="50ms", stop_when="horizon", **keys)
    for seed in range(4):
        run = simulate(scenario, seed=seed)
        saved = Scenario.from_dict(scenario.to_dict(), where="saved")

        assert simulate(saved, schedule=run.schedule).digest == run.digest


def test_progress_is_demanded_only_of_runs_that_keep_their_quorum():
    scenario = Scenario(failure_probability=0.5, requests=2, liveness_deadline="5s", horizon="6s")

    for seed in range(8):
        expected = "ok" if len(failed(scenario, seed)) < 3 else "unknown"
        assert simulate(scenario, seed=seed).verdicts["liveness"] == expected


@pytest.mark.parametrize(
    ("delay", "mean_us", "rest_us"),  # the mean rest is the second moment by twice the first
    [
        (Constant(6_000), 6_000, 3_000),
        (Uniform(low_us=0, high_us=6_000), 3_000, 2_000),
        (Uniform(low_us=3_000, high_us=6_000), 4_500, 7_000 / 3),
        (Exponential(mean_us=6_000), 6_000, 6_000),
        (Bimodal(fast_us=1_000, slow_us=11_000, slow_share=0.1), 2_000, 3_250),
    ],
)
def test_the_rest_of_a_time_is_that_of_renewal_theory(delay, mean_us, rest_us):
    function, random = quantile_function(delay), SeededRandom(1)
    rests = [
        function.sample_rest(*(random.bits(one, at) for one in range(4))) for at in range(5_000)
    ]

    assert function.mean_us == pytest.approx(mean_us, rel=0.001)
    assert sum(rests) / len(rests) == pytest.approx(rest_us, rel=0.04)


@pytest.mark.parametrize(
    ("up", "repair"), [("3s", "1s"), ("exponential 3s", "1s"), ("exponential 3000h", "1000h")]
)
def test_the_share_of_nodes_that_are_down_is_the_same_at_any_time(up, repair):
    rule = {"node": "*", "time_to_failure": up, "time_to_repair": repair, "fault": "fail"}
    scenario = Scenario(protocol=Idle, nodes=20, random_failures=[rule | {"start": "stationary"}])
    down = dict.fromkeys((1, 500_000, 1_500_000, 2_900_000), 0)

    def extend(cluster):
        def count(at_us):
            down[at_us] += sum(one.is_failed for one in cluster.machines.values())

        for at_us in down:
            cluster.env.call_at(at_us, count, at_us)

    for seed in range(40):
        simulate(scenario.replace(horizon="3s"), seed=seed, extend=extend, record="nothing")

    assert [one / 800 for one in down.values()] == pytest.approx([0.25] * 4, abs=0.045)
