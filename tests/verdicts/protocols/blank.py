"""A Paxos whose nodes may lose their disks."""

from paxos_des import Node, PromiseMade, VoteCast


class Blank(Node):
    """Single-decree Paxos. A node that has lost its disk is a new acceptor. It answers `prepare`,
    but no proposer counts it, and it never votes.
    """

    cluster_sizes = (3,)

    def on_start(self):
        self.storage["is_member"] = True
        self.on_restart()

    def on_restart(self):
        self.is_member = self.storage.get("is_member", False)
        self.ballot = None
        if self.is_member:
            self.set_timer("campaign", 0.1, 0.5)

    def on_timer(self, _):
        self.storage["round"] = self.storage.get("round", 0) + 1
        self.ballot, self.promises, self.votes = (self.storage["round"], self.name), {}, set()
        self.send(self.nodes, ("prepare", self.ballot, None))
        self.set_timer("campaign", 0.1, 0.5)

    def on_message(self, sender, message):
        kind, ballot, data = message
        if kind in ("prepare", "accept"):
            if ballot >= self.storage.get("promised", ()):
                self.act_as_acceptor(sender, kind, ballot, data)
        elif ballot != self.ballot:
            return
        elif kind == "promise" and data is not None and len(self.promises) < 2:
            self.promises[sender] = data
            if len(self.promises) == 2:
                vote = max(self.promises.values())
                self.send(self.nodes, ("accept", ballot, vote[1] if vote else self.name))
        elif kind == "accepted":
            self.votes.add(sender)
            if len(self.votes) == 2:
                self.learned(0, data)

    def act_as_acceptor(self, sender, kind, ballot, value):
        self.storage["promised"] = ballot
        self.emit(PromiseMade(ballot))
        if kind == "prepare":
            vote = self.storage.get("vote", ()) if self.is_member else None
            self.send(sender, ("promise", ballot, vote))
        elif self.is_member:
            self.storage["vote"] = (ballot, value)
            self.emit(VoteCast(0, ballot, value))
            self.send(sender, ("accepted", ballot, value))


class KeepsIdentity(Blank):
    def on_restart(self):
        self.storage["is_member"] = True
        super().on_restart()


class BlankForgets(Blank):
    """The new acceptor does not keep its own promises."""

    def on_message(self, sender, message):
        if not self.is_member:
            self.storage.pop("promised", None)
        super().on_message(sender, message)
