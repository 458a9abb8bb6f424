"""A violation that comes before something that is not simulated stays a violation."""

import json
import shlex

import pytest
from programs import scenario_of
from shell import in_process

from paxos_des import Node, Program, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.failures.possible_runs import is_possible

REGISTER = """
import asyncio, subprocess
from paxos_des import Program
def register(state, operation):
    return (operation[1], None) if operation[0] == "write" else (state, state)
class Register(Program):
    packages, operations, model = [], [("write", 1), ("read",)], register
    value = None
    async def main(self):
        await asyncio.sleep(0.5)
        subprocess.run(["true"])
    def on_request(self, request):
        state, result = register(self.value, request.operation)
        self.value = {kept}
        self.reply(request, result)
"""
SEARCH = shlex.split(
    "fuzz --protocol register.py:Register --set nodes=1 --set clients=1 --set requests=40 "
    "--set nemesis=none --set duplicate=0 --set drop=0 --strategy random-delays --jobs 1 "
    "--out found --json --seeds"
)


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_violation_before_the_gap_of_its_run_is_shrunk(tmp_path):
    (tmp_path / "register.py").write_text(REGISTER.format(kept="None"))
    code, printed, _ = in_process(*SEARCH, "0:1")

    (bug,) = json.loads(printed)["failures"]
    assert (code, bug["check"]) == (1, "linearizability")
    assert bug["after"] <= 2 < bug["before"]
    found = Failure.load(bug["file"]).original
    assert found.replay().gap is not None
    assert is_possible(found)


def test_without_the_violation_the_gap_ends_the_search(tmp_path):
    (tmp_path / "register.py").write_text(REGISTER.format(kept="state"))
    code, _, complaint = in_process(*SEARCH, "0:1")

    assert code == 3
    assert "uses a subprocess" in complaint


@pytest.mark.unbudgeted("fixed bug")
def test_the_gap_of_a_later_seed_does_not_hide_a_bug(tmp_path):
    source = REGISTER.format(kept="state")
    source += "        assert request.number or self.random.random() < 0.2\n"
    (tmp_path / "register.py").write_text(source)

    for _ in ("anew", "from the journal"):
        code, printed, _ = in_process(*SEARCH, "0:100")
        report = json.loads(printed)
        assert (code, len(report["failures"]), report["unknown"]) == (1, 1, 1)
        assert report["schedules"] == report["violated"] + 1 < 100
        assert "uses a subprocess" in report["gap"]
    text = in_process(*(one for one in SEARCH if one != "--json"), "0:100")[1]
    assert "in the last schedule: node-0 uses a subprocess" in text


def test_a_simulation_within_a_node_is_a_gap():
    class Inner(Node):
        pass

    inner = scenario_of(Inner)

    class Outer(Program):
        packages = ()

        def main(self):
            simulate(inner)

    assert "uses a simulation of its own" in simulate(scenario_of(Outer)).gap
