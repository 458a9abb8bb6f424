"""A pause of the whole cluster gets one line in a summary."""

import pytest

from paxos_des import Node, Scenario, simulate

PAUSE = {"at": "1s", "pause": "*", "duration": "60s"}
CASES = {
    "all nodes": [PAUSE],
    "one is down": [{"at": "500ms", "crash": "node-0", "duration": "90s"}, PAUSE],
    "one stays paused": [PAUSE, {"at": "2s", "pause": "node-0", "duration": "60s"}],
    "one node": [PAUSE | {"pause": "node-0"}],
}


class Splits(Node):
    def on_start(self):
        self.set_timer("decide", 63)

    def on_timer(self, _):
        self.learned(0, self.name)


@pytest.mark.parametrize("case", CASES)
def test_nodes_that_pause_together_share_a_line(case, snapshot):
    scenario = Scenario(protocol=Splits, nodes=4, faults=CASES[case], stop_when="horizon")
    run = simulate(scenario.replace(horizon="100s"), seed=0)

    assert [line.strip() for line in run.explain().splitlines() if "fault:" in line] == snapshot
