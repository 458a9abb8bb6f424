"""A repair crew, as SimPy processes in the cluster's environment.

Each of five acceptors breaks after 4 s on average, and a technician needs 1 s on average to repair
one. How often is a majority up? `python -m experiments.repair_crew` measures it. The
machine-repair queueing model predicts 69.7 %, or 90.5 % with two technicians.
"""

from collections.abc import Generator
from functools import partial
from random import Random
from statistics import mean

import simpy

from paxos_des import Cluster, Scenario, simulate

SECOND = 1_000_000
MAJORITY = 3
SCENARIO = Scenario(
    leaders=1,
    acceptors=5,
    heartbeats="off",
    disks="on",
    requests=10,
    stop_when="horizon",
    horizon="300s",
)


def add_crew(cluster: Cluster, seed: int, technicians: int) -> None:
    env, random = cluster.env, Random(seed)  # noqa: S311 - seeded
    crew = simpy.Resource(env, capacity=technicians)

    def about(seconds: float) -> simpy.Timeout:
        return env.timeout(round(random.expovariate(1 / seconds) * SECOND))

    def maintain(name: str) -> Generator[simpy.Event, object]:
        machine = cluster.machines[name]
        while True:
            # Wait until the acceptor breaks, or until something else has crashed it.
            yield about(4) | cluster.processes[name]
            machine.crash()
            with crew.request() as turn:
                yield turn
                yield about(1)
            machine.restart()

    for name in cluster.scenario.acceptor_names:
        env.process(maintain(name))


def share_with_quorum(seed: int, technicians: int = 1) -> float:
    extend = partial(add_crew, seed=seed, technicians=technicians)
    run = simulate(SCENARIO, seed=seed, extend=extend, record="trace")
    assert run.verdict == "ok"
    up, since_us, total_us = 5, 0, 0
    for event in run.trace:
        if up >= MAJORITY:
            total_us += event["time_us"] - since_us
        since_us = event["time_us"]
        up += {"crash": -1, "restart": 1}.get(event["event"], 0)
    return total_us / run.stats.simulated_us


if __name__ == "__main__":
    print(f"{mean(share_with_quorum(seed) for seed in range(20)):.0%}")  # noqa: T201
