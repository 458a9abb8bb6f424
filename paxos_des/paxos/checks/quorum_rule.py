"""Which sets of acceptors are quorums, for the checks.

It does not use `paxos/quorum.py`, with which leaders count: a bug there would hide itself.
"""

from collections import Counter
from collections.abc import Collection
from typing import Protocol

from paxos_des.names import NodeId, index_of


class QuorumRule(Protocol):
    """The quorums of so many acceptors."""

    @property
    def acceptors(self) -> int: ...

    def is_phase1(self, voters: Collection[NodeId]) -> bool: ...

    def is_phase2(self, voters: Collection[NodeId]) -> bool: ...


class _BySize:
    def __init__(self, acceptors: int, phase1: int, phase2: int) -> None:
        self.acceptors, self._phase1, self._phase2 = acceptors, phase1, phase2

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return len(voters) >= self._phase1

    def is_phase2(self, voters: Collection[NodeId]) -> bool:
        return len(voters) >= self._phase2


class _RowOrColumn:
    def __init__(self, acceptors: int, rows: int, columns: int) -> None:
        self.acceptors, self._rows, self.columns = acceptors, rows, columns

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return self.columns in Counter(row for row, _ in self._places(voters)).values()

    def is_phase2(self, voters: Collection[NodeId]) -> bool:
        return self._rows in Counter(column for _, column in self._places(voters)).values()

    def _places(self, voters: Collection[NodeId]) -> set[tuple[int, int]]:
        return {divmod(at, self.columns) for at in map(index_of, voters) if at < self.acceptors}


def quorum_rule(acceptors: int, kind: str = "majority", sizes: tuple[int, ...] = ()) -> QuorumRule:
    """Return the rule that the key `quorums` states."""
    if kind == "majority":
        return _BySize(acceptors, acceptors // 2 + 1, acceptors // 2 + 1)
    return _RowOrColumn(acceptors, *sizes) if kind == "grid" else _BySize(acceptors, *sizes)


def has_both_quorums(rule: QuorumRule, voters: Collection[NodeId]) -> bool:
    return rule.is_phase1(voters) and rule.is_phase2(voters)
