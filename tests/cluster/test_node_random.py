"""Inside a node, `random` and `numpy.random` depend only on the run."""

# ruff: noqa: S311, NPY002 - the global generators are the subject

import pickle
import random
import subprocess
import sys
import warnings
from functools import partial
from random import gauss

import numpy as np
import pytest
from hypothesis import find, settings
from numpy.random import normal
from scipy import stats

from paxos_des import Node, Scenario, registered, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.errors import InputError
from paxos_des.paxos import MULTI_PAXOS, Leader
from paxos_des.search import explore, fuzz
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.events import EmitEvent
from paxos_des.sim.trace import Trace
from paxos_des.sweep import sweep
from paxos_des.testing import runs

DRAWS = (
    lambda: random.uniform(0, 1),
    lambda: gauss(0, 1),
    partial(random.uniform, 0, 1),
    lambda: random.seed() or random.random(),
    lambda: random.Random().random(),
    lambda: np.random.exponential(1),
    lambda: normal(0, 1),
    lambda: np.random.default_rng().random(),
    lambda: np.random.RandomState().rand(),
)


def global_state():
    functions = random.random, np.random.rand, random.Random.__init__, gauss, normal
    return random.getstate(), pickle.dumps(np.random.get_state()), functions, list(sys.meta_path)


def scenario_that_draws(draw, numbers, prepare=lambda: None):
    class Dice(Node):
        def __init__(self):
            prepare()
            numbers.append(draw())

        def on_start(self):
            self.env.process(self.roll())

        def roll(self):
            yield self.env.timeout(1)
            numbers.append(draw())
            assert self.name == "node-0"

    return Scenario(protocol=Dice, nodes=2, requests=0)


@pytest.mark.parametrize("draw", DRAWS)
def test_numbers_depend_only_on_the_seed_or_its_schedule(draw):
    numbers, before = [], global_state()
    scenario = scenario_that_draws(draw, numbers)
    run = simulate(scenario, seed=1)
    simulate(scenario, seed=2)
    first = numbers[:4]
    assert len(set(numbers)) == 8
    simulate(scenario, schedule=run.schedule)
    assert numbers[-4:] == first
    assert global_state() == before


@pytest.mark.parametrize(
    ("module", "kind"), [(random, random.Random), (np.random, np.random.RandomState)]
)
def test_nodes_that_set_a_seed_share_its_sequence_as_in_simpy(module, kind):
    numbers, before, expected = [], global_state(), kind(42)
    simulate(scenario_that_draws(lambda: module.uniform(0, 1), numbers, lambda: module.seed(42)))
    assert numbers[1:] == [expected.uniform(0, 1) for _ in range(3)]
    assert global_state() == before


class Racer(Node):
    def run(self):
        for _ in range(3):
            yield self.env.timeout(np.random.uniform(0.1, 0.2))
            self.emit(random.random())
        self.learned(0, random.random() < 0.95)


class SeededRacer(Node):
    def run(self):
        np.random.seed(self.random.getrandbits(32))
        for _ in range(3):
            yield self.env.timeout(stats.uniform.rvs())
            self.emit((np.random.randn(), stats.norm.rvs()))
        self.learned(0, "done")


@pytest.mark.parametrize("kind", [Racer, SeededRacer])
def test_interleaved_simulations_are_independent(kind):
    scenario, traces = Scenario(protocol=kind, requests=0), [Trace("digest"), Trace("digest")]
    with (
        Simulation(scenario, ChoiceSource(1), traces[0]) as one,
        Simulation(scenario, ChoiceSource(1), traces[1]) as other,
    ):
        one.start()
        other.start()
        for _ in range(8):
            one.step()
            other.step()
    assert traces[0].digest() == traces[1].digest()


def test_scipy_and_numpy_continue_one_seeded_sequence():
    def draw():
        return stats.expon.rvs(), np.random.randn(), stats.norm.rvs()

    numbers, before = [], global_state()
    simulate(scenario_that_draws(draw, numbers, lambda: np.random.seed(42)))
    assert global_state() == before
    np.random.seed(42)
    assert numbers[1:] == [draw() for _ in range(3)]


def test_a_seeded_run_and_its_observers_keep_their_own_numbers():
    scenario, numbers = Scenario(protocol=SeededRacer, requests=0), []

    def observe(cluster, _):
        cluster.trace.observe(EmitEvent, lambda _: numbers.append(np.random.rand()))

    np.random.seed(7)
    assert simulate(scenario, observe=observe).digest == simulate(scenario).digest
    assert [*numbers, np.random.rand()] == list(np.random.RandomState(7).rand(10))


