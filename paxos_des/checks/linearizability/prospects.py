"""Tells whether operations with unknown outcome will exhaust a search, before they have done so.

Before it can reject a result, a search may have to try every subset of those operations, at each
earlier completion. A search that still gets further in the history, or that may end within its
steps, is never stopped.
"""

from collections.abc import Sequence
from time import process_time

_CAUSE_ONE_IN = 4
"""Operations with unknown outcome are the cause if at least one in so many steps chooses one."""
_COUNTED_MAX = 40


class Prospects:
    """What a search has achieved so far.

    `unknown_before` has, for each completion, the number of operations with unknown outcome that
    were invoked before it.
    """

    def __init__(self, steps_max: int, patience_s: float, unknown_before: Sequence[int]) -> None:
        self.steps = 0
        self.furthest = 0
        """The last completion that any order has reached."""
        self._steps_max = steps_max
        self._patience_s = patience_s
        self._unknown_before = unknown_before
        self._progress_at = process_time()
        self._steps_of_unknown = 0
        self._subsets: set[int] = set()

    def reach(self, place: int) -> None:
        if place > self.furthest:
            self.furthest, self._progress_at = place, process_time()

    def choose_unknown(self, subset: int) -> None:
        """Note that a step has chosen one. The subset has the bits of those that stay open."""
        self._steps_of_unknown += 1
        self._subsets.add(subset)

    def unknown_outcomes(self) -> int:
        """Return the number of operations with unknown outcome, or 0 if they are not the cause."""
        is_cause = self._steps_of_unknown * _CAUSE_ONE_IN >= self.steps
        return self._unknown_before[self.furthest] if is_cause else 0

    def is_hopeless(self) -> bool:
        if process_time() - self._progress_at < self._patience_s or not self.unknown_outcomes():
            return False
        counts = [min(count, _COUNTED_MAX) for count in self._unknown_before[: self.furthest + 1]]
        if_they_commute = sum((count << count) // 2 for count in counts)
        at_this_rate = (self.steps << max(self._subsets).bit_length()) // len(self._subsets)
        return max(if_they_commute, at_this_rate) > self._steps_max
