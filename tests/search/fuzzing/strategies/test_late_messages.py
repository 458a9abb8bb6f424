"""Broadcasts reach a bare majority in time, and one type of message is late for all."""

import gc
from collections import defaultdict, namedtuple
from functools import partial

import pytest
from garbage import only_new_garbage

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.late_messages import (
    SLOW_STEPS_MAX,
    LateDelays,
    LateMessages,
    LatePlan,
)
from paxos_des.search.fuzzing.strategies.runs import Setup

Query, Value = namedtuple("Query", "tag"), namedtuple("Value", "tag pair")  # noqa: PYI024
Store, Stored = namedtuple("Store", "tag pair"), namedtuple("Stored", "tag")  # noqa: PYI024


def register(state, operation):
    return (state, state) if operation[0] == "read" else (operation[1], None)


def reads_and_writes(random, client, number):
    return random.choice([("read",), ("write", f"{client}:{number}")])


class Abd(Node):
    """The register of Attiya, Bar-Noy and Dolev, for clients that do not retry."""

    model = register
    operations = reads_and_writes

    def on_start(self):
        self.pair = self.storage.get("pair", ((0,), None))
        self.begun = self.storage.map("begun")
        self.values, self.stores = {}, {}

    def on_request(self, request):
        tag = f"{request.client}:{request.number}"
        if tag not in self.begun:
            self.begun[tag], self.values[tag] = request, {}
            self.send(self.nodes, Query(tag))

    def on_message(self, sender, message):
        match message:
            case Query(tag):
                self.send(sender, Value(tag, self.pair))
            case Store(tag, pair):
                self.keep(pair)
                self.send(sender, Stored(tag))
            case Value(tag, pair) if tag in self.values:
                self.values[tag][sender] = pair
                if len(self.values[tag]) > len(self.nodes) // 2:
                    self.store(tag, self.begun[tag].operation, max(self.values.pop(tag).values()))
            case Stored(tag) if tag in self.stores:
                self.stores[tag][0].add(sender)
                if len(self.stores[tag][0]) > len(self.nodes) // 2:
                    self.finish(tag)

    def keep(self, pair):
        if pair[0] > self.pair[0]:
            self.pair = self.storage["pair"] = pair

    def store(self, tag, operation, pair):
        value, result = register(pair[1], operation)
        stamp = pair[0] if operation[0] == "read" else (pair[0][0] + 1, tag)
        self.stores[tag] = set(), result
        self.send(self.nodes, Store(tag, (stamp, value)))

    def finish(self, tag):
        self.reply(self.begun[tag], self.stores.pop(tag)[1])


class HastyReader(Abd):
    """A reader does not wait for its write-back."""

    def store(self, tag, operation, pair):
        super().store(tag, operation, pair)
        if operation[0] == "read":
            self.finish(tag)


class Ticks(Node):
    def on_start(self):
        if self.name == "node-0":
            self.set_timer("tick", 0.01)

    def on_timer(self, name):
        self.tell(Query(0))
        self.set_timer(name, 0.01)

    def tell(self, message):
        self.send(self.peers, message)

    def on_message(self, sender, message):
        pass


class TicksSingly(Ticks):
    def tell(self, message):
        for peer in self.peers:
            self.send(peer, message)


OWN = Scenario.named("own").replace(protocol=Abd, client_retries="off")


@pytest.mark.parametrize("kind", [Ticks, TicksSingly])
def test_a_slow_type_is_late_for_all_then_for_a_minority_and_in_the_end_only_by_chance(kind):
    delay = "quantiles 0:1ms 0.87:1ms 0.871:5ms 1:6ms"
    scenario = Scenario(protocol=kind, nodes=5, requests=0, delay=delay, horizon="800ms")
    run = simulate(scenario, seed=0, extend=partial(LateDelays, plan=LatePlan(0, "Query", 1)))
    delays_us = defaultdict(list)
    for entry in run.trace:
        if entry["event"] == "send":
            delays_us[entry["time_us"]] += entry["delays_us"]

    late = [sum(5_000 <= one <= 6_000 for one in some) for some in delays_us.values()]
    phases = late[:SLOW_STEPS_MAX], late[SLOW_STEPS_MAX:19], late[19:]
    assert list(map(min, phases)) == [4, 2, 0]


def test_keys_of_the_user_are_not_varied():
    scenario = OWN.replace(requests=2, drop=0.02, think_max="20ms", **{"nemesis.until": "100ms"})
    for attempt in map(LateMessages(Setup(scenario, CHECKS, guided=None)).attempt, range(6)):
        for key in ("requests", "drop", "think_max_us"):
            assert getattr(attempt.scenario, key) == getattr(scenario, key)
        assert attempt.scenario.nemesis.until_us == 100_000


@pytest.mark.parametrize(
    ("keys", "part"),
    [({}, "late messages"), ({"liveness_deadline": "5s"}, "random"), ({"delay": "1ms"}, "random")],
)
def test_no_message_is_made_late_under_a_deadline_or_with_a_constant_delay(keys, part):
    search = CoverageGuided(OWN.replace(requests=2, nemesis=None, **keys), CHECKS)

    assert search.attempt(1).kind == part


def test_answers_to_several_nodes_at_one_time_are_no_broadcast():
    search = LateMessages(Setup(OWN, CHECKS, guided=None))
    for seed in range(6):
        search.attempt(seed)

    assert search.types == {"Query": True, "Value": False, "Store": True, "Stored": False}


def test_a_run_leaves_no_garbage():
    search = LateMessages(Setup(Scenario.named("duel"), CHECKS, guided=None))
    search.attempt(0)  # it prepares the variant
    with only_new_garbage():
        search.attempt(0)
        assert gc.collect() == 0


def test_a_reader_that_does_not_wait_is_found_and_its_twin_passes():
    search = LateMessages(Setup(OWN.replace(protocol=HastyReader), CHECKS, guided=None))
    found = next(one for one in map(search.attempt, range(300)) if one.violation)

    for kind, verdict in ((HastyReader, "violated"), (Abd, "ok")):
        run = simulate(found.scenario.replace(protocol=kind), schedule=found.schedule())
        assert run.verdict == verdict
