"""starts-afresh: an acceptor that lets go of its votes when it is asked for a promise."""

from paxos_des import museum
from paxos_des.cluster.registry import MULTI_PAXOS
from paxos_des.names import NodeId
from paxos_des.protocol.acceptor import Acceptor
from paxos_des.protocol.effects import Effect
from paxos_des.protocol.messages import Prepare


class StartsAfresh(Acceptor):
    """It takes a new ballot for a new start."""

    def _on_prepare(self, source: NodeId, prepare: Prepare) -> list[Effect]:
        self.votes.clear()
        return super()._on_prepare(source, prepare)


STARTS_AFRESH = museum.Exhibit(
    protocol=MULTI_PAXOS.but("starts-afresh", acceptor=lambda _, its: StartsAfresh(its.leaders)),
    mutation=StartsAfresh,
    check="agreement",
    group="acceptor",
    source="folklore: state that is set up anew for each ballot",
    story="A promise resets what is known. A quorum's votes are then reported to nobody.",
)
museum.add(STARTS_AFRESH)
