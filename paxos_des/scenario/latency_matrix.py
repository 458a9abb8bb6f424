"""Measured round trips between cities, and the city of each node.

The delay of a link is half of the round trip from the sender's city to the receiver's city. The two
directions may differ. Round trips are a shipped matrix, a CSV or JSON file, or a table.
"""

import os
from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from fractions import Fraction
from itertools import permutations, product
from pathlib import Path
from typing import Any

from paxos_des.errors import ScenarioError, describe_input, mismatch
from paxos_des.names import NodeId, did_you_mean, fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.matrix_file import (
    Way,
    describe_way,
    read_round_trips,
    require_city_count,
)
from paxos_des.scenario.parse import Text, located
from paxos_des.support.files import short_path
from paxos_des.support.text import warn_about_input

SHIPPED = Path(__file__).parent / "matrices"
NEAR_US, FAR_US = 5_000, 50_000
"""A round trip within a region is plausible up to the first of these, and not from the second."""


@dataclass(frozen=True, slots=True)
class RoundTrips:
    """Half of each round trip between the cities that a scenario uses, in alphabetical order."""

    cities: tuple[str, ...]
    delays: tuple[tuple[str, str, int], ...]  # from, to, and the time in microseconds
    whole: "RoundTrips | None" = field(default=None, repr=False, compare=False)
    """The matrix with all cities, for other scenarios that are made from this one."""
    conflicts: tuple[tuple[Way, str], ...] = field(default=(), repr=False, compare=False)
    """The ways for which a file has a bad time, or several, each with the error for using it."""

    def between(self, cities: frozenset[str]) -> "RoundTrips":
        """Return the part that these cities use, in their spelling. Unknown ones are omitted."""
        known = {city: name for city in sorted(cities) if (name := self.all.find(city))}
        used = tuple(
            (source, target, delay_us)
            for source, target in product(known, repeat=2)
            if (delay_us := self.all.delay_us(known[source], known[target])) is not None
        )
        return RoundTrips(tuple(known), used, self.all)

    def find(self, city: str) -> str | None:
        """Return the name that a city has here. Its letter case may differ."""
        if city in self.cities:
            return city
        found = [known for known in self.cities if fold_name(known) == fold_name(city)]
        return found[0] if len(found) == 1 else None

    def delay_us(self, source: str, target: str) -> int | None:
        at = bisect_left(self.delays, (source, target, 0))
        return next(
            (row[2] for row in self.delays[at : at + 1] if row[:2] == (source, target)), None
        )

    def without_diagonal(self) -> "RoundTrips":
        delays = tuple(row for row in self.all.delays if row[0] != row[1])
        return RoundTrips(self.all.cities, delays, conflicts=self.all.conflicts)

    @property
    def all(self) -> "RoundTrips":
        return self if self.whole is None else self.whole

    def to_dict(self) -> dict[str, Any]:
        """Return a table of the round trips, which are twice the delays."""
        table: dict[str, Any] = {city: {} for city in self.cities}
        for source, target, delay_us in self.delays:
            table[source][target] = parse.unparse_duration(2 * delay_us)
        return table


def names() -> tuple[str, ...]:
    """Return the names of the shipped matrices."""
    return tuple(sorted(path.stem for path in SHIPPED.glob("*.csv")))


def latency_matrix(found: object, where: str) -> RoundTrips:
    """Return the round trips of a shipped matrix, a file or a table."""
    if isinstance(found, str):
        path = SHIPPED / f"{found}.csv" if found in names() else Path(found)
        file = f"file {short_path(path)}"
        try:
            cities, measured_us, conflicts = read_round_trips(path, file)
            return replace(_matrix(cities, measured_us, file), conflicts=tuple(conflicts.items()))
        except ScenarioError as error:
            is_file = os.path.isfile(path)  # noqa: PTH113 - `Path.is_file` can raise
            hint = "" if is_file else did_you_mean(found, names())
            raise ScenarioError(located(where, f"{error}{hint}")) from None
    if not isinstance(found, Mapping) or not all(
        isinstance(row, Mapping) for row in found.values()
    ):
        allowed = "the name of a shipped matrix, a CSV or JSON file, or a table of tables"
        parse.reject(where, found, allowed)
    times_us: dict[Way, Fraction | int] = {
        (source, target): parse.duration_us(time, located(where, describe_way(source, target)))
        for source, row in found.items()
        for target, time in row.items()
    }
    return _matrix({*found, *(target for _, target in times_us)}, times_us, where)


