"""The search lets a paused node handle messages first, which exposes leases that a timer ends."""

# ruff: noqa: ARG002 - handlers need not use their arguments

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.search import shrink
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.branching import Branching
from paxos_des.search.fuzzing.strategies.plots.plot_runs import run_plots
from paxos_des.search.fuzzing.strategies.plots.plot_tables import SLOW_FAULTS
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults
from paxos_des.sim.choices import MESSAGES_FIRST, Choice, ChoiceKey, canonical_json
from paxos_des.testing.examples import example_of

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
SENTENCE = "handle queued messages before overdue timers when it resumes"
LEASE = 0.1


def searched(keys):
    return Unnamed(keys["protocol"], {}).scenario()


def orders_in(schedule):
    return [one for one in schedule if one.key.what == MESSAGES_FIRST]


class Worker(Node):
    """Takes turns holding a lock, and relies on a timeout to end each turn."""

    def run(self):
        self.start_process(self.offer_jobs())
        while True:
            until = self.now + LEASE
            turn = self.env.timeout(LEASE)
            while turn not in (yield self.receive() | turn):
                assert self.now <= until + 0.001, "the lease is over"

    def offer_jobs(self):
        while True:
            self.send(self.peers, "job")
            yield self.sleep(LEASE / 3)


WORKERS = {"protocol": Worker, "nodes": 2, "clients": 0, "horizon": "1s", "stop_when": "horizon"}


def pause(at_ms, lasts_ms):
    return {"at": f"{at_ms}ms", "pause": "node-0", "duration": f"{lasts_ms}ms"}


def test_some_random_runs_swap_the_order_after_a_scripted_pause():
    scenario = Scenario(**WORKERS, faults=[pause(50, 200)])

    attempts = [Branching(CHECKS).attempt(scenario, seed) for seed in range(20)]

    failed = [one for one in attempts if one.violation]
    assert 0 < len(failed) < len(attempts)
    for attempt in failed:
        seed, overrides = attempt.seeded
        assert simulate(scenario, seed=seed, schedule=overrides).violations
        assert simulate(scenario, schedule=attempt.schedule()).violations
        assert not simulate(scenario, seed=seed).violations


def test_some_plots_swap_the_order():
    search = StepFaults(searched({"protocol": Worker}), CHECKS)

    runs = ((seed, run_plots(SLOW_FAULTS, search, seed)) for seed in range(100))
    seed, short = next((seed, run) for seed, run in runs if run.attempt.violation)

    assert search.repeat(short, seed).violation.time_us == short.attempt.violation.time_us


def test_the_examples_of_hypothesis_swap_the_order():
    scenario = Scenario(**WORKERS, faults=[pause(50, 200)])

    assert any(orders_in(example_of(scenario, seed).overrides) for seed in range(5))


@pytest.mark.parametrize("is_scripted", [True, False])
def test_shrinking_removes_earlier_pauses_and_the_summary_shows_the_order(is_scripted):
    faults = [pause(1, 1), pause(3, 1), pause(50, 200)]
    schedule = [Choice(ChoiceKey("system", ("node-0",), MESSAGES_FIRST, 3), 1)]
    for number, fault in enumerate([] if is_scripted else faults, 1):
        schedule.append(injection(number, canonical_json(fault)))
    scenario = Scenario(**WORKERS, faults=faults if is_scripted else [])

    small = shrink(simulate(scenario, schedule=schedule), runs_max=300).failure

    assert [one.key.copy for one in orders_in(small.schedule)] == [1]
    assert len(small.schedule) + len(small.scenario.faults) == 2
    assert SENTENCE in small.replay().explain()
