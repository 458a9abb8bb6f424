"""Quorums: which sets of acceptors are enough for phase 1 and for phase 2.

Every phase-1 quorum must intersect every phase-2 quorum. Two quorums of the same phase need not
intersect (*Flexible Paxos*, Howard et al. 2016, section 2). Only `Unsafe` may break that rule.
"""

from collections.abc import Collection
from dataclasses import dataclass

from paxos_des.errors import ScenarioError, mismatch
from paxos_des.names import NodeId, index_of


@dataclass(frozen=True, slots=True)
class Majority:
    """More than half of the acceptors, in both phases (PMS 2.2)."""

    acceptors: int

    def __post_init__(self) -> None:
        _require(self.acceptors >= 1, "1 or more", f"a majority of {self.acceptors} acceptors")

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return 2 * len(voters) > self.acceptors

    is_phase2 = is_phase1


@dataclass(frozen=True, slots=True, kw_only=True)
class Flexible:
    """Any `phase1` acceptors to prepare, any `phase2` to choose (Flexible Paxos 4.1)."""

    acceptors: int
    phase1: int
    phase2: int

    def __post_init__(self) -> None:
        self._check_sizes()
        both = self.phase1 + self.phase2
        expected = (
            f"sizes that add up to more than {self.acceptors}, the number of acceptors: "
            "smaller quorums need not intersect "
            f'(to see what then goes wrong, set quorums = "unsafe {self.phase1} {self.phase2}")'
        )
        _require(both > self.acceptors, expected, f"{self.phase1} + {self.phase2} = {both}")

    def _check_sizes(self) -> None:
        most = f"{self.acceptors}, the number of acceptors"
        for name, size in (("phase1", self.phase1), ("phase2", self.phase2)):
            _require(1 <= size <= self.acceptors, f"1 to {most}", f"{name} = {size}")

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return len(voters) >= self.phase1

    def is_phase2(self, voters: Collection[NodeId]) -> bool:
        return len(voters) >= self.phase2


class Unsafe(Flexible):
    """Quorums of any two sizes. If they do not intersect, Paxos can choose two values."""

    __slots__ = ()

    def __post_init__(self) -> None:
        self._check_sizes()


@dataclass(frozen=True, slots=True, kw_only=True)
class Grid:
    """One whole row to prepare, one whole column to choose (Flexible Paxos 4.3).

    Acceptor i stands in row i // columns and column i % columns.
    """

    acceptors: int
    rows: int
    columns: int

    def __post_init__(self) -> None:
        grid, places = f"a grid of {self.rows} x {self.columns}", self.rows * self.columns
        _require(self.rows >= 1 and self.columns >= 1, "1 or more rows and columns", grid)
        acceptors = f"{self.acceptors}, the number of acceptors"
        _require(places == self.acceptors, acceptors, f"{grid} = {places} places")

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        places = {index_of(voter) for voter in voters}
        starts = range(0, self.acceptors, self.columns)
        return any(places.issuperset(range(one, one + self.columns)) for one in starts)

    def is_phase2(self, voters: Collection[NodeId]) -> bool:
        places = {index_of(voter) for voter in voters}
        starts = range(self.columns)
        return any(places.issuperset(range(one, self.acceptors, self.columns)) for one in starts)


Quorums = Majority | Flexible | Grid


def _require(holds: bool, expected: str, got: str) -> None:  # noqa: FBT001 - a private guard
    if not holds:
        raise ScenarioError(mismatch("quorums", expected, got))
