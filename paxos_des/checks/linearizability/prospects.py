"""Tells whether operations with unknown outcome will exhaust a search, before they have done so.

Before it can reject a result, a search may have to try every subset of those operations at each
earlier completion, or even every order. A search is stopped only if it has been stuck at one
completion for some time, and that number exceeds its steps.
"""

from collections.abc import Sequence
from math import factorial
from time import process_time
from typing import NamedTuple

_CAUSE_ONE_IN = 4
"""Operations with unknown outcome are the cause if at least one in so many steps chooses one."""
_STATES_PER_SUBSET = 4
"""With more states for each subset, the order of the operations seems to matter."""


class Doubts(NamedTuple):
    """The operations with unknown outcome that were invoked before some completion."""

    operations: int = 0
    kinds: int = 0  # those that do the same count once
    subsets: int = 1

    def with_one_more(self, alike: int) -> Doubts:
        """Add an operation. With it, `alike` operations do the same."""
        subsets = self.subsets // alike * (alike + 1)
        return Doubts(self.operations + 1, self.kinds + (alike == 1), subsets)


class Prospects:
    """What a search has achieved so far. `doubts` has an entry for each completion."""

    def __init__(self, steps_max: int, patience_s: float, doubts: Sequence[Doubts]) -> None:
        self.steps = 0
        self.furthest = 0
        """The last completion that any order has reached."""
        self._steps_max = steps_max
        self._patience_s = patience_s
        self._doubts = doubts
        self._progress_at = process_time()
        self._steps_of_unknown = 0
        self._subsets: set[int] = set()  # that were tried at the furthest completion
        self._states: set[int] = set()  # likewise

    def reach(self, place: int) -> None:
        if place > self.furthest:
            self.furthest, self._progress_at = place, process_time()
            self._subsets.clear()
            self._states.clear()

    def choose_unknown(self, place: int, subset: int, state: int) -> None:
        self._steps_of_unknown += 1
        if place == self.furthest and subset:
            self._subsets.add(subset)
            self._states.add(state)

    def unknown_outcomes(self) -> int:
        """Return the number of operations with unknown outcome, or 0 if they are not the cause."""
        is_cause = self._steps_of_unknown * _CAUSE_ONE_IN >= self.steps
        return self._doubts[self.furthest].operations if is_cause and self._doubts else 0

    def is_hopeless(self) -> bool:
        if process_time() - self._progress_at < self._patience_s or not self.unknown_outcomes():
            return False
        doubts = self._doubts[: self.furthest + 1]
        needed = sum(one.kinds * one.subsets // 2 for one in doubts)
        if len(self._states) > _STATES_PER_SUBSET * len(self._subsets):
            needed = max(needed, factorial(doubts[-1].kinds))
        return needed > self._steps_max
