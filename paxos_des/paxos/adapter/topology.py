"""The links between leaders and acceptors, and the messages on them."""

from dataclasses import dataclass
from itertools import permutations
from typing import Literal

from paxos_des.names import NodeId, group_of
from paxos_des.paxos.adapter.partitions import cut_in_shape
from paxos_des.scenario.protocol.partitions import Links
from paxos_des.scenario.protocol.topology import PRIMARY, Names, Topology

AcceptorsTalk = Literal["to-leaders", "to-each-other"]
_TYPES = {
    ("leader", "acceptor"): ("Prepare", "Accept", "Forget", "Renew"),
    ("acceptor", "leader"): ("Promise", "Accepted", "Nack", "Gone", "Granted"),
    ("leader", "leader"): ("Heartbeat", "CatchUpRequest", "CatchUp", "Standing"),
}


@dataclass(frozen=True)
class RoleTopology(Topology):
    """A cluster whose voters are acceptors."""

    acceptors_talk: AcceptorsTalk = "to-leaders"
    """To whom acceptors have links. Partitions with a name do not cut those between acceptors."""

    @property
    def loops(self) -> Names:
        return ()

    def message_types(self, source: NodeId, target: NodeId) -> tuple[str, ...]:
        one, other = ("leader" if name == PRIMARY else group_of(name) for name in (source, target))
        return _TYPES.get((one, other)) or super().message_types(source, target)

    def pairs(self) -> list[tuple[NodeId, NodeId]]:
        linked = self.voters if self.acceptors_talk == "to-each-other" else ()
        return [*super().pairs(), *permutations(linked, 2)]

    def has_link(self, source: NodeId, target: NodeId) -> bool:
        if source != target and source in self.voters and target in self.voters:
            return self.acceptors_talk == "to-each-other"
        return super().has_link(source, target)

    def cut(self, shape: str, primary: NodeId, draw: int) -> Links:
        return cut_in_shape(shape, self.leaders, self.voters, primary, draw)
