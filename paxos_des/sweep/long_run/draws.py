"""The random numbers that choose a run's outages. They are apart from the run's own choices."""

from bisect import bisect_right
from collections.abc import Mapping
from itertools import accumulate

from paxos_des.sim.choices import Random
from paxos_des.sim.delays import ALL, Delay, Exponential, quantile_function

_GOLDEN_RATIO = 0x9E37_79B9_7F4A_7C15  # its fraction, of 2**64
_UNIT = Exponential(mean_us=1_000_000)


def choice_at[T](point: float, weights: Mapping[T, float]) -> T:
    """Return the key on which a point from 0 to 1 falls, if each is as wide as its weight."""
    ends = list(accumulate(weights.values()))
    return list(weights)[bisect_right(ends, point * ends[-1], hi=len(ends) - 1)]


class OutageDraws:
    """The draws of one seed."""

    def __init__(self, seed: int) -> None:
        self._seed, self._random = seed, Random(seed, "staged outages")

    def fraction(self) -> float:
        return self._random.getrandbits64() / ALL

    def even_fraction(self, name: str) -> float:
        """Return a fraction with which consecutive seeds cover 0 to 1 evenly (a Weyl sequence)."""
        return (Random(0, name).getrandbits64() + self._seed * _GOLDEN_RATIO) % ALL / ALL

    def count(self, most: int) -> int:
        """Return a number from 1 to `most`."""
        return self._random.randrange(most) + 1

    def weighted[T](self, weights: Mapping[T, float]) -> T:
        return choice_at(self.fraction(), weights)

    def time_us(self, delay: Delay) -> int:
        return quantile_function(delay).sample(self._random.getrandbits64())

    def wait_us(self, rate: float) -> float:
        """Return the time until an event that has this rate per µs."""
        return self.time_us(_UNIT) / _UNIT.mean_us / rate
