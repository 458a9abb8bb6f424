"""Finds the earlier responses that a step counts towards a quorum."""

from collections import Counter
from collections.abc import Iterator

from paxos_des.report.differences import value_at
from paxos_des.report.explanation.causes import setters_of
from paxos_des.report.snapshots import ValuePath, is_variable, parts_of
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.steps.lookups import StatePlace
from paxos_des.report.steps.origins import Origins

_COLLECTIONS = list, dict, frozenset
_TALLY_DEPTH = 2
"""How deeply a tally of senders may be nested, as in `pending[slot].voters`."""


def counted_steps(call: HandlerCall, origins: Origins) -> dict[HandlerCall, ValuePath]:
    """Return the earlier steps whose messages a step counts, each with the place of the tally.

    Such a message has the same type as the step's own, and it added its sender to a value that the
    step reads and that still has it, or changed a collection or a counter in a local variable.
    """
    counted: dict[HandlerCall, ValuePath] = {}
    for place in (part for read in call.code.places() for part in _parts_in_use(call, read)):
        name, held = place.path[0], Counter(_members(value_at(call.before, place.path)))
        # A new variable has no history, although an earlier process may have had its name.
        for setter in setters_of(place, call.number, origins) if name in call.before else ():
            is_new = name in setter.ended or name not in setter.before
            old, new = (value_at(state, place.path) for state in (setter.before, setter.after))
            added = Counter(_members(new)) - Counter(() if is_new else _members(old))
            grows = is_variable(name) and not is_new and isinstance(new, (*_COLLECTIONS, int))
            for step in (*setter.taken, setter):
                if step.kind == call.kind and (grows or step.sender in added & held):
                    counted.setdefault(step, place.path)
            if is_new:
                break
    return dict(sorted(counted.items(), key=lambda item: item[0].number))


def _parts_in_use(call: HandlerCall, place: StatePlace) -> list[StatePlace]:
    """If a step reads a collection of tallies, return those that it changes."""
    paths = (it.path[:-1] if it.path[-1] == call.sender else it.path for it in call.updates)
    inner = [path for path in paths if path[: len(place.path)] == place.path != path]
    tallies = [path for path in inner if isinstance(value_at(call.before, path), _COLLECTIONS)]
    return [StatePlace(place.node, path) for path in tallies] or [place]


def _members(value: object, depth: int = _TALLY_DEPTH) -> Iterator[object]:
    """Yield the strings that collections contain or have as keys. A name in a ballot is neither."""
    if isinstance(value, _COLLECTIONS):
        yield from (member for member in value if isinstance(member, str))
    for part in parts_of(value) if depth else ():
        yield from _members(part, depth - 1)
