"""Scripted reports of a node that votes again after a wipe."""

from paxos_des import Node, PromiseMade, VoteCast


class Readmitted(Node):
    """node-1 promises ballot 7 and is wiped. It then votes in ballot 5, after slot 0 has admitted
    it as a new acceptor.
    """

    cluster_sizes = (3,)
    admission_s = 1.5

    def on_start(self):
        self.emit(PromiseMade(7 if self.name == "node-1" else 5))
        if self.name != "node-1":
            self.set_timer(0, self.admission_s)

    def on_restart(self):
        self.set_timer(1, 1)

    def on_timer(self, slot):
        self.emit(VoteCast(slot, 5, "admit node-1" if slot == 0 else "x", voters=self.nodes))
        if self.name == "node-0":
            self.send(self.name, "learn")

    def on_message(self, *_):
        self.learned(0, "admit node-1")


class NeverAdmitted(Readmitted):
    """Nothing is decided after the wipe, so node-1 must still be the old acceptor."""

    admission_s = 0.5
