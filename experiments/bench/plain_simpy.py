"""What SimPy does by itself: the unit of all figures."""

from collections.abc import Generator
from typing import Any

import simpy

Process = Generator[Any, Any]


def bare(timeouts: int) -> int:
    """Wait so many times in one process: the least that an event can cost."""
    env = simpy.Environment()

    def process() -> Process:
        for _ in range(timeouts):
            yield env.timeout(1)

    env.process(process())
    env.run()
    assert env.now == timeouts, env.now
    return timeouts
