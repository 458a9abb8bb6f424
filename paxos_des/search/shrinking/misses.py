"""Remembers the changes after which a failure was gone, so that they are not tried again.

After each success, a pass offers nearly the same changes as before. Those that missed mostly miss
again. And if a crash of 50 ms is too short, one of 20 ms is likely too short as well.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from typing import Any

from msgspec.structs import asdict

from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.choice_passes import digit_cost
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.reductions import Smaller
from paxos_des.search.shrinking.scenario_passes import MANY_REQUESTS

TINY = 50
"""If a run has fewer events, every candidate is tried."""

_Change = tuple[Hashable, Any, Any]
"""What changes, its old value, and its new one."""


class Misses:
    """Tries only candidates that have a chance."""

    def __init__(self, oracle: Oracle) -> None:
        self.oracle = oracle
        self._missed: defaultdict[Hashable, list[Any]] = defaultdict(list)

    def first_failing(
        self, failing: FailingSchedule, candidates: Iterable[Smaller]
    ) -> FailingSchedule | None:
        """Return the first candidate that violates the check; None if none does."""
        if failing.events < TINY:
            return self.oracle.first_failing(candidates)
        for candidate in candidates:
            what, old, new = _change(failing, candidate)
            if any(_is_on_the_way(old, one, new) for one in self._missed[what]):
                continue
            if found := self.oracle.still_fails(*candidate):
                return found
            self._missed[what].append(new)
        return None

    def roundest(
        self, failing: FailingSchedule, candidates: Iterable[Smaller]
    ) -> FailingSchedule | None:
        """Do the same, but try the nearest of equally round numbers first: a miss tells most."""

        def rank(candidate: Smaller) -> tuple[int, ...]:
            _, old, new = _change(failing, candidate)
            return (digit_cost(new), abs(new - old)) if type(old) is type(new) is int else ()

        return self.first_failing(
            failing, candidates if failing.events < TINY else sorted(candidates, key=rank)
        )

    def forget(self) -> None:
        self._missed.clear()

    def is_new(self, attempt: Hashable) -> bool:
        """Note that something is tried, and return whether that is the first time."""
        self._missed[attempt].append(None)
        return len(self._missed[attempt]) == 1


def _is_on_the_way(old: object, missed: object, new: object) -> bool:
    if type(old) is int and type(missed) is int and type(new) is int:
        return old < missed <= new or new <= missed < old
    return missed == new


def _change(failing: FailingSchedule, candidate: Smaller) -> _Change:
    changes = list(_changes(failing, candidate))
    if len(changes) == 1:
        return changes[0]
    return tuple(what for what, _, _ in changes), None, [new for _, _, new in changes]


def _changes(failing: FailingSchedule, candidate: Smaller) -> Iterator[_Change]:
    """With an override or a fault less, a change of the scenario counts as a new one. A large
    number of requests is also reduced anew once the run has another length.
    """
    scenario, schedule = candidate
    for key in () if scenario is failing.scenario else scenario.fields:
        old, new = getattr(failing.scenario, key), getattr(scenario, key)
        if key == "faults" and len(old) == len(new):
            for place, faults in enumerate(zip(old, new, strict=True)):
                yield from _changed_fields((place, failing.size), *faults)
        elif old != new:
            length = failing.events if key == "requests" and old > MANY_REQUESTS else None
            yield (key, failing.size, length), old, new
    if len(schedule) != len(failing.schedule):
        yield "schedule", None, [one.key for one in schedule]
        return
    for one, other in zip(failing.schedule, schedule, strict=True):
        if one != other and (before := fault_of(one)) and (after := fault_of(other)):
            yield from _changed_fields(other.key, before, after)
        elif one != other:
            yield other.key, one.answer, other.answer


def _changed_fields(name: Hashable, old: Fault, new: Fault) -> Iterator[_Change]:
    for field, value in asdict(new).items():
        if value != getattr(old, field):
            # The moment that a fault needs may also come in an earlier round of the protocol.
            is_own_try = field == "at_us" and digit_cost(value) <= 1
            yield (name, field, value if is_own_try else None), getattr(old, field), value
