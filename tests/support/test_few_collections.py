"""Fewer collections must not let the cyclic data of finished runs pile up."""

import gc
from weakref import WeakSet

from paxos_des.support.garbage import few_collections


class Helper:
    def __init__(self):
        self.handlers = [self.__init__ for _ in range(100)]


def test_cycles_are_still_collected_and_the_threshold_is_restored():
    alive, most = WeakSet(), 0
    before = gc.get_threshold()
    gc.set_threshold(700)
    try:
        with few_collections():
            for _ in range(400):
                alive.add(Helper())
                most = max(most, len(alive))
        assert gc.get_threshold()[0] == 700
    finally:
        gc.set_threshold(*before)

    assert 20 < most < 200
