"""Small protocols and their mistakes, each of which needs one trick of an aimed run."""

from collections import namedtuple
from dataclasses import dataclass, replace

from experiments.epaxos.epaxos import EPaxos, PreAccept, Vote
from experiments.raft import raft
from experiments.time_to_failure import caspaxos
from paxos_des import UNKNOWN, Node, PromiseMade, Request, VoteCast


def counter_that_may_fail(state, operation, result):
    after, expected = raft.counter(state, operation)
    if result is UNKNOWN or result == expected:
        yield after
    elif result == "failed":
        yield state


class Quiet(raft.Raft):
    model = counter_that_may_fail


class FailsOverwritten(Quiet):
    """A former leader reports its overwritten entries as failed. Another node may commit them."""

    led = None

    def lead(self):
        self.led = self.current_term
        super().lead()

    def store(self, start, entries):
        own = [one for one in self.log[start:] if one.term == self.led]
        super().store(start, entries)
        for one in own:
            if one not in self.log:
                self.reply(one.request, "failed")


@dataclass(frozen=True, eq=False)
class Touchy:
    number: int

    def __eq__(self, other):
        raise NotImplementedError  # the search must not compare stored values

    def __bool__(self):
        raise NotImplementedError  # nor test their truth

    __hash__ = object.__hash__


class Backup(Node):
    """The first node sends its whole log to the others. They skip entries only after a gap."""

    def on_start(self):
        assert len(self.storage.get("log", ())) == self.storage.get("length", 0)

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
            return
        log = (*self.storage.get("log", ()), request.number)
        self.storage.update(length=len(log), log=log)
        self.send(self.peers, log)
        self.reply(request)

    def on_message(self, _sender, log):
        missing = len(log) - self.storage.get("length", 0)
        if missing > 2:
            self.catch_up(log)
        elif missing > 0:
            self.storage.update(length=len(log), log=log)

    def catch_up(self, log):
        self.storage.update(length=len(log), log=log)
        self.storage["caught up"] = Touchy(len(log))


class TornBackup(Backup):
    def catch_up(self, log):
        self.storage["length"] = len(log)
        self.storage["log"] = log


class Rewrites(Backup):
    def catch_up(self, log):
        self.storage.update(length=len(log), log=log, same=Touchy(0))
        self.storage["same"] = Touchy(0)


Query, Latest = namedtuple("Query", "read"), namedtuple("Latest", "read count")  # noqa: PYI024
Store, Stored = namedtuple("Store", "count"), namedtuple("Stored", "count")  # noqa: PYI024


def counter(state, operation):
    state = (state or 0) + (operation[0] == "add")
    return state, state


class Counter(Node):
    """node-0 increments a counter, and any node reads it from a majority."""

    operations = (("add",), ("read",))
    model = counter

    def on_start(self):
        self.life = self.storage["life"] = self.storage.get("life", 0) + 1
        self.reads = 0
        self.env.process(self.serve())
        self.env.process(self.coordinate())

    def read_id(self):
        return self.life, self.reads

    def serve(self):
        while True:
            sender, message = yield self.receive(Query, Store)
            if isinstance(message, Query):
                self.send(sender, Latest(message.read, self.storage.get("count", 0)))
            else:
                self.storage["count"] = max(self.storage.get("count", 0), message.count)
                self.send(sender, Stored(message.count))

    def coordinate(self):
        while True:
            _, request = yield self.receive(Request)
            if request.operation[0] == "read":
                self.reads += 1
                answers = yield from self.ask(Query(self.read_id()), Latest)
                count = max(one.count for one in answers)
            elif self.name == "node-0":
                added = self.storage.get("added", ())
                if (key := (request.client, request.number)) not in added:
                    added = self.storage["added"] = (*added, key)
                count = added.index(key) + 1
            else:
                self.redirect(request, "node-0")
                continue
            yield from self.ask(Store(count), Stored)
            self.reply(request, count)

    def ask(self, question, kind):
        answers = {}
        self.send(self.nodes, question)
        while len(answers) <= len(self.nodes) // 2:
            sender, answer = yield self.receive(kind, timeout=0.1)
            if answer is None:
                self.send(self.nodes, question)
            elif answer[0] == question[0]:
                answers[sender] = answer
        return answers.values()


class ReusedId(Counter):
    def read_id(self):
        return self.reads


