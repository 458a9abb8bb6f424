"""Processor time and Poisson arrivals, against queueing theory.

With Poisson arrivals, one server with a constant cost of 1 ms is an M/D/1 queue. Its mean latency
is 1.5 ms at a load of 0.5, and 3 ms at 0.8. With `FULL_SIZE=1`, the simulation gives 1.518 ms over
30,000 requests, and 3.051 ms over 250,000.
"""

import numpy as np
import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.scenario.costs import cost_of
from paxos_des.sim.choices import SeededRandom
from paxos_des.sim.delays import PoissonGap
from paxos_des.sweep import sweep


class Server(Node):
    def on_request(self, request):
        self.reply(request)


def server(**keys):
    costs = {"receive_cost": "600us", "send_cost": "400us"}
    return Scenario(protocol=Server, nodes=1, delay="0us", horizon="10m", **costs | keys)


def measure(scenario, **settings):
    (row,) = sweep({"drop": [0]}, scenario, replications=1, **settings).itertuples()
    assert row.verdict == "ok"
    return row


@pytest.mark.parametrize("transport", ["datagram", "ordered"])
def test_a_node_sends_its_answer_before_it_receives_the_next_request(transport):
    row = measure(server(requests=3, transport=transport, grace_period="1ms"))
    assert list(row.latency_us) == [1000, 2000, 3000]
    assert row.utilisation == row.utilisation_node == 1


@pytest.mark.parametrize("clients", [1, 8])
def test_utilisation_is_throughput_times_cost_however_long_the_run_is_idle(clients):
    scenario = Scenario.named("steady").replace(
        arrivals="closed", max_in_flight=1, clients=clients, requests=80, receive_cost="100us"
    )
    row = measure(scenario)
    request_us = 100 * (1 + scenario.acceptors)
    assert row.utilisation == pytest.approx(row.throughput * request_us / 1e6, rel=0.03)


def test_the_fault_slow_adds_to_the_cost():
    row = measure(server(requests=2, faults=[{"at": "0s", "slow": "node-0", "amount": "1ms"}]))
    assert list(row.latency_us) == [2000, 4000]


def test_a_crash_loses_the_queue_and_frees_the_processor():
    crash = {"at": "1300us", "crash": "node-0", "duration": "1us"}
    row = measure(server(requests=3, faults=[crash], request_timeout="4ms"))
    assert list(row.latency_us) == [1000, 9000, 10_000]
    assert row.utilisation == 0.33


@pytest.mark.parametrize(
    ("load", "requests"),
    [
        (0.5, 10_000),
        pytest.param(0.5, 30_000, marks=pytest.mark.quality),
        *sized(ci=[], full=[(0.8, 250_000)]),
    ],
)
def test_one_server_with_poisson_arrivals_is_an_m_d_1_queue(load, requests):
    row = measure(server(arrivals="poisson", arrival_rate=1000 * load, requests=requests))
    expected_us = 1000 * (1 + load / (2 * (1 - load)))  # Pollaczek and Khinchine
    assert row.latency_us.mean() == pytest.approx(expected_us, rel=0.03)
    assert row.utilisation == pytest.approx(load, rel=0.02)


@pytest.mark.parametrize("rate", [0.3, 400_000.0])
def test_poisson_gaps_have_the_right_mean_even_if_it_is_no_whole_microsecond(rate):
    random, gap = SeededRandom(0), PoissonGap(rate)
    gaps_us = np.array([gap.sample(random.bits(0, count)) for count in range(20_000)])
    assert (gaps_us.mean(), gaps_us.std()) == pytest.approx((1e6 / rate,) * 2, rel=0.03)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("acceptors", "failed", "batch"), [(3, 0, 1), (9, 4, 1), (5, 1, 4)])
def test_paxos_saturates_at_the_bound_of_its_leader(acceptors, failed, batch):
    scenario = Scenario(
        acceptors=acceptors, failed_acceptors=failed, batch_size=batch, batch_wait="10ms",
        receive_cost="100us", send_cost="50us", delay="100us", max_in_flight=8 * batch,
        requests=10**6, horizon="700ms",
    )  # fmt: skip
    row = measure(scenario, warm_up="100ms", deadline="100ms")
    request_us = 150 + (50 * acceptors + 100 * (acceptors - failed)) / batch
    assert row.throughput == pytest.approx(1e6 / request_us, rel=0.03)
    assert 0.99 < row.utilisation_leader <= 1
    assert row.utilisation_acceptor == pytest.approx(200 / batch / request_us, rel=0.03)


def test_the_most_specific_pattern_gives_the_cost_and_clients_have_to_be_named():
    table = {"leader-1": "3us", "*": "1us", "leader-*": "2us", "client-1": "4us"}
    scenario = Scenario(acceptors=1, clients=2, send_cost=table)
    costs_us = [cost_of(scenario.send_cost, name).delay_us for name in scenario.node_names]
    assert costs_us == [2, 3, 1, 0, 4]
    assert scenario == scenario.replace(send_cost=dict(reversed(table.items())))


def test_setting_the_cost_of_one_node_keeps_that_of_the_others():
    scenario = Scenario(send_cost="1us").with_settings(["send_cost.leader-0=2us"])
    assert scenario == Scenario(send_cost={"*": "1us", "leader-0": "2us"})


def test_random_costs_are_in_the_schedule():
    scenario = server(requests=5, receive_cost="exponential 1ms", send_cost="uniform 1ms 2ms")
    run = simulate(scenario, seed=1)
    assert [one.key.kind for one in run.schedule] == ["cost"] * 10
    assert simulate(scenario, schedule=run.schedule).digest == run.digest


@pytest.mark.parametrize(
    "wrong",
    [
        {"receive_cost": 5},
        {"receive_cost": "-1ms"},
        {"send_cost": {"leeder-*": "1ms"}},
        {"send_cost": {"leader-*": "fast"}},
        {"send_cost": {1: "1ms"}},
        {"arrival_rate": 0, "arrivals": "poisson"},
        {"arrival_rate": float("nan"), "arrivals": "poisson"},
        {"arrival_rate": 5},
        {"batch_size": 0},
        {"batch_wait": 3},
    ],
)
def test_wrong_values_get_one_sentence(wrong):
    with pytest.raises(ScenarioError, match=f"^{next(iter(wrong))}.*: expected .*, got .*$"):
        Scenario(**wrong)
