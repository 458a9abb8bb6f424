"""The nodes and links of a cluster, and which of them a fault affects."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cached_property
from itertools import permutations, product
from typing import TYPE_CHECKING

from paxos_des.names import NodeId, fold_name, group_of
from paxos_des.scenario.protocol.partitions import Links, between_groups, cut_among_peers

if TYPE_CHECKING:
    from paxos_des.scenario.faults import Fault

Names = tuple[NodeId, ...]
PRIMARY = "primary"
"""In place of a node's name: the leader that believes itself primary when the fault happens."""
_TYPES_OF_CLIENTS = {"to": ("Reply", "Redirect"), "from": ("Request",)}


@dataclass(frozen=True)
class Topology:
    """The nodes of a cluster, in order. Each leader has links to and from all other nodes."""

    leaders: Names
    """The nodes that learn values, and that may be the primary."""
    voters: Names
    """The nodes that keep the state of the cluster, as long as enough of them are up. They may be
    the leaders."""
    clients: Names
    regions: tuple[tuple[str, Names], ...] = field(default=(), kw_only=True)
    """The name of each region that has nodes, and these nodes."""

    @cached_property
    def servers(self) -> Names:
        """All nodes but the clients."""
        return tuple(dict.fromkeys((*self.leaders, *self.voters)))

    @cached_property
    def all(self) -> Names:
        return (*self.servers, *self.clients)

    @property
    def loops(self) -> Names:
        """The nodes that can send to themselves. No fault affects such a message."""
        return self.leaders

    def message_types(self, source: NodeId, target: NodeId) -> tuple[str, ...]:
        """Return the types of messages on a link; none if they are not known before a run."""
        if group_of(target) == "client":
            return _TYPES_OF_CLIENTS["to"]
        return _TYPES_OF_CLIENTS["from"] if group_of(source) == "client" else ()

    def pairs(self) -> list[tuple[NodeId, NodeId]]:
        """Return the ends of all links, in a fixed order."""
        found = [*permutations(self.leaders, 2)]
        for pair in product(self.leaders, self.all[len(self.leaders) :]):
            found += (pair, pair[::-1])
        return found

    def has_link(self, source: NodeId, target: NodeId) -> bool:
        return source != target and (source in self.leaders or target in self.leaders)

    def cut(self, shape: str, primary: NodeId, draw: int) -> Links:
        """Return the links that a partition with a name cuts."""
        return cut_among_peers(shape, self.leaders, primary, draw)

    def targets(self, name: str, known: Names, primary: NodeId) -> Names:
        """Return those of the known nodes that a name, a pattern, `primary` or a region means."""
        if name == PRIMARY:
            return (primary,)
        if name in known:
            return (name,)
        found = tuple(node for node in known if fnmatchcase(node, name))
        if found or name in self.all:
            return found
        regions = dict(self.regions)
        alike = (nodes for region, nodes in self.regions if fold_name(region) == fold_name(name))
        return tuple(node for node in regions.get(name) or next(alike, ()) if node in known)

    def places(self, fault: "Fault", primary: NodeId) -> list[Names]:
        """Return the nodes, or the directed links, that a fault affects."""
        aim = fault.rule.aim
        if aim == "node":
            return [(name,) for name in self.nodes(fault, primary)]
        return [] if aim == "all" else list(self.links(fault, primary))

    def nodes(self, fault: "Fault", primary: NodeId) -> tuple[NodeId, ...]:
        return self.targets(fault.nodes[0], self.allowed(fault), primary)

    def links(self, fault: "Fault", primary: NodeId) -> Links:
        """Return the directed links that a fault of links, or a partition, affects."""
        if fault.shape:
            return self.cut(fault.shape, primary, fault.draw)
        if fault.groups:
            groups = [
                [name for one in group for name in self.targets(one, self.all, primary)]
                for group in fault.groups
            ]
            pairs = between_groups(groups, self.all)
        else:
            sources, targets = (self.targets(one, self.all, primary) for one in fault.nodes)
            there = [(source, target) for source in sources for target in targets]
            back = [(target, source) for source, target in there if fault.ways == "both"]
            pairs = tuple(dict.fromkeys((*there, *back)))
        return tuple(pair for pair in pairs if self.has_link(*pair))

    def allowed(self, fault: "Fault") -> tuple[NodeId, ...]:
        """Return the nodes that a fault may name. Some faults cannot affect clients."""
        hits = fault.rule.hits
        return self.all if hits == "all" else self.servers if hits == "servers" else self.clients
