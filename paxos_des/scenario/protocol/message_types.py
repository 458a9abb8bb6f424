"""Finds the types of a protocol's messages before it has sent any."""

import sys
from collections.abc import Iterable
from dataclasses import is_dataclass

import msgspec

from paxos_des.names import is_of_package
from paxos_des.node.values.objects import is_plain_class


def message_types_beside(classes: Iterable[type]) -> tuple[type, ...]:
    """Return the possible types of message that the modules of some classes define or import."""
    names = dict.fromkeys(base.__module__ for kind in classes for base in kind.__mro__)
    users = (name for name in names if name != "builtins" and not is_of_package(name))
    found = (
        one for name in users for one in getattr(sys.modules.get(name), "__dict__", {}).values()
    )
    kinds = (one for one in found if isinstance(one, type) and not is_of_package(one))
    return tuple(filter(_can_be_sent, kinds))


def is_message_type(name: str) -> bool:
    """Whether any module or function has defined a possible type of message with this name."""
    seen: set[int] = set()
    unseen: list[type] = [object]
    while unseen:
        kind = unseen.pop()
        if kind.__name__ == name and (_can_be_sent(kind) or is_plain_class(kind)):
            return True
        if id(kind) not in seen:
            seen.add(id(kind))
            unseen += type.__subclasses__(kind)
    return False


def _can_be_sent(kind: type) -> bool:
    return issubclass(kind, tuple | msgspec.Struct) or is_dataclass(kind)
