"""Calls the model of a user, which may change the state that it is given, and may be wrong.

A model has one of two forms. `model(state, operation)` returns the next state and the only right
result. `model(state, operation, result)` yields each state that may follow if the operation had
this result, and so nothing if the result is wrong. It has to yield: a list of states could not be
told from a state that is a list.

For an `UNKNOWN` result, you can omit a state if another that you yield is at least as permissive.
For example, a unique-ID model can just `yield state`: not recording the unseen ID rules out no
later result.

If a model forgets to test for `UNKNOWN`, most uses of that value raise an error. But `result is
None` is silently false, which could reject a valid history, so the checker also tries `None`,
`True`, `False` and the model's enum members as the result.

If the third parameter has a default and the function does not yield, it is called as an ordinary
two-parameter model.
"""

# ruff: noqa: ANN401 - states and results of any model

from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar
from enum import Enum
from inspect import isgeneratorfunction, unwrap
from types import FunctionType
from typing import Any

from paxos_des.errors import ScenarioError, describe_exception, refuse, refuse_failed, short_repr
from paxos_des.node.values import copy_of, recorded, value_key
from paxos_des.node.values.restoring import restored
from paxos_des.support.code_caches import code_cache
from paxos_des.support.deferred_code import signature_of
from paxos_des.support.own_errors import raise_unless_users
from paxos_des.support.reachable_code import code_of
from paxos_des.support.time_limit import raise_if_time_is_up

NEXT_STATES_MAX = 100_000

_IS_ASKED = ContextVar("is_asked", default=False)
"""Whether a model is running. Other code, such as pytest, may examine `UNKNOWN` as it likes."""


class ModelError(ScenarioError):
    """A model has raised an exception, or has returned something else than it should."""

    asked: Any = None  # the `ClientOperation` that it was given


class _Unknown:
    """A model that took this for an ordinary result would miss effects, and blame a correct
    protocol. So each use but `is` raises an error there.
    """

    def _refuse(self) -> None:
        if _IS_ASKED.get():
            message = "the result is not known: test `result is paxos_des.UNKNOWN` first"
            refuse(TypeError(message))

    def __eq__(self, other: object) -> bool:
        if other is not self:
            self._refuse()
        return other is self

    def __hash__(self) -> int:
        self._refuse()
        return 0

    def __len__(self) -> int:  # for `if result`, and for patterns
        self._refuse()
        return 0

    @property  # type: ignore[misc] # for `isinstance`, and for patterns
    def __class__(self) -> type:
        self._refuse()
        return _Unknown

    def __repr__(self) -> str:
        return "UNKNOWN"

    __reduce__ = __repr__


Sequence.register(_Unknown)  # else a pattern would not ask its length

UNKNOWN: Any = _Unknown()
"""The `result` passed to a model when the client received none, as after a timeout. Test
`result is UNKNOWN` before using the result.
"""
_STRANGER = _Unknown()
"""A model treats it like `UNKNOWN`, unless it has that test."""
_OF_EACH_TYPE: tuple[object, ...] = (0, 0.0, "", b"", {})
"""Results that pass a test such as `type(result) is int`."""


def sees_result(model: Callable[..., Any]) -> bool:
    """Whether a model has the second form. If the third argument is optional, it has to yield."""
    if isinstance(model, FunctionType):  # another callable may be unhashable
        return _function_sees_result(model)
    return _sees_result(model)


@code_cache(maxsize=16)  # each run asks, and reading a signature is slow
def _function_sees_result(model: FunctionType) -> bool:
    return _sees_result(model)


def _sees_result(model: Callable[..., Any]) -> bool:
    try:
        # A decorator may add an argument, so the outer function counts.
        found = signature_of(model, follow_wrapped=False)
        found.bind("state", "operation", "result")
    except TypeError, ValueError:
        return False
    try:
        found.bind("state", "operation")
    except TypeError:
        return "self" not in found.parameters
    return isgeneratorfunction(unwrap(model))


