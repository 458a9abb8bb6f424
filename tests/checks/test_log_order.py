"""The order of the learned log shortens the linearizability check, and never changes a verdict."""

import random
from collections import Counter
from typing import NamedTuple

import pytest
from checks.histories import is_linearizable

from paxos_des import Node, simulate
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.log_order import LogOrder
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.sim.events import LearnEvent


class Entry(NamedTuple):
    term: int
    origin: str
    serial: int


def test_a_log_that_explains_all_results_proves_nothing_against_real_time():
    outcomes = Counter()
    for seed in range(400):
        chance = random.Random(seed)  # noqa: S311
        history, value = [], None
        for number in range(chance.randrange(2, 6)):
            invoked = number + chance.randrange(8)
            end = invoked + chance.randrange(4)
            operation, result = ("read",), value
            if number % 2 == 0:
                operation, result, value = ("write", number), None, number
            outcome = {"completed": end, "result": result}
            outcome = chance.choice([outcome, outcome, outcome, {"given_up": end}, {}])
            history.append(ClientOperation("client-0", number, operation, invoked, **outcome))
        log = LogOrder({(it.client, it.sequence) for it in history})
        for it in chance.sample(history, len(history) - seed % 2):
            slot = chance.choice([it.sequence, it.sequence, ("other", it.sequence), "single"])
            moment = it.invoked + chance.randrange(6)
            log.on_learn(LearnEvent(moment, 0, "node-0", slot, [it.client, it.sequence]))
        narrowed = log.narrow(history)
        is_proved = bool(narrowed) and check_linearizability(narrowed, "register").verdict == "ok"
        outcomes[is_proved, is_linearizable(history, "register")] += 1

    assert outcomes[True, False] == 0
    assert min(outcomes[True, True], outcomes[False, False]) > 40, outcomes


def digits(state, operation):
    """A model whose state depends on the order of all writes, although they return nothing."""
    return (state, state) if operation == "read" else (f"{state or ''}{operation},", None)


class Shuffles(Node):
    """Executes all writes in a random order, answers none, and then serves a read."""

    model = digits
    entry = staticmethod(lambda request: request)

    @staticmethod
    def operations(_random, _client, number):
        return "read" if number == 30 else number

    def on_start(self):
        self.writes = []

    def on_request(self, request):
        if request.operation != "read":
            self.writes.append(request)
            return
        self.random.shuffle(self.writes)
        self.log([self.entry(write) for write in self.writes])
        self.reply(request, self.result("".join(f"{one.operation}," for one in self.writes)))

    def log(self, entries):
        for slot, entry in enumerate(entries):
            self.learned(slot, entry)

    def result(self, state):
        return state


class Batches(Shuffles):
    def log(self, entries):
        self.learned(0, {"batch": entries})


class LearnsBackwards(Shuffles):
    def log(self, entries):
        for slot, entry in reversed(list(enumerate(entries))):
            self.learned(slot, entry, log="writes")


class HasOwnEntries(Shuffles):
    entry = staticmethod(lambda request: Entry(1, request.client, request.number))


def verdict_of(protocol, **keys):
    keys = {"nodes": 1, "requests": 31, "delay": "1ms", "horizon": "1s"} | keys
    return simulate("steady", protocol=protocol, seed=0, **keys).verdicts["linearizability"]


@pytest.mark.parametrize("protocol", [Shuffles, Batches, LearnsBackwards, HasOwnEntries])
def test_the_log_orders_more_pending_writes_than_a_search_could(protocol):
    assert verdict_of(protocol) == "ok"


class FewWrites(Shuffles):
    @staticmethod
    def operations(_random, _client, number):
        return "read" if number == 3 else number


class LogsAnotherOrder(FewWrites):
    def log(self, entries):
        super().log(entries[::-1])


class AppliesTwice(FewWrites):
    def result(self, state):
        return state * 2


def test_the_results_decide_if_they_differ_from_the_log():
    assert verdict_of(LogsAnotherOrder, requests=4) == "ok"
    assert verdict_of(AppliesTwice, requests=4) == "violated"


def test_the_model_gets_each_operation_once_if_the_log_explains_all_results():
    asked = []

    class Counted(FewWrites):
        @staticmethod
        def model(state, operation):
            asked.append(operation)
            return digits(state, operation)

        def on_request(self, request):
            if request.operation == "read":
                self.learned(len(self.writes), request)
            super().on_request(request)

    assert verdict_of(Counted, requests=4) == "ok"
    assert Counter(asked) == Counter([0, 1, 2, "read"])
