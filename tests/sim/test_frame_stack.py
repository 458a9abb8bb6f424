"""The speed of a run does not depend on the depth of the caller's stack."""

import pytest

from paxos_des.sim.environment import DeterministicEnvironment

resource = pytest.importorskip("resource")
CALLS = 300


def nested(depth, function):
    return nested(depth - 1, function) if depth else function()


def page_faults_of_a_run():
    env = DeterministicEnvironment()
    for at_us in range(CALLS):
        env.call_at(at_us, lambda _: nested(10, int), None)
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    env.run()
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before


def test_no_depth_of_the_caller_makes_each_event_map_memory():
    assert max(nested(depth, page_faults_of_a_run) for depth in range(0, 250, 5)) < CALLS / 2