def state_and_result(model: Callable[..., Any], state: Any, operation: Any) -> tuple[Any, Any]:
    """Call a model of the first form."""
    raise_if_time_is_up()
    try:
        found = model(copy_of(state), operation)
        try:
            after, result = found
        except (TypeError, ValueError) as error:
            refuse_failed(error, "", "a pair", found)
        after = copy_of(after)
        value_key(result)
    except Exception as error:
        raise_unless_users(error)
        expected = "returns, for a state and an operation, the next state and the result"
        raise _wrong(model, expected, _describe(error)) from error
    return after, result


def next_states(model: Callable[..., Any], state: Any, operation: Any, result: Any) -> list[Any]:
    """Call a model of the second form. The order of the states is the same in every process."""
    states = _yielded(model, state, operation, result)
    if result is UNKNOWN:
        states = _with_missed_states(model, state, operation, states)
    return sorted(states, key=value_key) if states[1:] else states


def _with_missed_states(
    model: Callable[..., Any], state: Any, operation: Any, states: list[Any]
) -> list[Any]:
    """Add to the states after `UNKNOWN` those that a model has missed, as it did not test for that.

    `UNKNOWN` cannot notice a test such as `result is None`, or `result is Status.OK`. A model has
    tested for it if another unknown result has other consequences.
    """
    found = {value_key(one): one for one in states}
    try:
        others = _yielded(model, state, operation, _STRANGER, is_guess=True)
        has_tested = set(map(value_key, others)) != found.keys()
    except ScenarioError:
        has_tested = True
    if has_tested and states:
        return states
    for guess in _singletons(unwrap(model)):
        found |= {value_key(one): one for one in _if_possible(model, state, operation, guess)}
    is_blind = not (found or has_tested)
    if is_blind and any(_if_possible(model, state, operation, one) for one in _OF_EACH_TYPE):
        raise _wrong(model, "tests `result is paxos_des.UNKNOWN`", "no state without a result")
    return list(found.values())


def _singletons(model: Callable[..., Any]) -> list[object]:
    """Return the results for which a model can test with `is`."""
    code = code_of(model)
    enums = (one for one in code.classes if issubclass(one, Enum))
    sentinels = (one for one in code.objects.values() if type(one) is sentinel)
    return [None, True, False, *(member for one in enums for member in one), *sentinels]


def _if_possible(model: Callable[..., Any], state: Any, operation: Any, result: Any) -> list[Any]:
    try:
        return _yielded(model, state, operation, result, is_guess=True)
    except ScenarioError, TypeError:  # the latter if the result is no data
        return []


def _yielded(
    model: Callable[..., Any], state: Any, operation: Any, result: Any, *, is_guess: bool = False
) -> list[Any]:
    """Return the states after a result. The error for a guess is never shown, so it is brief."""
    raise_if_time_is_up()
    shown = result if type(result) is _Unknown else restored(recorded(result), unwrap(model))
    states: list[Any] = []

    def wrong(got: str) -> ScenarioError:
        return _wrong(model, f"yields the states after the result {short_repr(shown)}", got)

    token = _IS_ASKED.set(True)
    try:
        found = model(copy_of(state), operation, shown)
        while isinstance(found, Iterator) and len(states) <= NEXT_STATES_MAX:
            try:
                after = next(found)
            except StopIteration as end:
                if end.value is None:
                    return states
                found = end.value
                break
            states.append(copy_of(after, "state"))
    except Exception as error:
        raise_unless_users(error)
        raise wrong("an error" if is_guess else _describe(error)) from error
    finally:
        _IS_ASKED.reset(token)
    got = f"one that returns {short_repr(found)}: write `yield` before each possible state"
    raise wrong(f"over {NEXT_STATES_MAX:,} states" if states[NEXT_STATES_MAX:] else got)


def _describe(error: Exception) -> str:
    _, text, calls = describe_exception(error)
    theirs = [one for one in calls if not one.startswith("own_model.py,")]
    return f"{text} ({theirs[-1]})" if theirs else text


def _wrong(model: object, expected: str, got: str) -> ScenarioError:
    name = getattr(model, "__name__", "model")
    return ModelError(f"model {name}: expected a function that {expected}, got {got}")
