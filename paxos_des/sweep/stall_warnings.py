"""Joins what the runs of a sweep say about their stalls: see `Summary.watch_stalls`."""

from collections.abc import Iterable, Iterator

from paxos_des.cluster.untested import warning_class
from paxos_des.sweep.advice import likewise, where
from paxos_des.sweep.plan import Point
from paxos_des.sweep.sweep_hooks import Row

STALLS = "_stalls"
"""In the row of a run that has any, until it is stored."""


class StallWarnings:
    """One warning for each key at fault, about the first run that names it."""

    def __init__(self) -> None:
        self._by_key: dict[str, dict[str, str]] = {}  # and then by point

    def take_from(self, rows: Iterable[Row], point: Point) -> None:
        for row in rows:
            for key, reason in row.pop(STALLS, {}).items():
                sentence = f"{where(point)}in seed {row['seed']} for example, {reason}"
                self._by_key.setdefault(key, {}).setdefault(where(point), sentence)

    def warnings(self) -> Iterator[Warning]:
        for key, by_point in self._by_key.items():
            first, *others = by_point.values()
            yield warning_class(key)(first + likewise(len(others)))
