from paxos_des import Scenario, simulate
from paxos_des.checks.verdict import Check
from paxos_des.cluster.registry import ProtocolSpec, register
from paxos_des.protocol.effects import Note, Noted, Send
from paxos_des.protocol.messages import Message, Reply
from paxos_des.protocol.role import Role


class Copy(Message, frozen=True):  # a message of your own
    number: int


class Copied(Note, frozen=True):  # what no message shows, and your check wants to know
    number: int


class Numberer(Role):
    number = 0

    def on_message(self, source, request):
        self.number += 1
        return [
            Send("acceptor-0", Copy(self.number)),
            Send(source, Reply(request.command.sequence)),
        ]


class Copier(Role):
    def on_message(self, source, copy):
        return [Noted(Copied(copy.number))]


class InOrder(Check):
    name = "in-order"

    def __init__(self, settings):
        self.last = 0

    def observers(self):
        return {Copied: self.on_copied}

    def on_copied(self, entry):
        if entry.what.number != self.last + 1:
            self.violate(entry.at_us, f"{entry.what.number} came after {self.last}", entry.n)
        self.last = entry.what.number


register(
    ProtocolSpec(
        "numbering",
        acceptor=lambda name, settings: Copier(),
        leader=lambda leadership, settings, primary: Numberer(),
        checks=(InOrder,),
        usual_checks=(),
    )
)
run = simulate(Scenario(protocol="numbering", leaders=1, acceptors=1, values=9), seed=0)
print(run.verdict, run.violations[0].what)
