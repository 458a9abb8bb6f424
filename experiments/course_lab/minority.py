"""A peer for runs in which no majority is reachable."""

from peer import Peer


def nobody_decides(nodes):
    assert all(node.decided is None for node in nodes)


class Undecided(Peer):
    invariants = [nobody_decides]
