"""What runs leave for the garbage collector to find."""

import gc
from contextlib import contextmanager

from paxos_des import Scenario, simulate
from paxos_des.sim.trace import Recording


def garbage_of(scenario: Scenario, record: Recording = "digest") -> int:
    """Return how much a run leaves; of a scenario that was run before, for what a first run imports
    and keeps is no garbage.
    """
    with only_new_garbage():
        simulate(scenario, seed=2, record=record)
        return gc.collect()


@contextmanager
def no_collections():
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


@contextmanager
def only_new_garbage():
    """Don't run a `Program` in this block: hosting cannot find frozen objects."""
    with no_collections():
        gc.freeze()  # what was there before is not looked at, which would take most of the time
        try:
            yield
        finally:
            gc.unfreeze()
