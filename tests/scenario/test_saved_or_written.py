"""Only a reader of stored data makes a scenario a saved one, and presets cause no warnings."""

import json
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
from projects import project  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.search import Failure, fuzz

SLOW = """
from paxos_des import Node

class Member(Node):
    operations = ("add", "read")

    def on_start(self):
        self.learned(0, "first")
        self.set_timer("tick", 30)

    def on_timer(self, timer):
        self.send(self.peers, "tick")
        self.set_timer("tick", 30)

    def on_message(self, sender, message):
        pass

    def on_request(self, request):
        self.reply(request)
"""
FIVE_KEYS = 'from = "own"\nprotocol = "slow.py"\nhorizon = "600s"\ndrop = 0.01\npump = "plain"\n'
WITHOUT_YIELD = """
from paxos_des import Node, Scenario, simulate

class Sleeper(Node):
    def run(self):
        self.learned(0, "started")
        self.sleep(1)
        yield self.sleep(0.1)

run = simulate(Scenario(protocol=Sleeper, nodes=1, horizon="1s"))
print(*(one.kind for one in run.diagnostics))
"""
WITH_PROGRAM = """
from paxos_des import Program

class Hosted(Program):
    packages = ["slow"]

    def main(self):
        pass
"""


@pytest.fixture(autouse=True)
def _protocol(project):  # noqa: ARG001, F811 - it comes first
    Path("slow.py").write_text(SLOW)


def searched(scenario):
    return fuzz(scenario, seeds=1, ignore="all").scenario


def test_a_key_that_repeats_its_preset_does_not_stop_the_scaling():
    Path("five.toml").write_text(FIVE_KEYS)
    Path("six.toml").write_text(f"{FIVE_KEYS}duplicate = 0.01")

    assert searched("six.toml").nemesis == searched("five.toml").nemesis
    assert searched("six.toml").nemesis.until_us > Scenario.named("own").nemesis.until_us


def test_the_scenario_of_a_failure_is_not_scaled_again():
    Path("slow.py").write_text(SLOW.replace('"first"', "self.name"))
    report = fuzz(protocol="slow.py", max_failures=1, shrink=False, ignore="all")
    report.bugs[0].failure.save("bug.json")
    saved = Failure.load("bug.json").scenario

    assert searched(saved).nemesis == saved.nemesis


@pytest.mark.parametrize("keys", [{"protocol": "slow.py"}, {}])
def test_the_keys_of_a_scenario_make_it_again(keys):
    scenario = Scenario(**keys) if keys else Scenario.named("wan")

    assert Scenario(**scenario.to_dict()) == scenario
    assert Scenario.from_dict(scenario.to_dict(), where="keys") == scenario


@pytest.mark.parametrize(("line", "count"), [("", 0), ("heartbeats = 'off'", 1)])
@pytest.mark.parametrize("preset", ["steady", "duel"])
def test_only_the_users_own_keys_are_reported_as_dropped(preset, line, count):
    Path("mine.toml").write_text(f'from = "{preset}"\n{line}')

    with warnings.catch_warnings(record=True, action="always") as caught:
        Scenario.load("mine.toml", protocol="slow.py")

    assert len(caught) == count


@pytest.mark.parametrize("words", [["run"], ["run", "--protocol"], ["fuzz", "--seeds", "1"]])
def test_the_directory_of_a_package_with_a_protocol_names_it(words):
    Path("kit").mkdir()
    Path("kit/member.py").write_text(SLOW)
    Path("kit/__init__.py").write_text("from .member import Member\nPROTOCOL = {'node': Member}")

    code, printed, told = in_process(*words, "kit", "--json", "--ignore", "all")

    assert (code, json.loads(printed)["verdict"]) == (0, "ok"), told


def test_the_code_of_a_run_has_no_version():
    assert "rules" not in repr(simulate(Scenario(requests=1)))


def python(*words, code=None):
    command = [sys.executable, *words]
    return subprocess.run(command, input=code, capture_output=True, text=True, check=False)


def test_code_without_a_source_is_reported_as_not_watched():
    assert "usage" in python("-", code=WITHOUT_YIELD).stdout.split()


def test_a_program_is_refused_if_all_imports_are_lazy():
    Path("hosted.py").write_text(WITH_PROGRAM)

    done = python("-X", "lazy_imports=all", "-m", "paxos_des", "run", "hosted.py")

    assert (done.returncode, len(done.stderr.splitlines())) == (2, 1), done.stderr


def test_a_package_with_scenarios_still_runs_them():
    Path("kit").mkdir()
    Path("kit/__init__.py").write_text(f"{SLOW}\nPROTOCOL = Member")
    for name in ("one", "two"):
        Path(f"kit/{name}.toml").write_text("requests = 1")

    assert len(json.loads(in_process("run", "kit", "--json")[1])["results"]) == 2


def test_the_generated_methods_of_a_node_need_no_source():
    code = WITHOUT_YIELD.replace("class ", "@dataclass\nclass ")
    Path("sleeper.py").write_text(f"from dataclasses import dataclass\n{code}")

    assert python("sleeper.py").stdout.split() == ["dropped-call"]
