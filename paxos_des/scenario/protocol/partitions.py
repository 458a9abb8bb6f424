"""Partitions: which nodes cannot exchange messages. Clients always reach all nodes of a shape.

Quorum loss, constrained election and chained are from *Omni-Paxos: Breaking the Barriers of Partial
Connectivity* (Ng, Haridi, Carbone, EuroSys 2023, section 2).
"""

from collections.abc import Iterable
from functools import lru_cache

from paxos_des.names import NodeId

Link = tuple[NodeId, NodeId]
Links = tuple[Link, ...]
"""Directed links, in order."""
Names = tuple[NodeId, ...]

SHAPES = {
    "halves": "Divide the nodes into two groups.",
    "isolate": "Cut one node off from all others.",
    "bridge": "Divide the nodes into two groups, except for one node that reaches both.",
    "ring": "Let each node reach a different majority: its neighbours on a ring.",
    "primary-alone": "Cut the primary off from all other nodes.",
    "quorum-loss": "Connect the nodes in a star whose centre is not the primary.",
    "constrained-election": "Cut the primary off, and let all others reach only one node.",
    "chained": "Connect the nodes in a chain, with the primary at one end.",
}
"""The partitions with a name, and what each does where all nodes have the same role."""


def cut_among_peers(shape: str, nodes: Names, primary: NodeId, draw: int) -> Links:
    """Return the links that a shape cuts where every node does the same, as in the paper."""
    variants = len(nodes) * max(len(nodes) - 1, 1) * 2  # then all remainders of `draw` repeat
    return _cut_among_peers(shape, nodes, primary, draw % variants)


@lru_cache(maxsize=4096)
def _cut_among_peers(shape: str, nodes: Names, primary: NodeId, draw: int) -> Links:
    others = all_but(nodes, (primary,))
    others = some_of(others, len(others), draw)
    size = len(nodes) // 2 + 1
    match shape:
        case "halves":
            with_primary = len(nodes) // 2 - 1 + draw % 2 * (len(nodes) % 2)
            cut = apart((primary, *others[:with_primary]), others[with_primary:])
        case "isolate" | "primary-alone":
            cut = apart((nodes[draw % len(nodes)] if shape == "isolate" else primary,), nodes)
        case "bridge":  # the first of the others hears all
            half = len(others) // 2
            cut = apart((primary, *others[1:half]), others[half:])
        case "quorum-loss":  # all hear the first of the others, and nobody else
            cut = apart((primary, *others[1:]), (primary, *others[1:]))
        case "constrained-election":  # the same, but the primary hears nobody
            cut = apart((primary,), others) | apart(others[1:], others[1:])
        case "ring" | "chained":
            order = (primary, *others)
            reach = size // 2 if shape == "ring" else 1
            cut = {
                link
                for place, one in enumerate(order)
                for far, other in enumerate(order[place + 1 :], 1)
                if far > reach and (shape == "chained" or len(order) - far > reach)
                for link in ((one, other), (other, one))
            }
        case _:
            raise AssertionError(shape)
    return tuple(sorted(cut))


def between_groups(groups: Iterable[Iterable[NodeId]], nodes: Names) -> Links:
    """Return the pairs of nodes that share no group; who is in none is in all."""
    return _between_groups(tuple(map(frozenset, groups)), nodes)


@lru_cache(maxsize=4096)
def _between_groups(members: tuple[frozenset[NodeId], ...], nodes: Names) -> Links:
    found = {
        name: frozenset(place for place, group in enumerate(members) if name in group)
        for name in nodes
    }
    return tuple(
        (one, other) for one in nodes for other in nodes
        if one != other and found[one] and found[other] and found[one].isdisjoint(found[other])
    )  # fmt: skip


def some_of(names: Names, size: int, start: int) -> Names:
    """Return so many of the names, from one on, as on a ring."""
    return tuple(names[(start + place) % len(names)] for place in range(size))


def all_but(names: Names, left_out: Names) -> Names:
    return tuple(name for name in names if name not in left_out)


def apart(first: Names, second: Names) -> set[Link]:
    """Return the links, both ways, between each node of `first` and each other one of `second`."""
    pairs = [(one, other) for one in first for other in second if one != other]
    return {link for one, other in pairs for link in ((one, other), (other, one))}
