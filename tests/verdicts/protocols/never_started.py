"""Broken: every node sends the command. A function has the name of the node's `run`."""

from paxos_des import Node


def run(state, command):
    """Apply a command to the state machine."""
    return state + command


def nothing_applied_twice(nodes):
    assert all(node.state <= 1 for node in nodes)


class Member(Node):
    invariants = [nothing_applied_twice]

    def on_start(self):
        self.state = 0

    def run(self):
        yield self.sleep(0.1)
        self.send(self.peers, 1)  # the bug: every node sends the command

    def on_message(self, sender, command):
        self.state = run(self.state, command)
