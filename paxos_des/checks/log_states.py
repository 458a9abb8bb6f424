"""Applies a model to the log, to tell whether a request that is not in it would change anything."""

from bisect import bisect
from collections.abc import Iterable, Sequence
from typing import Any

from paxos_des.checks.linearizability.models import Model, apply, parse_operation
from paxos_des.checks.linearizability.own_model import (
    UNKNOWN,
    ModelError,
    next_states,
    sees_result,
    state_and_result,
)
from paxos_des.checks.writes import Answer
from paxos_des.node.values import same_value

type _States = dict[str, Any]  # by the key of an object
_REJECTED = sentinel("_REJECTED")
"""The result of an operation that the model rules out in some state."""
_PROBES = 10  # logged operations that show whether an earlier one has left a mark


class LogStates:
    """The states after each of the `logged` requests, which come with their trace indexes. The
    result of a request without a response is `UNKNOWN`.
    """

    def __init__(self, model: Model, logged: Sequence[tuple[int, Answer]]) -> None:
        self._model = model
        self._indexes = [index for index, _ in logged]
        self._first = [answer for _, answer in logged[:_PROBES]]
        self._states: list[_States] = [{}]
        for _, answer in logged:
            self._states.append(_step(model, self._states[-1], answer)[0])

    def may_change_nothing(self, answer: Answer, start: int, end: int) -> bool:
        """Return whether a request has no effect in some state between two trace indexes."""
        first, last = bisect(self._indexes, start), bisect(self._indexes, end)
        # Even a read may turn a model's first state, None, into an empty table.
        for states in self._states[first : max(last, 1) + 1]:
            _, before, afters, _ = _outcomes(self._model, states, answer)
            if not afters or any(same_value(after, before) for after in afters):
                return True
        return False

    def only_initialises(self, answer: Answer, start: int) -> bool:
        """Return whether a request began before the first entry, and the first entries cannot tell
        that it has run. A `pop` may turn the first state, None, into an empty queue.
        """
        if not self._first or self._indexes[0] < start:
            return False
        initialised = _step(self._model, {}, answer)[0]
        return all(
            same_value(_step(self._model, initialised, one)[0], _step(self._model, {}, one)[0])
            for one in self._first
        )


def has_read(model: Model, answers: Iterable[Answer]) -> bool:
    """Return whether the result of one of these requests depends on those before it. Otherwise,
    every history is linearizable, even if the protocol loses writes.
    """
    states: _States = {}
    for answer in answers:
        after, result = _step(model, states, answer)
        if not same_value(result, _step(model, {}, answer)[1]):
            return True
        # Without a result, such a model shows a read only by keeping its state.
        is_blind = takes_result(model) and answer.result is UNKNOWN and result is not _REJECTED
        if is_blind and states.get("") is not None and same_value(after, states):
            return True
        states = after
    return False


def takes_result(model: Model | None) -> bool:
    return callable(model) and sees_result(model)


def _step(model: Model, states: _States, answer: Answer) -> tuple[_States, object]:
    """Return the states after a request, and the model's result. If the model allows several
    states, the request takes effect.
    """
    key, before, afters, result = _outcomes(model, states, answer)
    after = next((one for one in afters if not same_value(one, before)), before)
    return states | {key: after}, result


def _outcomes(
    model: Model, states: _States, answer: Answer
) -> tuple[str, object, list[object], object]:
    """Return the key of a request's object, its state, the states that may follow and a result."""
    key, action = parse_operation(model, answer.operation)
    before = states.get(key, () if model == "list" else None)
    try:
        if not callable(model):
            after, result = apply(before, action)
        elif sees_result(model):
            afters = next_states(model, before, answer.operation, answer.result)
            return key, before, afters, None if afters else _REJECTED
        else:
            after, result = state_and_result(model, before, answer.operation)
    except ModelError:  # the log may be in an order that the model rules out
        return key, before, [], _REJECTED
    return key, before, [after], result
