"""Guesses which operations with unknown outcome took effect: those whose value a later result has.

The exact search may have to try every subset of them, as in a set that is read only at the end. An
order that explains the guessed history also explains the real one. A wrong guess proves nothing.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from paxos_des.checks.linearizability.models import Action, ObjectModel
from paxos_des.checks.linearizability.search import ClientOperation, Search, SearchResult
from paxos_des.errors import ScenarioError
from paxos_des.node.values import recorded

_FEW_UNKNOWN = 8
"""With so few operations of unknown outcome, the exact search is quick."""
_STEPS_PER_OPERATION = 2


def order_of_likely_effects(
    model: ObjectModel, actions: Sequence[Action], operations: Sequence[ClientOperation]
) -> SearchResult | None:
    """Return the result of a short search of the guessed history, if it has found an order."""
    if not callable(model.kind) or sum(it.completed is None for it in operations) <= _FEW_UNKNOWN:
        return None
    guessed = _guessed(operations)
    indices = list(guessed)
    with suppress(ScenarioError):  # the exact search may never ask the model the same
        own_actions = [actions[index] for index in indices]
        search = Search(model, own_actions, list(guessed.values()), finds_reads=False)
        found = search.run(_STEPS_PER_OPERATION * len(operations))
        if found.verdict == "ok":
            return found._replace(order=[indices[place] for place in found.order])
    return None


def _guessed(operations: Sequence[ClientOperation]) -> dict[int, ClientOperation]:
    """Return the operations that seem to have taken effect, by their indices. One with unknown
    outcome completes with the first that returns its last argument.
    """
    guessed = {index: it for index, it in enumerate(operations) if it.completed is not None}
    shown_at: dict[object, list[int]] = {}
    for it in guessed.values():
        for part in _scalars(recorded(it.result)):
            shown_at.setdefault(part, []).append(it.completed or 0)
    for index, it in enumerate(operations):
        if index in guessed:
            continue
        *_, value = None, *_scalars(recorded(it.operation))
        if times := [time for time in shown_at.get(value, ()) if time >= it.invoked]:
            completed = min(times if it.given_up is None else [*times, it.given_up])
            guessed[index] = replace(it, completed=completed, is_result_known=False, given_up=None)
    return dict(sorted(guessed.items()))


def _scalars(value: object) -> Iterator[object]:
    if isinstance(value, dict):
        value = list(value.items())
    if isinstance(value, list | tuple):
        for part in value:
            yield from _scalars(part)
    elif value is not None:
        yield value
