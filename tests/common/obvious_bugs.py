"""Protocols that fail in every run. The module imports little, so its fingerprint is stable."""

from paxos_des import Node


class Selfish(Node):
    def on_start(self):
        self.send(self.peers, self.name)

    def on_message(self, _sender, _message):
        self.learned(0, self.name)


class Mute(Node):
    def on_request(self, request):
        pass
