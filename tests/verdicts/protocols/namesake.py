"""Broken: every node soon leads. A helper has a method with the name of a handler."""

from paxos_des import Node


class Tally:
    """The protocol's logic, without any I/O."""

    def __init__(self):
        self.heard = set()

    def on_message(self, sender, message):
        self.heard.add(sender)


def at_most_one_leader(nodes):
    assert sum(node.leads for node in nodes) <= 1


class Member(Node):
    invariants = [at_most_one_leader]

    def on_start(self):
        self.tally, self.leads = Tally(), False

    def run(self):
        while True:
            self.send(self.peers, "hello")
            yield self.sleep(0.1)

    def on_message(self, sender, message):
        self.count(sender, message)

    def count(self, sender, message):
        self.tally.on_message(sender, message)
        self.leads = len(self.tally.heard) >= 1  # the bug: every node soon leads
