"""Every tool ends its simulations in the same way, as the `with` block of a `Simulation` does."""

import asyncio
import gc

import pytest
from garbage import no_collections, only_new_garbage
from schedulers import InOrderScheduler

from paxos_des import ChoiceSource, InputError, Node, Program, Scenario, Simulation, Trace, simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.search import Failure
from paxos_des.search.failures.possible_runs import is_possible
from paxos_des.search.shrinking.oracle import Oracle

DUEL = Scenario.named("duel")


def simulation_of(scenario):
    return Simulation(scenario, ChoiceSource(3), Trace("digest"))


def test_the_block_keeps_the_results_and_leaves_no_garbage():
    run = simulate(DUEL, seed=3)
    with only_new_garbage():
        with simulation_of(DUEL) as simulation:
            simulation.run()
        found = simulation.trace.digest(), simulation.suite.verdicts
        del simulation

        assert gc.collect() == 0
    assert found == (run.digest, run.verdicts)


@pytest.mark.parametrize("method", ["__enter__", "run", "start", "advance", "step", "finish"])
def test_a_simulation_cannot_go_on_after_its_block(method):
    with simulation_of(DUEL) as simulation:
        simulation.run()

    with pytest.raises(InputError, match="after the end of its `with` block"):
        getattr(simulation, method)(*[1_000] * (method == "advance"))


def test_a_simulation_has_only_one_block():
    with simulation_of(DUEL) as simulation:
        simulation.start()
        with pytest.raises(InputError, match="second `with` block"), simulation:
            simulation.finish()


def test_a_debugger_finds_the_nodes_after_an_exception():
    simulation = simulation_of(DUEL)
    simulation.start()
    with pytest.raises(KeyError), simulation:
        raise KeyError

    assert simulation.cluster.machines["acceptor-0"].node.name == "acceptor-0"


class Notes:
    """What a request raises, and the nodes whose `finally` clause has not run yet."""

    error, running = ValueError, ()


class Waits(Node):
    def on_start(self):
        self.start_process(self.wait())

    def wait(self):
        Notes.running += (self.name,)
        try:
            yield self.sleep(0.9)
        finally:
            Notes.running = Notes.running[1:]

    def on_request(self, _):
        raise Notes.error


class Hosted(Program):
    packages = ()

    async def main(self):
        Notes.running += (self.name,)
        try:
            await asyncio.Event().wait()
        finally:
            Notes.running = Notes.running[1:]

    def on_request(self, _):
        raise Notes.error


def failure_of(kind):
    scenario = Scenario(protocol=kind, nodes=2, requests=1)
    return Failure.of(scenario, (), simulate(scenario).first_violation.check)


TOOLS = {
    "simulate": lambda it: simulate(it.scenario),
    "scheduled": lambda it: run_scheduled(it.scenario, InOrderScheduler(), is_scripted=True),
    "oracle": Oracle,
    "is_possible": is_possible,
}


@pytest.mark.parametrize("kind", [Waits, Hosted])
@pytest.mark.parametrize("tool", TOOLS)
def test_an_interrupted_tool_leaves_no_node_to_the_garbage_collector(tool, kind, monkeypatch):
    failure = failure_of(kind)
    monkeypatch.setattr(Notes, "running", ())
    monkeypatch.setattr(Notes, "error", KeyboardInterrupt)

    with no_collections():
        with pytest.raises(KeyboardInterrupt):
            TOOLS[tool](failure)

        assert Notes.running == ()


@pytest.mark.parametrize("tool", TOOLS)
def test_the_garbage_collector_waits_until_a_library_is_judged_and_freed(tool, monkeypatch):
    failure, is_collecting = failure_of(Hosted), []
    for name in ("end", "break_cycles"):

        def note(cluster, real=getattr(Cluster, name)):  # noqa: B008
            is_collecting.append(gc.isenabled())
            real(cluster)

        monkeypatch.setattr(Cluster, name, note)

    TOOLS[tool](failure)

    assert set(is_collecting) == {False}
    assert gc.isenabled()
