"""Variants of the acceptor of Paxos."""

from paxos_des.paxos import Accept, Accepted, Acceptor


class Careful(Acceptor):
    """Answers a repeated Accept without a further write."""

    def on_message(self, sender, message):
        if isinstance(message, Accept) and self.is_repeated(message):
            self.send(self.leaders, Accepted(message.slot, message.ballot, message.value))
        else:
            super().on_message(sender, message)

    def is_repeated(self, accept):
        vote = self.votes.get(accept.slot)
        return vote is not None and vote.ballot == accept.ballot


class Hasty(Careful):
    """The bug: after one vote in a slot, it confirms any Accept."""

    def is_repeated(self, accept):
        return accept.slot in self.votes
