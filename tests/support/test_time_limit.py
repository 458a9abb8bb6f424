"""A time limit abandons any kind of run in its middle, and leaves nothing behind."""

from itertools import count

import pytest

from paxos_des import Scenario, simulate
from paxos_des.support import time_limit as module
from paxos_des.support.time_limit import TimeIsUp, seconds_left, time_limit

pytestmark = pytest.mark.smoke
KEYS = {
    "2009": {"requests": 20},
    "own": {"protocol": "experiments/own_protocols/caspaxos.py:Replica"},
}


@pytest.mark.usefixtures("restored_import_path")
@pytest.mark.parametrize("name", KEYS)
def test_a_run_is_abandoned_at_the_limit_and_the_next_one_is_as_usual(name, monkeypatch):
    scenario = Scenario.named(name).replace(**KEYS[name])
    digest = simulate(scenario).digest
    monkeypatch.setattr(module, "monotonic", count().__next__)  # a second for each look

    with time_limit(10), pytest.raises(TimeIsUp):
        simulate(scenario)
    with time_limit(1e6):
        assert simulate(scenario).digest == digest


def test_an_inner_limit_does_not_prolong_an_outer_one():
    with time_limit(100), time_limit(1e6):
        assert seconds_left() <= 100
    assert seconds_left() > 1e6