class Pair(Node):
    """Changes two numbers one after the other, and saves them now and then, even in between."""

    def on_start(self):
        self.first, self.second = self.storage.get("pair", (0, 0))
        assert self.first == self.second
        self.set_timer("save", 0.3)

    def on_request(self, request):
        self.reply(request)
        self.set_timer("first", 0.00002)

    def on_timer(self, name):
        if name == "first":
            self.first += 1
            self.set_timer("second", 0.00001)
        elif name == "second":
            self.second = self.first
        else:
            self.storage["pair"] = self.first, self.second
            self.set_timer("save", 0.3)


class WholePair(Pair):
    def on_start(self):
        self.first = self.second = self.storage.get("pair", (0, 0))[0]
        self.set_timer("save", 0.3)


class Ledger(Node):
    def on_start(self):
        self.log = self.storage.log("log")

    def on_request(self, request):
        self.log.append(request)
        count = self.storage.get("count", 0) + len(self.log)
        self.learned(count - 1, request, log=self.name)
        self.reply(request)
        if self.chance("compact early", 0.3):
            self.compact(count)

    def compact(self, count):
        self.storage.update(log=[], count=count)


class TornLedger(Ledger):
    def compact(self, count):
        del self.log[:]
        self.storage["count"] = count


Prepare = namedtuple("Prepare", "ballot")  # noqa: PYI024
Promise = namedtuple("Promise", "ballot voted value")  # noqa: PYI024
Accept = namedtuple("Accept", "ballot value")  # noqa: PYI024
Accepted = namedtuple("Accepted", "ballot")  # noqa: PYI024
NONE = (0, "")


class Acceptor(Node):
    def run(self):
        disk = self.storage
        while True:
            sender, message = yield self.receive(Prepare, Accept)
            if message.ballot < disk.get("promised", NONE):
                continue
            disk["promised"] = message.ballot
            if isinstance(message, Prepare):
                self.emit(PromiseMade(message.ballot))
                self.send(
                    sender, Promise(message.ballot, disk.get("voted", NONE), disk.get("value"))
                )
            else:
                self.store_vote(message)
                self.emit(VoteCast(0, message.ballot, message.value))
                self.send(sender, Accepted(message.ballot))

    def store_vote(self, accept):
        self.storage.update(voted=accept.ballot, value=accept.value)


class TornAcceptor(Acceptor):
    def store_vote(self, accept):
        self.storage["voted"] = accept.ballot
        self.storage["value"] = accept.value


class Proposer(Node):
    def run(self):
        while True:
            yield self.sleep(0, 0.1)
            self.storage["round"] = self.storage.get("round", 0) + 1
            ballot = self.storage["round"], self.name
            if promises := (yield from self.ask(Prepare(ballot), Promise)):
                value = max(promises, key=lambda one: one.voted).value or self.name
                if (yield from self.ask(Accept(ballot, value), Accepted)):
                    return self.learned(0, value)

    def ask(self, message, answer):
        acceptors = [name for name in self.nodes if name.startswith("acceptor")]
        self.send(acceptors, message)
        replies, deadline = {}, self.env.timeout(0.1)
        while len(replies) <= len(acceptors) // 2:
            arrival = self.receive(answer)
            if arrival not in (yield arrival | deadline):
                return None
            sender, reply = arrival.value
            if reply.ballot == message.ballot:
                replies[sender] = reply
        return list(replies.values())


SYNOD = {"acceptor": Acceptor, "proposer": Proposer}


class CountsOldPromises(caspaxos.CasPaxos):
    def on_message(self, sender, message):
        if isinstance(message, caspaxos.Promise):
            message = replace(message, ballot=self.ballot)
        super().on_message(sender, message)


class CountsOldAnswers(raft.Raft):
    ANSWER = raft.Vote

    def on_message(self, sender, message):
        if isinstance(message, self.ANSWER):
            message = replace(message, term=max(message.term, self.current_term))
        super().on_message(sender, message)


class CountsOldAppended(CountsOldAnswers):
    ANSWER = raft.Appended


class PreAcceptsAgain(EPaxos):
    """A late PreAccept replaces the vote for the Accept that has followed it."""

    def on_question(self, sender, asked):
        if isinstance(asked, PreAccept):
            self.votes[asked.instance] = Vote()
        super().on_question(sender, asked)
