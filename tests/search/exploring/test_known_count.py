"""The model of Stateright's example `paxos`, as nodes: Stateright counts 16,668 states of it.

Three servers decide one value. Each of two clients writes at one server, and then reads at the
next. A state includes which operations of the other client had ended when a read began.
"""

from typing import NamedTuple

from paxos_des import Node, Scenario
from paxos_des.search.exploring import explore

SERVERS = ("server-0", "server-1", "server-2")


class Note(NamedTuple):
    kind: str
    ballot: tuple = ()
    value: object = None


class Server(Node):
    def on_start(self):
        self.ballot, self.proposal, self.vote = (0, ""), None, ()
        self.promises, self.voters, self.is_decided = set(), set(), False

    def tell_others(self, *fields):
        self.send(set(SERVERS) - {self.name}, Note(*fields))

    def on_message(self, sender, note):
        if not self.is_decided:
            self.take_part(sender, *note)
        elif note.kind == "read":
            self.send(sender, Note("value", value=self.vote[1]))

    def take_part(self, sender, kind, ballot, value):
        if kind == "write" and self.proposal is None:
            self.proposal, self.ballot = sender, (self.ballot[0] + 1, self.name)
            self.promises, self.voters = {(self.vote, self.name)}, set()
            self.tell_others("prepare", self.ballot)
        elif kind == "prepare" and ballot > self.ballot:
            self.ballot = ballot
            self.send(sender, Note("promise", ballot, self.vote))
        elif kind == "promise" and ballot == self.ballot:
            self.promises.add((value, sender))
            if len(self.promises) == 2:
                highest, _ = max(self.promises)
                self.proposal = highest[1] if highest else self.proposal
                self.vote = ballot, self.proposal
                self.voters.add(self.name)
                self.tell_others("accept", *self.vote)
        elif kind == "accept" and ballot >= self.ballot:
            self.ballot, self.vote = ballot, (ballot, value)
            self.send(sender, Note("vote", ballot))
        elif kind == "vote" and ballot == self.ballot:
            self.voters.add(sender)
            if len(self.voters) == 2:
                self.is_decided = True
                self.tell_others("decided", ballot, self.proposal)
                self.send(self.proposal, Note("written"))
        elif kind == "decided":
            self.ballot, self.vote, self.is_decided = ballot, (ballot, value), True


def reads_follow_writes(nodes, seen):
    users = [node for node in nodes if isinstance(node, User)]
    for user, other in (users, users[::-1]):
        if user.results:
            seen.setdefault(user.name, len(other.results))
        assert user.results[1:] in ([], [user.name])


class User(Node):
    invariants = (reads_follow_writes,)

    def on_start(self):
        self.results = []
        self.ask("write")

    def ask(self, kind):
        self.send(SERVERS[int(self.name[-1]) + len(self.results)], Note(kind))

    def on_message(self, _, note):
        if not self.results:
            self.results.append(None)
            self.ask("read")
        elif note.kind == "value":
            self.results.append(note.value)


def test_the_full_search_counts_the_same_states():
    protocol, nodes = {"server": Server, "user": User}, {"server": 3, "user": 2}

    found = explore(Scenario(protocol=protocol, nodes=nodes, requests=0), full=True)

    assert (found.verdict, found.states) == ("ok", 16_668)
