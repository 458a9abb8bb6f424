"""Calls the model of a user, which may change the state that it is given, and may be wrong.

A model has one of two forms. `model(state, operation)` returns the next state and the only right
result. `model(state, operation, result)` yields each state that may follow if the operation had
this result, and so nothing if the result is wrong. It has to yield: a list of states could not be
told from a state that is a list.
"""

# ruff: noqa: ANN401 - states and results of any model

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from contextvars import ContextVar
from inspect import isfunction, isgeneratorfunction, unwrap
from typing import Any

from paxos_des.errors import ScenarioError, describe_exception, refuse, refuse_failed, short_repr
from paxos_des.node.values import copy_of, recorded, value_key
from paxos_des.node.values.restoring import restored
from paxos_des.support.deferred_code import signature_of
from paxos_des.support.own_errors import raise_unless_users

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
"""The `result` that a model gets if the client saw none, as after a timeout. Test it with
`result is UNKNOWN`, before any other use.
"""


def sees_result(model: Callable[..., Any]) -> bool:
    """Whether a model has the second form. If the third argument is optional, it has to yield."""
    try:
        # A decorator may add an argument, so the outer function counts.
        found = signature_of(model, follow_wrapped=False)
        found.bind("state", "operation", "result")
    except (TypeError, ValueError):
        return False
    try:
        found.bind("state", "operation")
    except TypeError:
        return "self" not in found.parameters
    return isgeneratorfunction(unwrap(model))


def state_and_result(model: Callable[..., Any], state: Any, operation: Any) -> tuple[Any, Any]:
    """Call a model of the first form."""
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
    if result is UNKNOWN and not (states and _names_unknown(model)):
        # `UNKNOWN` cannot notice a test such as `result is None`, or `result is Status.OK`.
        for guess in (None, True, False):
            with suppress(ScenarioError):
                states += _yielded(model, state, operation, guess)
        if not states and not _names_unknown(model):
            expected = "tests `result is paxos_des.UNKNOWN`"
            raise _wrong(model, expected, "no state without a result")
    return sorted(states, key=value_key) if states[1:] else states


def _names_unknown(model: Callable[..., Any]) -> bool:
    """Whether the author of a model has thought of `UNKNOWN`, as far as its module shows."""
    function = unwrap(model)
    if not isfunction(function) or "UNKNOWN" in function.__code__.co_names:
        return True
    found = function.__globals__
    return "paxos_des" in found or any(one is UNKNOWN for one in found.values())


def _yielded(model: Callable[..., Any], state: Any, operation: Any, result: Any) -> list[Any]:
    shown = result if result is UNKNOWN else restored(recorded(result), unwrap(model))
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
        raise wrong(_describe(error)) from error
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
