"""A user's code runs only in the runs that they ask for, and in repetitions of those. A sweep
also simulates the start of each run to find a server.
"""

import json
import sys
import warnings
from random import Random
from typing import NamedTuple

import pytest
from refactoring import refactored
from shell import ROOT, in_process

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.sweep import sweep

PROGRAMS = ROOT / "tests/common/outside_state.py"
pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


@pytest.fixture
def simulated(monkeypatch):
    """Note the scenario and the seed of each simulation."""
    found, create = [], Simulation.__init__

    def noting(simulation, scenario, choices, *others, **keywords):
        found.append((scenario, choices.origin[0]))
        create(simulation, scenario, choices, *others, **keywords)

    monkeypatch.setattr(Simulation, "__init__", noting)
    return found


@pytest.mark.parametrize("seed", range(2))
def test_one_run_is_one_simulation_wherever_the_code_has_moved(seed, simulated, tmp_path):
    module = refactored(PROGRAMS, Random(seed), tmp_path)  # noqa: S311

    for name, kind in module.PROTOCOLS.items():
        module.CALLS.clear()
        simulated.clear()
        preset, keys = module.scenario_of(name)
        scenario = Scenario.named(preset).replace(protocol=kind, **keys)
        assert (module.CALLS, simulated) == ([], []), name

        simulate(scenario, seed=seed)
        assert simulated == [(scenario, seed)], name


def test_the_command_runs_only_its_seed(simulated):
    in_process("run", "--protocol", f"node={PROGRAMS}:ServesInObject", "--seed", "7")

    assert {seed for _, seed in simulated} == {7}


class NeverLeads(Node):
    def on_request(self, request):
        if request.number < 0:
            self.believes(self.name)


@pytest.mark.parametrize("is_saved", [False, True])
def test_a_sweep_without_late_requests_runs_only_its_seeds(is_saved, simulated, tmp_path):
    scenario = Scenario(protocol=NeverLeads, requests=3, horizon="3s")

    with warnings.catch_warnings(action="ignore"):
        sweep({}, scenario, seed=7, replications=1, out=tmp_path if is_saved else None)

    assert {seed for _, seed in simulated} == {7}


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("diagnose", [True, False])
@pytest.mark.parametrize(
    "keys",
    [
        {"drop": 0.3},
        {"failed_acceptors": 3},
        {"failed_leaders": 1},
        {"receive_cost": "8ms"},
        {"protocol": f"{__file__}:NeverLeads"},
    ],
    ids=lambda keys: next(iter(keys)),
)
def test_a_sweep_counts_its_simulations_and_can_skip_the_extra_ones(
    keys, diagnose, simulated, caplog
):
    caplog.set_level("INFO", "paxos_des.sweep")
    sweep({}, replications=2, diagnose=diagnose, **keys)
    assert f"2 rows took {len(simulated)} simulations" in caplog.messages
    simulated.clear()

    options = [f"--set={key}={value}" for key, value in keys.items()]
    options += [] if diagnose else ["--no-diagnose"]
    _, printed, _ = in_process("sweep", *options, "--quick", "--jobs=1", "--json")

    assert json.loads(printed)["simulations"] == len(simulated)
    assert (len(simulated) > 2) == diagnose


@pytest.mark.parametrize(
    "statement", ["import late_roles.late as late", "from late_roles import late"]
)
def test_a_module_that_a_handler_imports_is_read_but_not_run(statement, tmp_path, monkeypatch):
    (tmp_path / "late_roles").mkdir()
    files = {
        "late_roles/__init__.py": "",
        "late_roles/late.py": "from .server import take\ndef serve(node): return take(node)",
        "late_roles/server.py": "def take(node): node.reply((yield node.receive())[1])",
        "imports.py": "import paxos_des\nclass Imports(paxos_des.Node):\n def on_start(self):\n"
        f"  {statement}; self.start_process(late.serve(self))",
    }
    for name, source in files.items():
        (tmp_path / name).write_text(source)
    monkeypatch.syspath_prepend(tmp_path)

    scenario = Scenario.named("own").replace(protocol=f"{tmp_path / 'imports.py'}:Imports")

    assert scenario.requests
    assert "late_roles" not in sys.modules


class Hello(NamedTuple):
    number: int


class Serves(Node):
    def on_start(self):
        self.start_process(self.loop())

    def loop(self):
        while True:
            _, request = yield self.receive(Request)
            self.reply(request)


class ReplacesLoop(Serves):
    def loop(self):
        yield self.receive(Hello)


class ExtendsLoop(Serves):
    def loop(self):
        yield from super().loop()


def serve(node):
    yield from Serves.loop(node)


class CallsLoopElsewhere(Serves):
    def loop(self):
        yield from serve(self)


class Roles(Node):
    def serve(self):
        _, request = yield self.receive(Request)
        self.reply(request)

    def listen(self):
        yield self.receive(Hello)


class StartsServing(Roles):
    def on_start(self):
        self.start_process(self.serve())


class StartsListening(Roles):
    def on_start(self):
        self.start_process(self.listen())


class LooksItsRoleUp(Roles):
    role = "serve"

    def on_start(self):
        self.start_process(getattr(self, self.role)())


@pytest.mark.parametrize(
    "protocol", [Serves, ExtendsLoop, CallsLoopElsewhere, StartsServing, LooksItsRoleUp]
)
def test_clients_ask_a_process_that_may_be_started(protocol):
    assert Scenario.named("own").replace(protocol=protocol).names_asked


@pytest.mark.parametrize("protocol", [ReplacesLoop, StartsListening])
def test_a_process_that_only_mentions_requests_gets_clients_unless_they_are_declined(protocol):
    assert Scenario.named("own").replace(protocol=protocol).names_asked
    assert not Scenario.named("own").replace(protocol=protocol, clients=0, requests=0).client_names
