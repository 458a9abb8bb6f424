"""What is measured, and what it should come to."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from importlib.metadata import version
from importlib.util import find_spec
from typing import Literal

from experiments.bench import plain_simpy, work
from experiments.bench.commands import COMMANDS
from experiments.bench.measure import Recording, Sample, Spread, beside_bare
from experiments.bench.ring import ring_on_musil, ring_on_paxos_des

MEMORY_MIB_MAX = 256
"""About a tenth above the peak in docs/performance.md, which varies with Python and NumPy."""

RECORDINGS: dict[Recording, str] = {
    "digest": "checks and digest",
    "nothing": "checks, nothing recorded",
}


@dataclass(frozen=True, kw_only=True)
class Sizes:
    """How much is measured, and how often.

    Attributes
    ----------
    timeouts
        Of bare SimPy, before each measurement, and so many again after it.
    seeds
        Duels in one measurement.
    stable
        Values of the stable-leader run, rising.
    """

    repeats: int
    timeouts: int
    plain_messages: int
    seeds: int
    stable: tuple[int, ...]
    commands: tuple[str, ...]


FULL = Sizes(
    repeats=5,
    timeouts=100_000,
    plain_messages=50_000,
    seeds=300,
    stable=(1_000, 10_000, 100_000),
    commands=tuple(COMMANDS),
)
QUICK = Sizes(
    repeats=1,
    timeouts=5_000,
    plain_messages=5_000,
    seeds=20,
    stable=(100, 400),
    commands=tuple(COMMANDS)[:1],
)


@dataclass(frozen=True, kw_only=True)
class Row:
    """One thing that is measured.

    Attributes
    ----------
    reading
        `speed`: more is better; `cost`: less is better.
    """

    name: str
    unit: str
    reading: Literal["speed", "cost"]
    sample: Callable[[], Sample]

    def spread(self, samples: list[Sample]) -> Spread:
        if self.reading == "speed":
            return Spread.of(sample.speed for sample in samples)
        return Spread.of(sample.cost for sample in samples)


def rows_of(sizes: Sizes) -> tuple[Row, ...]:
    bare = Row(
        name="bare SimPy: one process, one `Timeout` after the other",
        unit="events",
        reading="speed",
        sample=partial(
            beside_bare, partial(plain_simpy.bare, 2 * sizes.timeouts), timeouts=sizes.timeouts
        ),
    )
    return bare, *_own_rows(sizes)


def _own_rows(sizes: Sizes) -> Iterator[Row]:
    works = {
        f"scenario `2009`, on paxos_des: {words}": partial(work.own_2009, record)
        for record, words in RECORDINGS.items()
    }
    works["a ring of five nodes, on paxos_des"] = partial(ring_on_paxos_des, sizes.plain_messages)
    if find_spec("musil"):
        works[f"a ring of five nodes, on musil {version('musil')}"] = partial(
            ring_on_musil, sizes.plain_messages
        )
    for name, measured in works.items():
        sample = partial(beside_bare, measured, timeouts=sizes.timeouts)
        yield Row(name=name, unit="messages", reading="speed", sample=sample)
    yield Row(
        name="a whole run of `duel`, on paxos_des: checks and digest",
        unit="runs",
        reading="cost",
        sample=partial(beside_bare, partial(work.duels, sizes.seeds), timeouts=sizes.timeouts),
    )
