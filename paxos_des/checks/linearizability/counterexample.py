"""Finds a minimal counterexample in a history that is not linearizable.

A *counterexample* is a set of completed operations on one object whose results contradict each
other: no order explains all of them, even if the outcomes of all other operations are taken as
unknown. It is minimal if any one outcome less removes the contradiction. That an operation had no
effect after it was given up counts as an outcome.

Only the outcomes are dropped, not the operations. So an effect that others saw stays explained. And
as an operation with unknown outcome may also never have taken effect, the operations of the
counterexample contradict each other without any others, too.
"""

from bisect import bisect_left
from collections.abc import Collection, Sequence
from typing import NamedTuple

import msgspec

from paxos_des.checks.linearizability.models import Action, ObjectModel
from paxos_des.checks.linearizability.search import ClientOperation, Search, SearchResult
from paxos_des.node.values import value_key

STEPS_MAX, SEARCH_STEPS_MAX = 10_000, 1_000
"""Maximum number of steps to make a counterexample small, and of each search for that: about half a
second. To drop an outcome can make a search much longer."""
_PREPARED_PER_STEP = 8
"""Number of operations that are prepared for a search in the time of one step."""
_LISTED_MAX = 3
_JSON_MAX = 60


class Counterexample(NamedTuple):
    """The indices of operations that contradict each other, ordered by completion; but the last one
    is the first whose result cannot be explained. `is_minimal` is False if a search ran out of
    steps: then some of the others may not matter.
    """

    indices: list[int]
    is_minimal: bool


def find_counterexample(
    model: ObjectModel,
    actions: Sequence[Action],
    operations: Sequence[ClientOperation],
    found: SearchResult,
) -> Counterexample:
    """Return a counterexample that is small, and usually minimal. The arguments are those of the
    search that found no order, and its result.
    """
    left, is_minimal = STEPS_MAX, True
    ends = sorted((it.ended, index) for index, it in enumerate(operations) if it.ended is not None)
    order = [index for _, index in ends]

    def contradicts(known: Collection[int]) -> bool:
        nonlocal left, is_minimal
        end = max(operations[index].completed or 0 for index in known)
        indices = [index for index, it in enumerate(operations) if it.invoked <= end]
        history = [
            operations[index]
            if index in known
            else msgspec.structs.replace(operations[index], completed=None, given_up=None)
            for index in indices
        ]
        hidden = {
            place
            for place, index in enumerate(indices)
            if index not in known and operations[index].has_result
        }
        steps_max = min(max(SEARCH_STEPS_MAX, 2 * found.steps), left)
        again = Search(model, [actions[index] for index in indices], history, hidden).run(steps_max)
        left -= again.steps + len(indices) // _PREPARED_PER_STEP
        is_minimal = is_minimal and again.verdict != "unknown"
        return again.verdict == "violated"

    # The search of a list looks ahead, and may have ended too early.
    size = found.place + 1
    if not contradicts(set(order[:size])):
        if not is_minimal and model.kind != "list":
            return _as_searched(operations, order, found.place)
        size = bisect_left(
            range(len(order)), x=True, lo=size, key=lambda size: contradicts(set(order[:size]))
        )
    *others, last = order[:size]
    while operations[last].completed is None:  # no result depends on it
        last = others.pop()
    needed = [last]
    while others and left > 0 and not contradicts(set(needed)):
        # Without the next one that is needed, the later ones do not contradict each other.
        start = bisect_left(
            range(1, len(others)),
            x=True,
            key=lambda start: not contradicts({*needed, *others[start:]}),
        )
        needed.append(others[start])
        others = others[start + 1 :]
    if left <= 0:
        needed += others
    kept = set(needed)
    return Counterexample([index for index in order if index in kept], is_minimal)


def _as_searched(
    operations: Sequence[ClientOperation], order: Sequence[int], place: int
) -> Counterexample:
    """Return all operations that a search has seen before it failed at a place of `order`."""
    end = operations[order[place]].ended or 0
    last = next(one for one in order[place::-1] if operations[one].completed is not None)
    others = [one for one in order if operations[one].invoked <= end and one != last]
    return Counterexample([*others, last], is_minimal=False)


def describe_counterexample(
    operations: Sequence[ClientOperation], counterexample: Counterexample
) -> str:
    """Return a sentence that says which result is wrong, and which operations contradict it."""
    *others, last = (operations[index] for index in counterexample.indices)
    claim = _with_outcome(last)
    if not others:
        return f"{claim}, which no operation that had been invoked by then explains"
    before = [one for one in others if one.completed is not None and one.completed < last.invoked]
    if before and counterexample.is_minimal and all(one.completed is not None for one in others):
        one = before[-1]
        result = f", which returned {_json(one.result)}," if _is_telling(one) else ""
        rest = [other for other in others if other is not one]
        also = f"; also, {_listed(rest)}" if rest else ""
        return f"{claim}, although {_describe(one)}{result} had completed before it began{also}"
    return (
        f"{claim}, but no order of it and these operations explains all results: {_listed(others)}"
    )


def _listed(operations: Sequence[ClientOperation]) -> str:
    listed = ", ".join(map(_with_outcome, operations[-_LISTED_MAX:]))
    more = len(operations) - _LISTED_MAX
    return f"{listed} and {more} more" if more > 0 else listed


def _with_outcome(operation: ClientOperation) -> str:
    if operation.completed is None:
        return f"{_describe(operation)} timed out and may take no effect after that"
    outcome = f"returned {_json(operation.result)}" if operation.has_result else "completed"
    return f"{_describe(operation)} {outcome}"


def _describe(operation: ClientOperation) -> str:
    return f"{operation.client}'s command {operation.sequence} {_json(operation.operation)}"


def _is_telling(operation: ClientOperation) -> bool:
    """Whether there is a result, and it is not the null that a plain write always returns."""
    match operation.operation, operation.result:
        case ("write" | "put", *_), None:
            return False
    return operation.has_result


def _json(value: object) -> str:
    text = value_key(value).decode()
    return text if len(text) <= _JSON_MAX else f"{text[:40]}…{text[-15:]}"
