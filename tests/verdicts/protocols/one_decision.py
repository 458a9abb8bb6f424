"""An `eventually` condition that needs a quorum of the voters."""

from paxos_des import Node, VoteCast

VOTERS = ("node-0", "node-1", "node-2")


def has_decided(nodes):
    assert any(node.is_decided for node in nodes)


class Decides(Node):
    """After a second, node-3 asks the voters for one decision. No client is involved."""

    cluster_sizes = (5,)
    nodes_needed = ("node-3", None)
    eventually = (has_decided,)
    votes_needed = 2

    def on_start(self):
        self.is_decided, self.acks = False, set()
        if self.name == "node-3":
            self.set_timer("ask", 1)

    def on_timer(self, _):
        self.send(VOTERS, "accept")
        self.set_timer("ask", 1)

    def on_message(self, sender, message):
        if message == "accept":
            self.emit(VoteCast(0, 1, "x", voters=VOTERS))
            self.send(sender, "accepted")
            return
        self.acks.add(sender)
        if len(self.acks) >= self.votes_needed:
            self.is_decided = True
            self.learned(0, "x")


class DecidesWithAll(Decides):
    votes_needed = 3
