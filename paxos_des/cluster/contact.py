"""Whether the nodes of a run have reached each other. If not, it has not tested a cluster."""

from itertools import permutations

from paxos_des.cluster.cluster import Cluster

NO_CONTACT = "no node ever reached another"
_CAUSES = {
    "hidden": "{node} listens on port {port} only as localhost, which is the node itself. Bind "
    "to 0.0.0.0 or to the node's name, or set shares_localhost = True",
    "refused": "they send to ports on which nothing listens, such as port {port} of {node}",
    "local": "they send only to themselves, such as {node} to its own port {port}. localhost and "
    "127.0.0.1 are the node itself: use node names as hosts, or set shares_localhost = True",
    "unbound": "they send to ports of localhost that no other node has bound, such as {node} to "
    "port {port}",
}
"""By what became of a packet, the most telling first: see `HostedState.contacts`."""


def why_no_contact(cluster: Cluster) -> str | None:
    """Return a sentence if the run of a user's protocol has several nodes, and none has reached
    another. A `Program` has to reach a socket; of other nodes, it is enough that they send.
    """
    roster, network, protocol = cluster.roster, cluster.network, cluster.protocol
    if len(roster.names) <= 1 or not protocol.kinds or "reached" in roster.hosted.contacts:
        return None
    has_sent = any(
        target in network.plan.links[source] and network.link(source, target).has_carried
        for source, target in permutations(roster.names, 2)
    )
    if has_sent and not protocol.declared.has_programs:
        return None
    for outcome, cause in _CAUSES.items():
        if outcome in roster.hosted.contacts and not (has_sent and outcome in ("local", "unbound")):
            node, port = roster.hosted.contacts[outcome]
            return f"{NO_CONTACT}: {cause.format(node=node, port=port)}"
    if has_sent:
        return f"{NO_CONTACT}: nothing that they sent has arrived"
    return f"{NO_CONTACT}: none has sent anything to another. If one node is enough, set nodes=1"