@pytest.mark.parametrize("draw", [*DRAWS, stats.norm.rvs, lambda: np.random.seed(1)])
@pytest.mark.parametrize("base", [Racer, SeededRacer])
@pytest.mark.parametrize("member", ["invariants", "eventually"])
def test_a_check_does_not_use_up_the_numbers_of_a_node(member, base, draw):
    def digest(action):
        numbers = []

        def samples(_nodes, _seen):
            numbers.append(action())

        kind = type("Watched", (base,), {member: (samples,)})
        run = simulate(Scenario(protocol=kind, requests=0, liveness_deadline="5s"), seed=1)
        assert len(numbers) > 1
        assert run.verdicts["samples"] != "violated"
        return run.digest

    assert digest(draw) == digest(int)


def test_a_check_may_draw_through_any_library(monkeypatch):
    def samples(_):
        np.random.mtrand._rand.rand()  # the global generator itself

    watched = type("Watched", (SeededRacer,), {"invariants": (samples,)})
    monkeypatch.delitem(sys.modules, "scipy.stats")
    one, other = (simulate(Scenario(protocol=kind, requests=0)) for kind in (SeededRacer, watched))
    assert one.digest == other.digest


def test_the_numbers_of_an_invariant_are_repeatable_and_its_own():
    numbers = []

    def samples(_):
        numbers.append(random.random())

    def others(_):
        random.random()

    for functions in ((samples,), (others, samples)):
        simulate(
            Scenario(protocol=type("Watched", (Racer,), {"invariants": functions}), requests=0)
        )
    assert numbers == 2 * list(dict.fromkeys(numbers))


def test_recipients_can_be_drawn_lazily():
    class Gossips(Node):
        def run(self):
            self.send((peer for peer in self.peers if random.random() < 1), "hello")
            self.learned(0, (yield self.receive())[1])

    assert simulate(Scenario(protocol=Gossips, requests=0)).verdict == "ok"


def test_the_constructor_of_a_role_may_draw():
    class Lucky(Leader):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.luck = random.random(), np.random.rand()

        def on_start(self):
            self.emit(self.luck)
            super().on_start()

    before = global_state()
    with registered(MULTI_PAXOS.replace("lucky", leader=Lucky)):
        scenario = Scenario.named("duel").replace(protocol="lucky")
        assert simulate(scenario, seed=1).digest == simulate(scenario, seed=1).digest
    assert global_state() == before


def test_explore_refuses_random_numbers():
    with pytest.raises(InputError, match="uses random numbers"):
        explore(scenario_that_draws(lambda: normal(0, 1), []))


def test_a_failure_from_a_worker_is_shrunk_and_replays():
    failure = fuzz(Scenario(protocol=Racer, requests=0), seeds=30, jobs=2).bugs[0].failure
    assert len(failure.schedule) <= 1
    assert failure.replay().digest == failure.digest


def test_hypothesis_finds_a_failure_that_replays():
    scenario = Scenario(protocol=Racer, requests=0)
    options = settings(derandomize=True, database=None, deadline=None)
    run = find(runs(scenario), lambda run: run.verdict == "violated", settings=options)
    assert simulate(run.scenario, schedule=run.schedule).verdict == "violated"


LAZY = """
from paxos_des import Node, Scenario, simulate

class Lazy(Node):
    def on_start(self):
        import numpy as np
        import model
        self.emit((np.random.rand(), model.uniform(0, 1), np.random.default_rng().random()))

scenario = Scenario(protocol=Lazy, requests=0)
first, again, other = (simulate(scenario, seed=seed).digest for seed in (1, 1, 2))
assert first == again != other
"""


def test_an_import_does_not_make_the_first_run_different(tmp_path):
    (tmp_path / "model.py").write_text("from random import seed, uniform\nseed(42)\nuniform(0, 1)")
    (tmp_path / "lazy.py").write_text(LAZY)
    subprocess.run([sys.executable, tmp_path / "lazy.py"], check=True)  # noqa: S603


@pytest.mark.parametrize("extend", [None, lambda cluster: cluster.machines["node-0"].pause()])
@pytest.mark.parametrize("generator", [random, random.Random(1)])
def test_a_sweep_warns_only_if_it_is_not_reproducible(generator, extend):
    class Waiter(Node):
        def run(self):
            yield self.env.timeout(generator.random())
            self.learned(0, 1)

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        sweep({"nodes": [3, 5]}, protocol=Waiter, replications=2, jobs=1, extend=extend)
    assert sum("not reproducible" in str(one.message) for one in caught) == (
        generator is not random
    )
