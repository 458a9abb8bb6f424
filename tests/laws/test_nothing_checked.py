"""Runs in which only `no-exceptions` was checked are not `ok`, unless the user selects that."""

import pytest
from hypothesis import given, settings

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.search import fuzz
from paxos_des.support import diagnostics
from paxos_des.sweep import sweep
from paxos_des.testing import assert_safe, runs, scenarios

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


class Waits(Node):
    def on_message(self, sender, message):
        self.send(sender, message)


@pytest.fixture(autouse=True)
def _without_waivers(monkeypatch):
    monkeypatch.setattr(diagnostics, "SESSION_POLICIES", [diagnostics.Policy()])


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_silent_cluster_is_unknown(nodes):
    scenario = Scenario(protocol=Waits, nodes=nodes, horizon="2s")

    table = sweep({"drop": [0]}, scenario, replications=1, jobs=1)

    assert simulate(scenario, seed=1).verdict == "unknown"
    assert fuzz(scenario, seeds=2, jobs=1).verdict == "unknown"
    assert "nothing-learned" in {one["kind"] for one in table.attrs["diagnostics"]}
    assert simulate(scenario, seed=1, checks=["no-exceptions"]).ok


def test_a_silent_cluster_fails_a_test():
    @settings(max_examples=2, database=None)
    @given(runs(scenarios(protocol=Waits)))
    def test(run):
        assert_safe(run)

    with pytest.raises(NotSimulatedError):
        test()
    with pytest.raises(NotSimulatedError):
        assert_safe(simulate("own", protocol=Waits, seed=1))
