"""What is measured of Paxos, each with what it must come to: a quick run that is wrong is none."""

from experiments.bench.measure import Recording
from paxos_des import Scenario, simulate


def own_2009(record: Recording) -> int:
    """Run the scenario on paxos_des; return how many messages were sent."""
    scenario = Scenario.named("2009")
    run = simulate(scenario, seed=1, record=record)
    assert run.verdict == "ok", run.verdicts
    assert run.stats.chosen == scenario.requests, run.stats.chosen
    assert all(history.length == scenario.requests for history in run.leader_histories.values())
    return sum(run.stats.messages.values())


def duels(seeds: int) -> int:
    """Run so many seeds of a duel; return how many."""
    scenario = Scenario.named("duel")
    for seed in range(seeds):
        run = simulate(scenario, seed=seed, record="digest")
        assert run.verdict == "ok", (seed, run.verdicts)
        assert run.stats.chosen_slots == 1, (seed, run.stats.chosen_slots)
    return seeds
