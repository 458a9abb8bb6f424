"""The end of a fault does not heal a node that had failed before it."""

import pytest

from paxos_des import Scenario, simulate

DOWN = Scenario(failed_acceptors=3, requests=1, horizon="2s")
BRIEFLY = {"at": "1ms", "fail": "acceptor-*", "duration": "5ms"}
OFTEN = {"node": "acceptor-*", "time_to_failure": "300ms", "time_to_repair": "1ms", "fault": "fail"}


@pytest.mark.parametrize(
    ("keys", "answered"),
    [
        ({"faults": [BRIEFLY]}, 0),
        ({"faults": [BRIEFLY, BRIEFLY | {"at": "2ms"}]}, 0),
        ({"random_failures": [OFTEN]}, 0),
        ({"faults": [BRIEFLY, {"at": "2ms", "heal": "all"}]}, 1),
        ({"faults": [BRIEFLY, {"at": "2ms", "heal": "acceptor-0"}, BRIEFLY | {"at": "3ms"}]}, 1),
    ],
)
def test_only_healing_brings_the_quorum_back(keys, answered):
    assert simulate(DOWN.replace(**keys), seed=1).stats.answered == answered
