"""A run is freed when its last user is gone: nothing is left for the garbage collector to find."""

from garbage import garbage_of

from paxos_des import Scenario, simulate


def test_a_run_leaves_no_garbage() -> None:
    for name in Scenario.names():
        scenario = Scenario.named(name)
        scenario = scenario.replace(requests=min(scenario.requests, 20))
        simulate(scenario, seed=1)  # what a first run imports and keeps is no garbage

        assert garbage_of(scenario) == 0, name
    assert garbage_of(scenario, "nothing") == garbage_of(scenario, "trace") == 0
