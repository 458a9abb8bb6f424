"""Fewer collections must not let the cyclic data of finished runs pile up."""

import gc
from contextlib import closing
from typing import ClassVar
from weakref import WeakSet

import pytest

from paxos_des import Node, Scenario
from paxos_des.cluster.simulation import Simulation
from paxos_des.search import fuzz, shrink
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker
from paxos_des.support.garbage import YOUNG_OBJECTS, few_collections, importing


class Helper:
    def __init__(self):
        self.handlers = [self.__init__ for _ in range(100)]


def test_cycles_are_still_collected_and_the_threshold_is_restored():
    alive, most = WeakSet(), 0
    before = gc.get_threshold()
    gc.set_threshold(700)
    try:
        with few_collections():
            for _ in range(400):
                alive.add(Helper())
                most = max(most, len(alive))
        assert gc.get_threshold()[0] == 700
    finally:
        gc.set_threshold(*before)

    assert 20 < most < 200


def test_imports_start_no_collection_and_their_garbage_is_still_found_later():
    alive = WeakSet()
    with importing():
        alive.update(Helper() for _ in range(400))
        assert len(alive) == 400
    gc.collect()

    assert not alive


def test_imports_leave_frozen_objects_frozen():
    gc.freeze()
    try:
        with importing():
            pass
        assert gc.get_freeze_count()
    finally:
        gc.unfreeze()


@pytest.fixture
def thresholds(monkeypatch):
    """The first threshold of the collector in each run."""
    found, run = [], Simulation.run

    def noting_run(simulation):
        found.append(gc.get_threshold()[0])
        run(simulation)

    monkeypatch.setattr(Simulation, "run", noting_run)
    before = gc.get_threshold()
    gc.set_threshold(700)
    yield found
    gc.set_threshold(*before)


def test_a_search_from_python_collects_rarely(thresholds):
    fuzz("duel", seeds=4)

    assert min(thresholds) >= YOUNG_OBJECTS


def test_shrinking_from_python_collects_rarely(thresholds):
    scenario = Scenario.named("duel").replace(protocol="ignores-accepted-values")
    failure = fuzz(scenario, max_failures=1, shrink=False).bugs[0].failure
    thresholds.clear()

    shrink(failure, runs_max=5)

    assert min(thresholds) >= YOUNG_OBJECTS


class Cyclic(Node):
    alive: ClassVar = WeakSet()

    def on_start(self):
        self.helpers = [Helper() for _ in range(10)]
        self.alive.update(self.helpers)
        self.learned(0, "value")


def test_a_search_frees_the_cycles_of_a_run_before_the_next(monkeypatch):
    left, run = [], Simulation.run

    def noting_run(simulation):
        left.append(len(Cyclic.alive))
        run(simulation)

    monkeypatch.setattr(Simulation, "run", noting_run)
    config = FuzzConfig(scenario=Scenario(protocol=Cyclic), strategy="random-delays", checks=())
    with closing(Worker(config)) as worker:
        worker.try_seeds(range(40))

    assert max(left) <= 30  # the helpers of one run
