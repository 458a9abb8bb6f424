"""A replicated log in which only some nodes vote."""

from paxos_des import Node, VoteCast

VOTERS = ("node-0", "node-1", "node-2")


class Spares(Node):
    """A fixed leader replicates to three voters. The other two nodes are spares."""

    cluster_sizes = (5,)
    nodes_needed = ("node-0", None)
    votes_needed = 2

    def on_start(self):
        self.log = self.storage.log("log")
        self.acks = {}

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
            return
        if request not in self.log:
            self.log.append(request)
        self.send(VOTERS, ("accept", list(self.log).index(request), request))

    def on_message(self, sender, message):
        kind, slot, request = message
        if kind == "accept":
            self.storage.map("votes")[slot] = request
            self.emit(VoteCast(slot, 1, request, voters=VOTERS))
            self.send(sender, ("accepted", slot, request))
            return
        self.acks.setdefault(slot, set()).add(sender)
        if len(self.acks[slot]) >= self.votes_needed:
            self.learned(slot, request)
            self.reply(request)


class NeedsAllVoters(Spares):
    votes_needed = 3


class SmallQuorum(Spares):
    """Correct. One vote decides, so a new ballot needs a promise from all three voters."""

    def emit(self, vote):
        super().emit(VoteCast(vote.slot, vote.ballot, vote.value, voters=VOTERS, quorum=1))

    votes_needed = 3  # it stands for that first phase


class LeavesWhenWiped(Spares):
    def on_start(self):
        self.storage["is_member"] = True
        super().on_start()

    def on_restart(self):
        super().on_start()

    def on_message(self, sender, message):
        if self.storage.get("is_member"):
            super().on_message(sender, message)
