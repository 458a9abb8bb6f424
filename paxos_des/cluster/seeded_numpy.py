"""Lends NumPy's global generator to a run whose nodes have seeded it.

Libraries such as SciPy hold that generator directly, so their draws cannot be diverted. Instead, it
gets the run's state while the run executes, and its own state back in between.
"""

import sys
from threading import RLock
from typing import Any

_LOCK = RLock()
_BORROWERS: list["SeededNumpy"] = []
"""The runs that hold the generator, outermost first. All are in the thread that holds the lock."""


class SeededNumpy:
    """The generator that the nodes of one run share after `numpy.random.seed`."""

    def __init__(self) -> None:
        module = sys.modules["numpy.random"]
        self._global = module.mtrand._rand
        self._aside = module.RandomState(0)  # it holds whichever state the global one does not
        self._can_swap = type(self._global._bit_generator) is module.MT19937

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - a method of `RandomState`
        return getattr(self._global if self in _BORROWERS else self._aside, name)

    def borrow(self) -> None:
        """Take the global generator, unless a run in another thread has it. Without it, only the
        functions of `numpy.random` follow the seed.
        """
        if self._can_swap and self not in _BORROWERS and _LOCK.acquire(blocking=False):
            _BORROWERS.append(self)
            self._swap()

    def give_back(self) -> None:
        if self in _BORROWERS:
            self._swap()
            _BORROWERS.remove(self)
            _LOCK.release()

    def _swap(self) -> None:
        state = self._global.get_state()
        self._global.set_state(self._aside.get_state())
        self._aside.set_state(state)


def displaced_generator() -> object | None:
    """Return what stands in for the global generator outside nodes, while a run has borrowed it."""
    return next((borrower._aside for borrower in _BORROWERS), None)
