"""Raft whose leader answers reads from its own state while it holds a lease.

A node that grants a vote or accepts entries takes part in no election for `LEASE` seconds.
"""

from collections import namedtuple

from paxos_des import Node

Entry = namedtuple("Entry", "term request")
Campaign = namedtuple("Campaign", "term last sent_at")
Vote = namedtuple("Vote", "term sent_at")
Append = namedtuple("Append", "term start previous entries commit sent_at")
Appended = namedtuple("Appended", "term matches length sent_at")

HEARTBEAT = 0.06
LEASE = 0.25
MARGIN = 0.02  # for clock drift
ELECTION_TIMEOUT = (0.3, 0.6)


def write_or_read(random, client, number):
    return random.choice([("write", f"{client}/{number}"), ("read",)])


def register(state, operation):
    return (operation[1], None) if operation[0] == "write" else (state, state)


class Server(Node):
    operations = write_or_read
    model = register

    def on_start(self):
        self.term, self.voted = self.storage.get("term", (0, None))
        self.log = self.storage.log("log")
        self.majority = len(self.nodes) // 2 + 1
        self.role, self.leader = "follower", None
        self.commit, self.value, self.results = 0, None, {}
        self.lease_end, self.caught_up = 0, False
        self.stay_loyal()  # a promise from before a crash may still hold

    def stay_loyal(self):
        self.loyal_until = self.now + LEASE
        self.set_timer("election", *ELECTION_TIMEOUT)

    def enter(self, term, voted):
        self.term, self.voted = self.storage["term"] = term, voted
        self.role, self.leader = "follower", None
        self.believes(None)

    def term_before(self, index):
        return self.log[index - 1].term if index else 0

    def last(self):
        return self.term_before(len(self.log)), len(self.log)

    def on_timer(self, timer):
        if timer == "heartbeat" and self.role == "leader":
            self.broadcast()
        elif timer == "election":
            self.set_timer("election", *ELECTION_TIMEOUT)
            if self.role != "leader" and self.now >= self.loyal_until:
                self.enter(self.term + 1, self.name)
                self.role, self.supported = "candidate", {}
                self.send(self.peers, Campaign(self.term, self.last(), self.now))

    def on_request(self, request):
        if self.role != "leader":
            if self.leader:
                self.redirect(request, self.leader)
        elif request in self.results:
            self.reply(request, self.results[request])
        elif request.operation[0] == "read" and self.caught_up and self.now < self.lease_end:
            self.reply(request, self.value)
        else:
            self.log.append(Entry(self.term, request))
            self.broadcast()

    def on_message(self, sender, message):
        if isinstance(message, Campaign) and self.now < self.loyal_until:
            return
        if message.term > self.term:
            self.enter(message.term, None)
        match message:
            case Append() if message.term < self.term:
                self.send(sender, Appended(self.term, matches=False, length=0, sent_at=-LEASE))
            case _ if message.term < self.term:
                pass
            case Campaign() if self.voted in (None, sender) and message.last >= self.last():
                self.enter(self.term, sender)
                self.stay_loyal()
                self.send(sender, Vote(self.term, message.sent_at))
            case Vote() if self.role == "candidate":
                self.count_support(sender, message.sent_at)
                if len(self.supported) + 1 >= self.majority:
                    self.take_office()
            case Append():
                self.on_append(sender, message)
            case Appended() if self.role == "leader":
                self.on_appended(sender, message)

    def count_support(self, peer, sent_at):
        """Extend the lease, counting from when the acknowledged message was sent."""
        self.supported[peer] = max(sent_at, self.supported.get(peer, sent_at))
        times = sorted([self.now, *self.supported.values()], reverse=True)
        if len(times) >= self.majority:
            self.lease_end = times[self.majority - 1] + LEASE - MARGIN

    def take_office(self):
        self.role = "leader"
        self.believes(self.name)
        self.caught_up = False  # until it commits an entry of this term
        self.next = dict.fromkeys(self.peers, len(self.log))
        self.matched = dict.fromkeys(self.peers, 0)
        self.log.append(Entry(self.term, "noop"))
        self.broadcast()

    def broadcast(self):
        for peer, start in self.next.items():
            previous, entries = self.term_before(start), tuple(self.log[start:])
            self.send(peer, Append(self.term, start, previous, entries, self.commit, self.now))
        self.set_timer("heartbeat", HEARTBEAT)

    def on_append(self, sender, message):
        self.role, self.leader = "follower", sender
        self.believes(sender)
        self.stay_loyal()
        start, length = message.start, self.commit
        matches = start <= len(self.log) and self.term_before(start) == message.previous
        if matches:
            for index, entry in enumerate(message.entries, start):
                if index < len(self.log) and self.log[index].term != entry.term:
                    del self.log[index:]
                if index == len(self.log):
                    self.log.append(entry)
            length = start + len(message.entries)
            self.apply(min(message.commit, length))
        self.send(sender, Appended(self.term, matches, length, message.sent_at))

    def on_appended(self, sender, message):
        self.count_support(sender, message.sent_at)
        if message.matches:
            self.matched[sender] = max(self.matched[sender], message.length)
        self.next[sender] = max(self.matched[sender], message.length)
        length = sorted([len(self.log), *self.matched.values()])[-self.majority]
        if self.term_before(length) == self.term:
            self.apply(length)
            self.caught_up = True

    def apply(self, length):
        while self.commit < length:
            request = self.log[self.commit].request
            self.learned(self.commit, request)
            self.commit += 1
            if request != "noop" and request not in self.results:
                self.value, self.results[request] = register(self.value, request.operation)
                if self.role == "leader":
                    self.reply(request, self.results[request])
