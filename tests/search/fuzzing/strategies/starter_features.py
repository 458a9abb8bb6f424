"""The starter with further features, each as a correct protocol `TWIN` and a broken one, `BUG`.

The last three are modelled on public reports: jgroups-raft#301, neo4j#4035 and commit b82a346a of
Arakoon.
"""

from starter_bugs import SOURCE

CHECKPOINTS = """

class Checkpointing(Leader):
    def on_start(self):
        super().on_start()
        log, state, results = self.storage.get("checkpoint", ((), (), ()))
        self.log, self.state, self.results = list(log), dict(state), dict(results)
        self.env.process(self.checkpoints())

    def checkpoints(self):
        while True:
            yield self.env.timeout(0.1)
            checkpoint = tuple(self.log), tuple(self.state.items()), tuple(self.results.items())
            if checkpoint != self.storage.get("checkpoint"):
                self.storage["checkpoint"] = checkpoint

    def append(self, ballot, request):
        slot = len(self.log)
        yield from self.ask_quorum(Accept(ballot, slot, request), Accepted)
        self.learned(slot, request)
        yield self.env.process(self.apply(request))

    def apply(self, request):
        yield self.env.timeout(0.001)
        self.log.append(request)
        self.state, self.results[request] = key_value_store(self.state, request.operation)


class Tearing(Checkpointing):
    def apply(self, request):
        self.log.append(request)
        yield self.env.timeout(0.001)
        self.state, self.results[request] = key_value_store(self.state, request.operation)


TWIN = {"leader": Checkpointing, "acceptor": Acceptor}
BUG = {"leader": Tearing, "acceptor": Acceptor}
"""

SNAPSHOTS = """

Fetch = namedtuple("Fetch", "slot")
Snapshot = namedtuple("Snapshot", "log state results")


def put_get_or_delete(random, client, number):
    key = random.choice("xy")
    return random.choice([("put", key, f"{client}/{number}"), ("get", key), ("delete", key)])


def store_with_deletes(state, operation):
    next_state, result = key_value_store(state, operation)
    if operation[0] == "delete":
        next_state = {key: value for key, value in next_state.items() if key != operation[1]}
    return next_state, result


class Standby(Leader):
    operations = put_get_or_delete
    model = store_with_deletes

    def on_start(self):
        super().on_start()
        self.restore(self.storage.get("snapshot", Snapshot((), {}, {})))
        self.env.process(self.fetches())
        self.env.process(self.transfers())

    def is_leading(self):
        return self.ballot[1] == self.name

    def snapshot(self):
        return Snapshot(tuple(self.log), dict(self.state), dict(self.results))

    def restore(self, snapshot):
        self.log, self.results = list(snapshot.log), dict(snapshot.results)
        self.state = self.restored_state(snapshot)

    def restored_state(self, snapshot):
        return dict(snapshot.state)

    def fetches(self):
        while True:
            yield self.env.timeout(2 * HEARTBEAT_INTERVAL)
            if self.ballot[1] in self.other_leaders:
                self.send(self.ballot[1], Fetch(len(self.log)))

    def transfers(self):
        while True:
            sender, message = yield self.receive(Fetch, Snapshot)
            if isinstance(message, Fetch):
                if message.slot < len(self.log):
                    self.send(sender, self.snapshot())
            elif len(message.log) > len(self.log) and not self.is_leading():
                self.restore(message)
                self.storage["snapshot"] = message

    def append(self, ballot, request):
        yield from super().append(ballot, request)
        if request.operation[0] == "delete":
            self.results[request] = self.state.pop(request.operation[1], None)


class Merging(Standby):
    def restored_state(self, snapshot):
        return self.state | snapshot.state


TWIN = {"leader": Standby, "acceptor": Acceptor}
BUG = {"leader": Merging, "acceptor": Acceptor}
"""

LAST_HUNDRED = """

class ShortMemory(Acceptor):
    def send(self, to, message):
        newest = max(self.storage.map("votes"), default=0)
        if not isinstance(message, Promise) or message.slot > newest - 100:
            super().send(to, message)


TWIN = {"leader": Leader, "acceptor": Acceptor}
BUG = {"leader": Leader, "acceptor": ShortMemory}
"""

LEASES = """

Renew = namedtuple("Renew", "ballot number")
Granted = namedtuple("Granted", "ballot number")
LEASE, RENEW_INTERVAL = 0.6, 0.2


class Grantor(Acceptor):
    def on_start(self):
        self.holder = None
        self.lease_end = self.now + LEASE if "promised" in self.storage else 0.0
        super().on_start()
        self.env.process(self.grants())

    def grants(self):
        while True:
            sender, renew = yield self.receive(Renew)
            if renew.ballot == self.storage.get("promised"):
                self.holder, self.lease_end = sender, self.now + LEASE
                self.send(sender, Granted(*renew))

    def receive(self, *types):
        return self.env.process(self.unless_leased(types))

    def unless_leased(self, types):
        while True:
            sender, message = yield Node.receive(self, *types)
            if isinstance(message, Renew) or sender == self.holder or self.now >= self.lease_end:
                return sender, message


class Holder(Leader):
    lease = NO_BALLOT, 0.0

    def on_request(self, request):
        ballot, end = self.lease
        if request.operation[0] == "get" and ballot == self.ballot and self.now < end:
            self.reply(request, self.state.get(request.operation[1]))
        else:
            super().on_request(request)

    def reply(self, request, result):
        if self.lease[0] != self.ballot:  # its first reply: it has recovered the log
            self.lease = self.ballot, 0.0
            self.env.process(self.renewals(self.ballot))
        super().reply(request, result)

    def renewals(self, ballot):
        number = 0
        while self.ballot == ballot:
            number, asked_at, granted = number + 1, self.now, set()
            self.send(self.acceptors, Renew(ballot, number))
            deadline = self.env.timeout(RENEW_INTERVAL)
            while not deadline.processed:
                arrival = self.receive(Granted)
                result = yield arrival | deadline
                if arrival in result and result[arrival][1] == (ballot, number):
                    granted.add(result[arrival][0])
                    if len(granted) == len(self.acceptors) // 2 + 1 and self.ballot == ballot:
                        self.lease = ballot, self.lease_start(asked_at) + 0.9 * LEASE

    def lease_start(self, asked_at):
        return asked_at


class CountsFromReply(Holder):
    def lease_start(self, asked_at):
        return self.now


TWIN = {"leader": Holder, "acceptor": Grantor}
BUG = {"leader": CountsFromReply, "acceptor": Grantor}
"""
FEATURES = {
    "checkpoints": CHECKPOINTS,
    "snapshots": SNAPSHOTS,
    "last_hundred": LAST_HUNDRED,
    "leases": LEASES,
}


def starter_and(feature, folder):
    """Write the starter with a feature, and return the keys of its bug and of its twin."""
    file = folder / f"{feature}.py"
    file.write_text(SOURCE.read_text(encoding="utf-8") + FEATURES[feature], encoding="utf-8")
    return {"protocol": f"{file}:BUG"}, {"protocol": f"{file}:TWIN"}
