"""The one spelling of a request: `client-1 #3 put x 1`."""

import re
from collections.abc import Callable
from typing import Any

from paxos_des.node.values.classes import MAPPINGS

_CLIENT = re.compile(r"client-\d+")
_WORD = re.compile(r"(?!(None|True|False|-?[\d.]+(e-?\d+)?)$)[\w:./-]+")
"""A text that needs no quotes: it reads like no other value."""
_DEPTH_MAX = 200
"""Deeper lists are elided, because each level takes two of Python's 1,000 stack frames."""


def command_of(value: object) -> tuple[str, int, Any] | None:
    """Return client, number and operation of a recorded `Command` or `Request`."""
    if isinstance(value, MAPPINGS) and value.keys() == {"client", "number", "operation"}:
        value = value["client"], value["number"], value["operation"]
    match value:
        case [str(client), number, operation] if type(number) is int:
            return (client, number, operation) if _CLIENT.fullmatch(client) else None
    return None


def request_in_data(value: object) -> tuple[str, int, Any] | None:
    """Return `command_of` a part of any data. There, a list is a command only if its operation
    begins with a name: nodes also keep rows of a client, a number and a result.
    """
    match value:
        case dict() | frozendict():
            return command_of(value)
        case list([_, _, [str(name), *_]]) if name.isidentifier():
            return command_of(value)
    return None


def describe_request(
    client: str, number: object, operation: object, other: Callable[[object], str] = repr
) -> str:
    """Return `client-1 #3 put x 1`. `other` describes the parts that are no texts or lists."""
    parts = operation if isinstance(operation, (list, tuple)) and operation else [operation]
    return f"{client} #{number} {' '.join([_word(part, other, 0) for part in parts])}"


def _word(part: object, other: Callable[[object], str], depth: int) -> str:
    if isinstance(part, str):
        return part if _WORD.fullmatch(part) else repr(part)
    if isinstance(part, (list, tuple)):
        words = (_word(inner, other, depth + 1) for inner in part) if depth < _DEPTH_MAX else "…"
        return f"[{', '.join(words)}]"
    return other(part)
