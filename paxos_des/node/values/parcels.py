"""Gives a message type to dicts, tuples, strings and other messages without a class of their own.

Faults, search strategies, counts and diagrams tell messages apart by class. While such a message is
in flight, it is therefore wrapped in a class named after its tag: `{"type": "vote"}`, `("vote", 1)`
and `"vote 1"` all travel as a `vote`. Nodes never see the wrapper.
"""

# ruff: noqa: ANN401 - data of any protocol

import re
from dataclasses import dataclass
from functools import cache
from types import SimpleNamespace
from typing import Any

from paxos_des.node.values.classes import MAPPINGS, SINGLETONS, fields_of, name_of_singleton
from paxos_des.node.values.objects import is_plain_class, traced_attributes

_TAG_KEYS = ("type", "kind", "msg_type", "message_type", "tag")
_TAG = re.compile(r"(?=\w)[A-Za-z_ -]{0,40}((?<![ -])\d[A-Za-z_]{0,20})?")
"""It matches `phase1a`, but not node names or serial numbers, which would be countless types."""
_NUMBERED_TAGS = range(100)
_AFTER_FIRST_WORD = re.compile(r"[^\w-].*", re.DOTALL)


@dataclass(slots=True, repr=False)
class Parcel:
    """A message in flight. Each message type has its own subclass."""

    content: Any

    def __repr__(self) -> str:
        return repr(self.content)

    def __reduce__(self) -> tuple[Any, ...]:
        return as_sent, (self.content,)

    @property
    def has_named_parts(self) -> bool:
        content = self.content
        if isinstance(content, MAPPINGS) and not traced_attributes(content):
            return all(type(key) is str for key in content)
        return type(content) is SimpleNamespace

    def fields(self) -> dict[str, Any]:
        """Return the parts of the message by name, except a tag that only repeats its type."""
        content, name = self.content, type(self).__name__
        if not self.has_named_parts:
            return {} if type(content) is str and content == name else {"value": content}
        if type(content) is SimpleNamespace:
            content = vars(content)
        return {key: part for key, part in content.items() if key != "type" or _tag(part) != name}


def as_sent(message: Any) -> Any:
    """Return a message as it travels."""
    kind: Any = type(message)
    if fields_of(kind)[0] is not None or (is_plain_class(kind) and kind is not SimpleNamespace):
        return message
    return _parcel_class(_tag_of_message(message) or kind.__name__)(message)


@cache
def _parcel_class(name: str) -> type:
    # Outside this package's modules, it counts as one of the user's message types.
    return type(name, (Parcel,), {"__slots__": (), "__module__": "<messages>"})


def _tag_of_message(message: Any) -> str | None:
    if type(message) is SimpleNamespace:
        message = vars(message)
    if isinstance(message, MAPPINGS):
        base: Any = dict if isinstance(message, dict) else frozendict
        for key in _TAG_KEYS:
            part = base.get(message, key)
            if type(part) is int and part in _NUMBERED_TAGS:
                return f"{key}_{part}"
            if tag := _tag(part):
                return tag
    if isinstance(message, (tuple, list)):  # the sender may come first
        return next(filter(None, map(_tag, message[:2])), None)
    return _tag(_AFTER_FIRST_WORD.sub("", message) if type(message) is str else message)


def _tag(part: object) -> str | None:
    if isinstance(part, SINGLETONS):
        return name_of_singleton(part)
    return str(part) if isinstance(part, str) and _TAG.fullmatch(part) else None
