"""Whether the nodes of a run have reached each other. If not, it has not tested a cluster."""

from itertools import permutations

from paxos_des.cluster.cluster import Cluster
from paxos_des.program_hooks import program_hooks

NO_CONTACT = "no node ever reached another"


def why_no_contact(cluster: Cluster) -> str | None:
    """Return a sentence if the run of a user's protocol has several nodes, and none has reached
    another. A `Program` has to reach a socket; of other nodes, it is enough that they send.
    """
    roster, network, protocol = cluster.roster, cluster.network, cluster.protocol
    if len(roster.names) <= 1 or not protocol.kinds:
        return None
    has_sent = any(
        target in network.plan.links[source] and network.link(source, target).has_carried
        for source, target in permutations(roster.names, 2)
    )
    if (cause := program_hooks().why_unreached(cluster, has_sent=has_sent)) is not None:
        return f"{NO_CONTACT}: {cause}"
    if has_sent:
        return None
    return f"{NO_CONTACT}: none has sent anything to another. If one node is enough, set nodes=1"
