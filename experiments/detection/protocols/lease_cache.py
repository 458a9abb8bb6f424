"""Caches with read leases in front of a sharded store, after Gray and Cheriton (1989).

Each key has one home, which delays a write until every lease on the key has expired.
"""

from collections import namedtuple

from paxos_des import Node

Fetch = namedtuple("Fetch", "number key")
Fetched = namedtuple("Fetched", "number value leased")
Write = namedtuple("Write", "request")
Written = namedtuple("Written", "request")

LEASE = 0.2
MARGIN = 0.02  # for clock drift


def mostly_gets(random, client, number):
    key = random.choice("xy")
    return random.choice([("put", key, f"{client}/{number}"), ("get", key), ("get", key)])


def key_value_store(state, operation):
    state, (name, key, *values) = state or {}, operation
    return ({**state, key: values[0]}, None) if name == "put" else (state, state.get(key))


class Home(Node):
    nodes_needed = "all"

    def on_start(self):
        self.writes = self.storage.log("writes")
        self.values = dict(request.operation[1:] for request in self.writes)
        self.expiry, self.waiting = {}, {}
        self.unknown_expiry = self.now + LEASE  # of any lease granted before a crash

    def on_message(self, sender, message):
        match message:
            case Fetch(number, key):
                leased = key not in self.waiting  # or reads could starve the writes
                if leased:
                    self.expiry[key] = self.now + LEASE
                self.send(sender, Fetched(number, self.values.get(key), leased))
            case Write(request):
                key = request.operation[1]
                self.waiting.setdefault(key, []).append((sender, request))
                self.flush(key)

    def on_timer(self, timer):
        self.flush(timer)

    def flush(self, key):
        remaining = self.expiry.get(key, self.unknown_expiry) - self.now
        if remaining > 0:
            self.set_timer(key, remaining + 0.001)
            return
        for cache, request in self.waiting.pop(key, []):
            if request not in self.writes:  # clients retry
                self.writes.append(request)
                self.values[key] = request.operation[2]
            self.send(cache, Written(request))


class Cache(Node):
    nodes_needed = 1
    operations = mostly_gets
    model = key_value_store

    def on_start(self):
        self.homes = [name for name in self.nodes if name.startswith("home")]
        self.session = self.storage["session"] = self.storage.get("session", 0) + 1
        self.fetches, self.pending = 0, {}
        self.values, self.expiry = {}, {}

    def on_request(self, request):
        name, key, *_ = request.operation
        home = self.homes[sum(key.encode()) % len(self.homes)]
        if name == "put":
            self.send(home, Write(request))
        elif key in self.values and self.now < self.expiry[key]:
            self.reply(request, self.values[key])
        else:
            self.fetches += 1
            number = (self.session, self.fetches)
            self.pending[number] = request, self.now + LEASE - MARGIN
            self.send(home, Fetch(number, key))

    def on_message(self, sender, message):
        match message:
            case Written(request):
                self.reply(request)
            case Fetched(number, value, leased) if number in self.pending:
                request, expiry = self.pending.pop(number)
                self.reply(request, value)
                if leased and self.now < expiry:
                    self.keep(request.operation[1], value, expiry)

    def keep(self, key, value, expiry):
        self.values[key], self.expiry[key] = value, expiry
        self.set_timer(key, expiry - self.now)

    def on_timer(self, timer):
        self.values.pop(timer, None)  # evict the expired entry
