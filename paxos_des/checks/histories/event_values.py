"""Turns the parsed values of a history into data that models can compare.

An operation is a tuple of its name followed by any key and values, such as `("cas", "x", 1, 2)`.
Vectors become tuples, and `:a` becomes `"a"` (or `":a"` if the history contains both). If no
built-in model supports the operation, put its key in the `key` field.
"""

# ruff: noqa: ANN401 - values of any history

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from paxos_des.checks.histories.edn import EdnMap, EdnSet, Keyword
from paxos_des.checks.histories.formats import HistoryEvent
from paxos_des.errors import InputError
from paxos_des.node.values import value_key
from paxos_des.node.values.equality import TYPE
from paxos_des.support.text import NESTING_MAX, TOO_DEEP


def convert_values(events: Sequence[HistoryEvent]) -> set[str]:
    """Replace the values of events by `to_data` of them. Return the texts that they contain."""
    texts: set[str] = set()
    for event in events:
        try:
            for value in (event.key, event.value, event.arguments):
                collect_texts(value, texts)
        except ValueError as error:
            message = f"line {event.line}: invalid value: {error}"
            raise InputError(message) from None
    for event in events:
        event.key = to_data(event.key, texts)
        event.value = to_data(event.value, texts)
        event.arguments = to_data(event.arguments, texts)
    return texts


def collect_texts(value: Any, texts: set[str], levels: int = NESTING_MAX) -> None:
    """Add the texts in a value to a set. A value that cannot be compared is a ValueError."""
    if type(value) is str:
        value.encode()  # fails for half of a surrogate pair
        texts.add(value)
    elif isinstance(value, (list, dict)):
        if levels == 0:
            raise ValueError(TOO_DEEP)
        for part in (*value, *value.values()) if isinstance(value, dict) else value:
            collect_texts(part, texts, levels - 1)


def to_data(value: Any, texts: set[str]) -> Any:
    """Return a value as tuples, dicts and frozen sets. The keyword `:a` becomes the text `a`; it
    keeps its colon if `a` is one of `texts`, from which it must differ.
    """
    if type(value) is Keyword:
        return f":{value}" if value in texts else str(value)
    if type(value) is dict:
        return {key: to_data(part, texts) for key, part in value.items()}
    if not isinstance(value, list):
        return value
    parts = tuple([to_data(part, texts) for part in value])
    if type(value) is EdnMap:
        return _unordered(dict, "dict", tuple(zip(parts[::2], parts[1::2], strict=True)))
    return _unordered(frozenset, "set", parts) if type(value) is EdnSet else parts


def _unordered(kind: Any, name: str, items: tuple[Any, ...]) -> Any:
    """Return a dict or a set; as a trace records it, if Python cannot hold all of its items."""
    with suppress(TypeError):
        if len(value := kind(items)) == len(items):  # for Python, `true` is 1
            return value
    return {TYPE: name, "items": tuple(sorted(items, key=value_key))}
