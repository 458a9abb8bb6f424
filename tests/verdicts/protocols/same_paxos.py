"""A variant of Paxos that changes nothing."""

from paxos_des.paxos import Acceptor


class Same(Acceptor):
    def on_message(self, sender, message):
        super().on_message(sender, message)