def _matrix(
    cities: Collection[str], times_us: Mapping[Way, Fraction | int], where: str
) -> RoundTrips:
    """Return a matrix, which may have gaps. A zero on the diagonal is one: nobody measured it."""
    require_city_count(len(cities), where)
    for city in cities:
        parse.text(city, located(where, "the name of a city"))
    delays = []
    for (source, target), time_us in times_us.items():
        if time_us > parse.MEASURED_US_MAX:
            place = located(where, describe_way(source, target))
            parse.reject(place, f"{time_us}us", "half an hour or less")
        delay_us = parse.half_us(time_us)
        if delay_us or source != target:
            delays.append((source, target, delay_us))
    return RoundTrips(tuple(sorted(cities)), tuple(sorted(delays)))


def regions(found: object, where: str) -> tuple[Way, ...]:
    """Return pairs of a pattern and the city of the nodes that match it."""
    pairs = list(found.items()) if isinstance(found, Mapping) else found
    if not isinstance(pairs, list | tuple):
        allowed = 'a table such as { "acceptor-*" = "Rome", client-0 = "Oslo" }'
        parse.reject(where, found, allowed)
    return tuple(parse.convert(pairs, tuple[tuple[Text, Text], ...], where))


AnyMatrix = parse.WrittenAs[RoundTrips, "text or table", latency_matrix]
Regions = parse.WrittenAs[tuple[Way, ...], "table", regions]


def nodes_by_region(
    rules: tuple[Way, ...], nodes: tuple[NodeId, ...]
) -> tuple[tuple[str, tuple[NodeId, ...]], ...]:
    """Return each city that has nodes, with them. `region_of_nodes` validates the rules."""
    cities = {node: city for pattern, city in rules for node in nodes if fnmatchcase(node, pattern)}
    return tuple(
        (city, tuple(node for node in nodes if cities.get(node) == city))
        for city in dict.fromkeys(cities.values())
    )


def region_of_nodes(
    rules: tuple[Way, ...], nodes: tuple[NodeId, ...], matrix: RoundTrips | None, where: str
) -> dict[NodeId, str]:
    """Return the city of each node, where later rules win. Only a matrix needs one for all."""
    found: dict[NodeId, str] = {}
    for pattern, city in rules:
        matching = [node for node in nodes if fnmatchcase(node, pattern)]
        if not matching:
            parse.reject(where, pattern, "a pattern that matches some node")
        if matrix is not None and matrix.all.find(city) is None:
            hint = did_you_mean(city, matrix.all.cities)
            place = f"{where}, {describe_input(pattern)}"
            parse.reject(place, city, "a city of latency_matrix", hint)
        found |= dict.fromkeys(matching, city)
    if matrix is None:
        return found
    for node in nodes:
        if node not in found:
            parse.reject_missing(f"{where}, {node}", "a city for every node, under latency_matrix")
    _require_times(matrix.all, set(found.values()), where)
    return {node: found[node] for node in nodes}


def warn_of_slow_diagonal(matrix: RoundTrips, regions: Mapping[NodeId, str]) -> None:
    """Warn if nodes share a region whose own round trip is more like one between regions."""
    for city, nodes in Counter(regions.values()).items():
        within_us = 2 * (matrix.delay_us(city, city) or 0)
        name = matrix.all.find(city)
        others_us = [2 * us for one, other, us in matrix.all.delays if name == one != other]
        if nodes > 1 and within_us > NEAR_US and within_us >= min([FAR_US, *others_us]):
            warn_about_input(
                f"latency_matrix, {describe_way(city, city)}: a round trip of "
                f"{parse.unparse_duration(within_us)} within a region is implausible; correct the "
                "cell, or set intra_region_delay"
            )


def _require_times(matrix: RoundTrips, cities: set[str], where: str) -> None:
    """Refuse a gap, a bad time or several times between two cities that have nodes."""
    known = {city: matrix.find(city) or city for city in sorted(cities)}
    for way, message in matrix.conflicts:
        if all(city in known.values() for city in way):
            raise ScenarioError(located("latency_matrix", message))
    for source, target in permutations(known, 2):
        if known[source] == known[target]:
            parse.reject(where, [source, target], "one spelling for each city")
        if matrix.delay_us(known[source], known[target]) is None:
            unused = sorted({*matrix.cities} - {*known.values()})
            hint = did_you_mean(source, unused) or did_you_mean(target, unused)
            place = f"{where}, {describe_way(source, target)}"
            raise ScenarioError(mismatch(place, "a time in latency_matrix", "nothing", hint))
