"""The named partitions among leaders and acceptors: which nodes cannot exchange messages.

The arguments are the leaders, the acceptors, the leader that considers itself the primary, and a
number that selects a variant. Clients always reach all leaders, but a leader that is cut off from
the acceptors has no new answers for them.

Quorum loss, constrained election and chained are from *Omni-Paxos: Breaking the Barriers of Partial
Connectivity* (Ng, Haridi, Carbone, EuroSys 2023, section 2). They stop other protocols for as long
as they last. In the paper, every server is both leader and acceptor.

In the pictures, P is the primary, L another leader, and `a` an acceptor. Lines are links that work,
both ways.
"""

from collections.abc import Callable

from paxos_des.names import NodeId
from paxos_des.scenario.protocol.partitions import Link, Links, Names, all_but, apart, some_of

Shape = Callable[[Names, Names, NodeId, int], set[Link]]


def halves(leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> set[Link]:
    """Divide the nodes into two groups that cannot exchange messages.

    P  a  a   |   L  a  a  a
    """
    first, second = _sides(leaders, acceptors, primary, draw)
    return apart(first, second)


def isolate(leaders: Names, acceptors: Names, _: NodeId, draw: int) -> set[Link]:
    """Cut one node off from all others. The draw selects it."""
    nodes = (*acceptors, *leaders)
    alone = nodes[draw % len(nodes)]
    return apart((alone,), nodes)


def bridge(leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> set[Link]:
    """Join the two groups through one acceptor.

        P  a  a --- a --- L  a  a

    With five acceptors, both sides have a majority with the one between them: two leaders
    at work that do not hear of each other but by its refusals.
    """
    between = acceptors[draw % len(acceptors)]
    others = all_but(acceptors, (between,))
    first, second = _sides(leaders, others, primary, draw // len(acceptors))
    return apart(first, second)


def ring(leaders: Names, acceptors: Names, _: NodeId, draw: int) -> set[Link]:
    """Connect each leader with a different majority of the acceptors and with its two neighbours.

    Every two majorities overlap, and no leader reaches all acceptors.

             a   a   a   a   a
         P   *   *   *
         L           *   *   *
    """
    size = len(acceptors) // 2 + 1
    step = max(1, len(acceptors) // max(1, len(leaders)))
    cut = set()
    for place, leader in enumerate(leaders):
        heard = some_of(acceptors, size, draw + place * step)
        near = (leaders[place - 1], leaders[(place + 1) % len(leaders)])
        cut |= apart((leader,), all_but((*acceptors, *leaders), (*heard, *near)))
    return cut


def primary_alone(leaders: Names, acceptors: Names, primary: NodeId, _: int) -> set[Link]:
    """Cut the primary off from all other nodes. It still believes that it is primary."""
    return apart((primary,), (*leaders, *acceptors))


def quorum_loss(leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> set[Link]:
    """Cut the primary off from most acceptors, but not from a standby that reaches them all.

        P --- L --- a a a a a         a few of them hear P too

    The primary's heartbeats keep this leader, the hub, from taking over. (In the paper, servers
    hear nobody but the hub, which hears the leader and so does not start an election.) With one
    leader, it has just lost its majority.
    """
    others = all_but(leaders, (primary,))
    few = some_of(acceptors, (len(acceptors) - 1) // 2, draw)
    cut = apart((primary,), all_but(acceptors, few))
    if others:
        hub = others[draw % len(others)]
        rest = all_but(others, (hub,))
        cut |= apart(rest, (primary, *rest, *acceptors))
    return cut


def constrained_election(leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> set[Link]:
    """Cut the primary off, and leave only one other leader with a majority of the acceptors.

        P   |   L --- a a a   a a      other leaders hear the hub, and fewer acceptors

    So only this leader, the hub, can be elected, and no further acceptor may be lost. (In
    the paper, the hub has the shorter log, and protocols that want the longest elect nobody.)
    """
    size = len(acceptors) // 2 + 1
    others = all_but(leaders, (primary,))
    cut = primary_alone(leaders, acceptors, primary, draw)
    if others:
        hub = others[draw % len(others)]
        near = some_of(acceptors, size, draw // len(others))
        rest = all_but(others, (hub,))
        cut |= apart((hub,), all_but(acceptors, near))
        cut |= apart(rest, (*rest, *all_but(acceptors, near[: (len(acceptors) - 1) // 2])))
    return cut


def chained(leaders: Names, _: Names, primary: NodeId, draw: int) -> set[Link]:
    """Connect the leaders in a chain, with the primary at one end. Acceptors reach all leaders.

        P --- L --- L            two leaders:  P --- a a a a a --- L

    Who does not hear the primary takes over, is overtaken by a leader that it does not hear, and
    so on, as long as all reach the acceptors. Of two leaders, the acceptors are what is between.
    """
    others = all_but(leaders, (primary,))
    start = draw % len(others) if others else 0
    chain = (primary, *others[start:], *others[:start])
    if len(chain) == len(("primary", "other")):
        return apart(chain[:1], chain[1:])
    return {link for place, one in enumerate(chain) for link in apart((one,), chain[place + 2 :])}


ROLE_SHAPES: dict[str, Shape] = {
    "halves": halves,
    "isolate": isolate,
    "bridge": bridge,
    "ring": ring,
    "primary-alone": primary_alone,
    "quorum-loss": quorum_loss,
    "constrained-election": constrained_election,
    "chained": chained,
}


def cut_in_shape(shape: str, leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> Links:
    """Return the links that a shape cuts, of those that there are."""
    cut = ROLE_SHAPES[shape](leaders, acceptors, primary, draw)
    return tuple(sorted(link for link in cut if not set(leaders).isdisjoint(link)))


def _sides(leaders: Names, acceptors: Names, primary: NodeId, draw: int) -> tuple[Names, Names]:
    """Return two sides: half of the leaders and of the acceptors each, the primary first.

    An even draw gives the primary the smaller half of the acceptors, an odd one the larger.
    """
    others = all_but(leaders, (primary,))
    few = len(acceptors) // 2
    near = some_of(acceptors, few if draw % 2 == 0 else len(acceptors) - few, draw // 2)
    with_primary = (primary, *others[: (len(leaders) - 1) // 2])
    others = (*all_but(leaders, with_primary), *all_but(acceptors, near))
    return (*with_primary, *near), others
