"""A server with an invariant that its second request violates."""

from paxos_des import Node


def serves_once(nodes):
    assert all(node.served < 2 for node in nodes.values())


class Server(Node):
    invariants = [serves_once]

    def on_start(self):
        self.served = 0

    def on_request(self, request):
        self.served += 1
        self.learned(self.served, request)
        self.reply(request, None)
