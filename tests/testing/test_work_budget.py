"""A livelock under Hypothesis is reported without the stages that its budget cannot afford."""

from time import process_time
from typing import NamedTuple

import pytest
from hypothesis import given, settings

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.search.failures import Failure
from paxos_des.testing import assertions, runs, work_budget
from paxos_des.testing.work_budget import EXPLAINING, Stage, WorkBudget


class Ping(NamedTuple):
    pass


class Livelock(Node):
    def on_request(self, _):
        self.send(self.peers, Ping())

    def on_message(self, sender, message):
        self.send(sender, message)


@pytest.fixture(autouse=True)
def _no_run_is_short(monkeypatch, tmp_path):
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))
    for module in (work_budget, assertions):
        monkeypatch.setattr(module, "SHORT_RUN_EVENTS", 0)


def report(holds=lambda run: run.verdict != "violated", deadline="1s"):
    keys = {"requests": 1, "delay": "uniform 1ms 9ms", "horizon": "2s"}
    keys |= {"liveness_deadline": deadline} if deadline else {}
    shown = []

    @settings(database=None, derandomize=True)
    @given(runs(Scenario(protocol=Livelock, **keys)))
    def test(run):
        shown.append(run)
        assert holds(run)

    with pytest.raises(AssertionError) as caught:
        test()
    return shown[-1], "\n".join(caught.value.__notes__)


@pytest.mark.parametrize("deadline", ["1s", None])
def test_nothing_is_repeated_once_the_search_has_spent_the_budget(deadline, monkeypatch):
    monkeypatch.setattr(work_budget, "TOTAL_S", 0)
    finished, finish = [], Simulation.finish
    monkeypatch.setattr(Simulation, "finish", lambda self: finished.append(finish(self)))

    run, notes = report(lambda run: run.stats.answered, deadline)

    assert len(finished) <= 2 + (2 if deadline else 5)  # the first two measure the protocol
    assert "too long to shrink and save" in notes
    assert ("liveness is violated" in notes) == bool(deadline)
    assert simulate(run.scenario, seed=run.seed).digest == run.digest


def test_a_long_run_is_saved_without_an_override_for_each_message(monkeypatch, tmp_path):
    for stage in ("SHRINKING_BY_CHECK", "EXPLAINING"):
        monkeypatch.setattr(assertions, stage, Stage(runs=1, events_max=0))

    _, notes = report()

    (file,) = tmp_path.iterdir()
    failure = Failure.load(file)
    assert len(failure.schedule) < 10
    assert failure.replay().first_violation.check == "liveness"
    assert f"paxos-des shrink {file}" in notes


def test_memory_limits_a_stage_even_if_there_is_time():
    events = EXPLAINING.events_max

    assert WorkBudget(process_time()).allows(EXPLAINING, events)
    assert not WorkBudget(process_time()).allows(EXPLAINING, events + 1)
    assert WorkBudget().allows(EXPLAINING, events + 1)
