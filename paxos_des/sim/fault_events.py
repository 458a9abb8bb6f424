"""The `nemesis` events of a trace in words.

The event of a fault with an amount has the total of all faults of that kind in its place. So its
sentence gives the new state, which is also true when one of two overlapping faults ends.
"""

from collections.abc import Sequence
from typing import Any

from paxos_des.errors import short_repr
from paxos_des.names import NodeId
from paxos_des.sim.describe import describe_fault, format_duration
from paxos_des.sim.events import NEMESIS_STOPS, OUTSIDE_CORE, STALL, STEP
from paxos_des.sim.link_words import Link, describe_links, join_names

_MILLION = 1_000_000
_SENTENCES = {
    "cut": "cut {place}",
    "heal": "the cut of {place} ends",
    "hold": "hold the messages on {place}",
    "release": "release the messages on {place}",
    "reset": "reset the connection {place}",
    "clock-rate": "{place}'s clock now runs at {amount} of the true speed",
    "healed": "all faults end",
    NEMESIS_STOPS: "the random faults end",
    OUTSIDE_CORE: "{place} is {amount} for good",
    "bounded": "bounded faults: {amount}",
    "unbounded": "unbounded faults: {amount}",
}
_STATES = {
    "latency": ("the extra delay on {place}", "is now {amount}"),
    "lose": ("the extra loss on {place}", "is now {amount}"),
    "filter": ("the filter on {place}", "now drops {amount}"),
    "bandwidth": ("the bandwidth limit on {place}", "is now one message per {amount}"),
    "slow": ("the slowdown of {place}", "is now {amount} per message"),
    "disk-latency": ("the slowdown of {place}'s disk", "is now {amount} per fsync"),
    "hold-timers": ("the hold on {place}'s timers", "now applies to {amount}"),
}
"""The subject, and what is said of it unless it ends."""
_OF_DISKS = ("corrupt", "misdirected-write", "fsync-fails", "wipe", "power-loss")


def describe_fault_event(action: str, detail: object, node: NodeId, links: Sequence[Link]) -> str:
    """Return what an event does to some links or, if there are none, to a node."""
    if action == "reset":  # the trace has one direction of each connection
        links = [*links, *((target, source) for source, target in links)]
    place, amount = describe_links(links) or node, _amount(action, detail)
    if action in _STATES:
        subject, state = _STATES[action]
        return f"{subject} {state if detail else 'ends'}".format(place=place, amount=amount)
    if action in _SENTENCES:
        return _SENTENCES[action].format(place=place, amount=amount)
    if action in (*_OF_DISKS, "clock-jump", "timeout"):
        options = {"records_back": detail, "amount": amount, "timer": detail}
        return describe_fault({action: node, **options})
    table: dict[str, Any] = detail if isinstance(detail, dict) else {}
    if action == STEP:
        return str(table.get("says"))
    if action == STALL:
        thread, time = f"the thread {table.get('thread')}", _amount(action, table.get("for_us"))
        return f"stall {thread} before {table.get('before')} for {time}: {node}"
    return describe_fault(table) if action in table else f"{action} {short_repr(detail)}: {place}"


def _amount(action: str, detail: object) -> str:
    match detail:
        case str() if action == OUTSIDE_CORE:
            return {"crash": "down", "one-link": "cut off from one node"}.get(detail, detail)
        case int() if action in ("lose", "clock-rate"):
            return f"{100 * detail / _MILLION:.10g} %"
        case int():
            return format_duration(detail)
        case [*names]:
            return "all of them" if "*" in names else join_names(map(str, names))
        case {"kinds": [*kinds]}:
            return ", ".join(map(str, kinds)) or "none"
    return str(detail)
