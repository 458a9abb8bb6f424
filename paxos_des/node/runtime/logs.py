"""Several logs. The slot of a learned value is an integer, a text, or a tuple of these, and a pair
is the name of a log and an index in it. So whatever is kept by slot keeps the logs apart.
"""

from collections.abc import Mapping
from typing import Any

from paxos_des.errors import short_repr
from paxos_des.names import NodeId
from paxos_des.node.values import recorded

AnySlot = int | str | tuple["AnySlot", ...]
Logs = dict[AnySlot | None, dict[NodeId, dict[AnySlot, Any]]]
"""By log, node and index: the value. The log None has the indexes that name no log."""


def as_slot(value: object) -> AnySlot | None:
    """Return a slot without the classes of its parts, as a trace has it; None if it is no slot."""
    if isinstance(value, tuple):
        parts = tuple([part for one in value if (part := as_slot(one)) is not None])
        return parts if len(parts) == len(value) else None
    plain = recorded(value) if isinstance(value, (int, str)) else None  # of an enum, its value
    return plain if type(plain) in (int, str) else None


def slot_from_json(value: object) -> object:
    return tuple(map(slot_from_json, value)) if isinstance(value, list) else value


def log_and_index(slot: Any) -> tuple[Any, Any]:  # noqa: ANN401 - of any trace
    match slot:
        case (log, index):
            return log, index
    return None, slot


def describe_slot(slot: object, noun: str = "slot") -> str:
    """Return `slot 3`, or `slot 3 of log 'x'`."""
    log, index = log_and_index(slot_from_json(slot))
    return f"{noun} {short_repr(index)}" + ("" if log is None else f" of log {short_repr(log)}")


def logs_of(learned: Mapping[NodeId, Mapping[Any, Any]], names: tuple[NodeId, ...]) -> Logs:
    """Return what nodes have learned in slots that are no integers. Each log has all nodes."""
    logs: Logs = {}
    for name in names:
        for slot, value in learned.get(name, {}).items():
            if type(slot) is not int:
                log, index = log_and_index(slot)
                if log not in logs:
                    logs[log] = {one: {} for one in names}
                logs[log][name][index] = value
    return logs
