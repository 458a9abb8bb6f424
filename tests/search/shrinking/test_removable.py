"""Nothing can be removed from what delta debugging leaves."""

from dataclasses import replace
from functools import cache
from itertools import count

import pytest
from failures import removable

from paxos_des import Node, Scenario
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.run import simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.shrinking.ddmin import ddmin, remove_faults
from paxos_des.search.shrinking.oracle import Oracle
from paxos_des.search.shrinking.pass_order import Shrinker
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.choices import Choice, ChoiceKey


@cache
def stored() -> Failure:
    """Return a failure of one late message, in a scenario without faults."""
    return Failure.load(schedule_path("accept-below-promise"))


def test_an_override_and_a_fault_without_effect_can_be_removed_and_nothing_else() -> None:
    end = f"{stored().scenario.horizon_us - 1}us"
    scenario = stored().scenario.replace(faults=[{"at": end, "fail": "acceptor-0"}])
    late = Choice(ChoiceKey("delay", ("leader-9", "acceptor-9"), '{"type":"Accept"}', 1), 7)

    assert stored().schedule
    assert removable(stored()) == ()
    assert removable(replace(stored(), schedule=(*stored().schedule, late))) == (late,)
    assert removable(replace(stored(), scenario=scenario)) == scenario.faults


@cache
def failure_among_crashes(name: str) -> Failure:
    """Return the first failure of a mutant, in a scenario in which acceptors crash 25 times."""
    mutant = MUTANTS[name]
    runs = (simulate(mutant.scenario, seed=seed, checks=(mutant.check,)) for seed in count())
    run = next(run for run in runs if run.first_violation is not None)
    found = Failure.of(mutant.scenario, run.schedule, mutant.check)
    assert found is not None
    return found


def test_the_crashes_that_are_left_of_25_cannot_be_removed() -> None:
    crashes = failure_among_crashes("volatile-vote")
    oracle = Oracle(crashes)

    left = remove_faults(oracle, oracle.best)

    failure = Failure.of(left.scenario, left.schedule, crashes.check)
    assert failure is not None
    assert len(left.scenario.faults) < len(crashes.scenario.faults) == 25
    assert not any(isinstance(one, Fault) for one in removable(failure))


def test_faults_without_effect_are_removed_together() -> None:
    """Removing nine faults one by one would take nine runs, and repeat all other passes."""
    faults = [{"at": f"{40 + place}ms", "fail": "acceptor-0"} for place in range(9)]
    oracle = Oracle(replace(stored(), scenario=stored().scenario.replace(faults=faults)))

    left = remove_faults(oracle, oracle.best)

    assert left.scenario.faults == ()
    assert oracle.runs == 2


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("name", ["volatile-vote", "volatile-promise", "answers-before-fsync"])
def test_failures_among_many_crashes_are_shrunk_to_one_minimal_ones(name: str) -> None:
    shrunk = shrink(failure_among_crashes(name), runs_max=2_000)

    assert shrunk.is_minimal
    assert removable(shrunk.failure) == ()


class Overtaken(Node):
    """Fails if the second message overtakes the first by 9 ms."""

    def run(self):
        if self.name == "node-0":
            self.send("node-1", "first")
            self.send("node-1", "second")
            return
        arrivals = {}
        for _ in range(2):
            _, message = yield self.receive()
            arrivals[message] = self.env.now
        assert arrivals["first"] < arrivals["second"] + 0.009


def test_rounding_does_not_make_a_needless_override_necessary():
    """A delay of 15.3 ms is enough alone. Once it is 10 ms, the other message has to be fast."""
    scenario = Scenario(protocol=Overtaken, nodes=2, requests=0, delay="uniform 0ms 10ms")
    slow, fast = (
        Choice(ChoiceKey("delay", ("node-0", "node-1"), f'{{"type":"{name}"}}', 1), delay_us)
        for name, delay_us in (("first", 15_300), ("second", 300))
    )
    oracle = Oracle(Failure.of(scenario, (slow, fast), "no-exceptions"))
    assert oracle.best.size == 2

    Shrinker(oracle)._polish()

    assert [override.key for override in oracle.best.schedule] == [slow.key]


class Rotating(Node):
    """Each restart moves it to the next of three buffers, and the second buffer is broken."""

    def on_start(self):
        self.storage["restarts"] = self.storage.get("restarts", -1) + 1
        self.set_timer("use the buffer", 0.5)

    def on_timer(self, _):
        assert self.storage["restarts"] % 3 != 1


def test_crashes_that_cannot_be_removed_alone_are_removed_together():
    scenario = Scenario(
        protocol=Rotating, nodes=1, requests=0, disks="on", stop_when="horizon", horizon="1s"
    )
    crashes = [
        Fault(ms * 1_000, "crash", ("node-0",), duration_us=1_000) for ms in (20, 50, 100, 200)
    ]
    schedule = tuple(injection(number, one.to_text()) for number, one in enumerate(crashes, 1))
    oracle = Oracle(Failure.of(scenario, schedule, "no-exceptions"))
    assert ddmin(oracle, oracle.best).size == 4

    Shrinker(oracle)._polish()

    assert [fault_of(override).kind for override in oracle.best.schedule] == ["crash"]
    assert oracle.statistics["crashes"].removed == 3
