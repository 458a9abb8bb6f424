"""No assertion passes because its data is missing, and no search is spent on the same runs."""

import json
from pathlib import Path

import pytest
from hypothesis import given, settings, target
from projects import project  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.testing import LiveCluster, runs

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
pytest_plugins = ["pytester"]
ECHO = """
from hypothesis import given, settings
from paxos_des import Node, Scenario
from paxos_des.testing import assert_safe, runs

class Echo(Node):
    def on_request(self, request):
        self.reply(request)

@settings(max_examples=2, database=None)
@given(runs(Scenario(protocol=Echo, nodes=2, requests=2, horizon="1s")))
def test_echo(run):
    assert_safe(run)
"""


class Named(Node):
    def on_start(self):
        self.learned(0, self.name, log="x")


class ByName(Node):
    def on_start(self):
        self.learned("transaction-1", self.name)


class ReportsLeaders(Node):
    def on_start(self):
        self.learned(1, "node-0", log="leaders")
        self.set_timer("decide", 2)

    def on_timer(self, _timer):
        self.learned(0, "first")


@pytest.mark.parametrize("kind", [Named, ByName])
@pytest.mark.parametrize("start", [simulate, LiveCluster])
def test_histories_are_refused_if_all_values_are_in_logs(kind, start):
    cluster = start(Scenario(protocol=kind))

    with pytest.raises(InputError, match=r"run\.logs"):
        _ = cluster.leader_histories


@pytest.mark.parametrize("start", [simulate, LiveCluster])
def test_histories_may_be_empty_if_a_calm_run_fills_a_slot(start):
    cluster = start(Scenario(protocol=ReportsLeaders, horizon="1s"))

    assert (any(cluster.leader_histories.values()), list(cluster.logs)) == (False, ["leaders"])


def test_the_json_of_a_run_with_named_logs_is_complete():
    Path("named.py").write_text(
        "from paxos_des import Node\nclass Named(Node):\n"
        "    def on_start(self): self.learned(0, 1, log='x')"
    )

    code, printed, _ = in_process("run", "named.py", "--json")

    assert (code, json.loads(printed)["logs"][0]["log"]) == (0, "x")


@pytest.mark.unbudgeted("fixed bug")
def test_xdist_prints_the_same_notes(pytester):
    pytester.makepyfile(ECHO)
    notes = []
    for options in ((), ("-n", "1")):
        lines = pytester.runpytest_subprocess("-q", *options).outlines
        notes.append([line for line in lines if line.startswith(("Not checked", "Kinds for"))])

    assert len(notes[0]) == 2
    assert notes[0] == notes[1]


def test_a_target_does_not_halve_the_different_runs():
    seeds = []

    @settings(max_examples=40)
    @given(runs(Scenario(requests=1, liveness_deadline="none")))
    def test(run):
        seeds.append(run.seed)
        target(run.stats.simulated_us)

    test()

    assert len(set(seeds)) >= 0.85 * len(seeds)
