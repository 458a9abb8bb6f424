"""Quorums: every phase-1 quorum meets every phase-2 quorum, shown by enumeration."""

from collections.abc import Callable
from itertools import combinations, product

import pytest

from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.names import NodeId, acceptor_name
from paxos_des.paxos.quorum import Flexible, Grid, Majority, Quorums

pytestmark = pytest.mark.smoke
Subset = frozenset[NodeId]
SIZES = range(1, 7)
SYSTEMS: list[Quorums] = [
    *(Majority(n) for n in SIZES),
    *(
        Flexible(acceptors=n, phase1=phase1, phase2=phase2)
        for n in SIZES
        for phase1, phase2 in product(range(1, n + 1), repeat=2)
        if phase1 + phase2 > n
    ),
    *(Grid(acceptors=n, rows=rows, columns=n // rows) for n, rows in product(SIZES, repeat=2)
      if n % rows == 0),
]  # fmt: skip


def acceptors(count: int) -> list[NodeId]:
    return [acceptor_name(index) for index in range(count)]


def accepted(system: Quorums, is_quorum: Callable[[Subset], bool]) -> list[Subset]:
    names = acceptors(system.acceptors)
    subsets = [
        frozenset(one) for size in range(len(names) + 1) for one in combinations(names, size)
    ]
    return [subset for subset in subsets if is_quorum(subset)]


def test_every_phase_1_quorum_meets_every_phase_2_quorum_however_many_more_vote() -> None:
    for system in SYSTEMS:
        first = accepted(system, system.is_phase1)
        second = accepted(system, system.is_phase2)

        assert not [(one, other) for one in first for other in second if one.isdisjoint(other)]
        for quorums in (first, second):
            larger = {quorum | {one} for quorum in quorums for one in acceptors(system.acceptors)}
            assert quorums, system
            assert larger <= set(quorums), system


def test_majorities_and_flexible_quorums_are_of_their_sizes() -> None:
    names = acceptors(6)
    for system, phase1, phase2 in (
        (Majority(6), 4, 4), (Majority(5), 3, 3), (Flexible(acceptors=6, phase1=5, phase2=2), 5, 2),
    ):  # fmt: skip
        for size in range(system.acceptors + 1):
            assert system.is_phase1(names[:size]) == (size >= phase1), (system, size)
            assert system.is_phase2(names[:size]) == (size >= phase2), (system, size)


def test_a_grid_prepares_by_rows_and_chooses_by_columns() -> None:
    """Rows are 0 1 2 and 3 4 5; columns are 0 3, 1 4 and 2 5."""
    grid = Grid(acceptors=6, rows=2, columns=3)

    def smallest(is_quorum: Callable[[Subset], bool]) -> list[list[int]]:
        found = accepted(grid, is_quorum)
        return [
            sorted(int(name[-1]) for name in one)
            for one in found
            if not any(other < one for other in found)
        ]

    assert smallest(grid.is_phase1) == [[0, 1, 2], [3, 4, 5]]
    assert smallest(grid.is_phase2) == [[0, 3], [1, 4], [2, 5]]


def test_refuses_what_does_not_fit_the_acceptors_or_need_not_meet() -> None:
    cases: list[tuple[Callable[[], Quorums], str]] = [
        (lambda: Majority(0), "expected 1 or more, got a majority of 0 acceptors"),
        (lambda: Flexible(acceptors=3, phase1=4, phase2=2), "expected 1 to 3, .*, got phase1 = 4"),
        (lambda: Flexible(acceptors=3, phase1=3, phase2=0), "expected 1 to 3, .*, got phase2 = 0"),
        (
            lambda: Flexible(acceptors=6, phase1=4, phase2=2),
            "more than 6, .* need not intersect .*unsafe 4 2",
        ),
        (lambda: Grid(acceptors=6, rows=2, columns=2), "expected 6, .* = 4 places"),
        (lambda: Grid(acceptors=6, rows=-2, columns=-3), "1 or more rows and columns"),
    ]
    for make, says in cases:
        with pytest.raises(ScenarioError, match=says):
            make()


@pytest.mark.parametrize("sizes", ["3 3", "4 2", "1 5"])
def test_unsafe_quorums_that_intersect_are_flexible_ones(sizes: str) -> None:
    unsafe, flexible = (
        simulate("duel", seed=1, acceptors=5, quorums=f"{kind} {sizes}")
        for kind in ("unsafe", "flexible")
    )

    assert (unsafe.digest, unsafe.verdicts) == (flexible.digest, flexible.verdicts)


@pytest.mark.parametrize("sizes", ["1 1", "2 2", "3 1", "1 3"])
def test_with_quorums_that_do_not_intersect_two_values_are_chosen(sizes: str) -> None:
    scenario = Scenario.named("duel").replace(acceptors=5, quorums=f"unsafe {sizes}", drop=0.3)
    violations = (simulate(scenario, seed=seed).first_violation for seed in range(100))

    assert next(filter(None, violations)).check == "chosen-once"


@pytest.mark.parametrize("sizes", ["0 2", "2 6"])
def test_an_unsafe_quorum_has_from_one_to_all_acceptors(sizes: str) -> None:
    with pytest.raises(ScenarioError, match=r"expected .*1 to"):
        Scenario(quorums=f"unsafe {sizes}")
