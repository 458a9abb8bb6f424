"""Raft with a lease, and Raft that removes silent members. Both wait for three times as long as
the longest fault of the preset `own`.
"""

from dataclasses import dataclass

from experiments.raft.raft import Entry, Raft
from paxos_des import Request

LONG = 1.5


@dataclass(frozen=True)
class Renew:
    term: int
    sent: float


@dataclass(frozen=True)
class Granted:
    term: int
    sent: float


class Leased(Raft):
    """The leader answers reads by itself while a majority has promised not to elect another."""

    def on_start(self):
        super().on_start()
        self.bound_until = self.now + LONG if self.may_have_granted() else 0
        self.grants, self.renewed = {}, -LONG

    def may_have_granted(self):
        return self.current_term > 0

    def start_election(self):
        if self.now < self.bound_until:
            self.set_timer("election", *self.election_timeout)
        else:
            super().start_election()

    def on_request_vote(self, sender, message):
        if self.now >= self.bound_until:
            super().on_request_vote(sender, message)

    def send_heartbeats(self):
        super().send_heartbeats()
        if self.now > self.renewed + LONG / 4:
            self.renewed, self.bound_until = self.now, self.now + LONG
            self.send(self.peers, Renew(self.current_term, self.now))

    def on_message(self, sender, message):
        super().on_message(sender, message)
        if message.term == self.current_term and isinstance(message, Renew):
            self.bound_until = self.now + LONG
            self.send(sender, Granted(message.term, message.sent))
        elif message.term == self.current_term and isinstance(message, Granted):
            self.grants[sender] = message.term, self.end_of(message)

    def end_of(self, grant):
        return grant.sent + 0.9 * LONG

    def on_request(self, request):
        term = self.current_term
        grants = sum(of == term and self.now < end for of, end in self.grants.values())
        is_current = self.role == "leader" and self.log[self.commit_index].term == term
        if is_current and request.operation == ("read",) and grants >= len(self.nodes) // 2:
            self.reply(request, self.state or 0)
        else:
            super().on_request(request)


class LeaseNeverEnds(Leased):
    def end_of(self, _):
        return float("inf")


class GrantLostInCrash(Leased):
    def may_have_granted(self):
        return False


class Removing(Raft):
    """The leader removes a silent member through the log, and adds it when it answers again."""

    model = None

    def configuration(self):
        members, changed_at = set(self.nodes), 0
        for index, entry in enumerate(self.log):
            if entry.request and entry.request.client == "leader":
                members, changed_at = members ^ {entry.request.operation[1]}, index
        return members, changed_at

    def is_majority(self, nodes):
        members, _ = self.configuration()
        return len(members & nodes) > len(members) // 2

    def on_vote(self, sender, message):
        self.votes |= {sender} if message.granted else set()
        if self.is_majority(self.votes):
            self.heard = dict.fromkeys(self.peers, self.now)
            self.lead()

    def send_heartbeats(self):
        members, changed_at = self.configuration()
        if changed_at <= self.commit_index and self.may_commit(self.commit_index):
            for peer in self.peers:
                is_silent = self.now - self.heard[peer] > LONG
                if is_silent == (peer in members) and len(members ^ {peer}) >= 3:
                    change = Request("leader", len(self.log), ("toggle", peer))
                    self.log.append(Entry(self.current_term, change))
                    break
        super().send_heartbeats()

    def reply(self, request, result):
        if request.client != "leader":
            super().reply(request, result)

    def on_appended(self, sender, message):
        self.heard[sender] = self.now
        if not message.success:
            super().on_appended(sender, message)
            return
        index = self.match_index[sender] = max(self.match_index[sender], message.match_index)
        self.next_index[sender] = index + 1
        have_it = {peer for peer, matched in self.match_index.items() if matched >= index}
        if self.may_commit(index) and self.is_majority({self.name, *have_it}):
            self.commit(index)


class RemovedNodesCount(Removing):
    def is_majority(self, nodes):
        return len(nodes) > len(self.configuration()[0]) // 2
