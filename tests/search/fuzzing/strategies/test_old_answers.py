"""A node that asks again after a restart gets an old answer, in an ordinary schedule."""

from collections import namedtuple

import pytest
from sizes import sized

from experiments.detection.bugs import BUGS
from paxos_des import Node, Request, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures.possible_runs import could_be_drawn, keeps_bound
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.strategies import old_answers
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")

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


def search_of(protocol, **keys):
    return StepFaults(Unnamed(protocol, keys).scenario(), CHECKS)


def failures_of(search, count):
    for number in range(count):
        short = old_answers.run_old_answers(search, number)
        if short.attempt.violation:
            found = search.repeat(short, number)
            assert found.violation.time_us == short.attempt.violation.time_us
            yield found


def test_many_runs_expose_a_reused_identifier_and_the_twin_passes_each():
    failures = list(failures_of(search_of(ReusedId), 30))

    assert len(failures) >= 4
    for found in failures[:3]:
        schedule = found.schedule()
        assert could_be_drawn(found.scenario, schedule)
        assert simulate(found.scenario, schedule=schedule).verdict == "violated"
        twin = found.scenario.replace(protocol=Counter)
        assert simulate(twin, schedule=schedule).verdict == "ok"


@pytest.mark.parametrize("name", ["processes.on_start.4", "viewstamped.on_restart.2"])
@pytest.mark.quality
def test_a_reused_ballot_or_nonce_fails(name):
    search = search_of(BUGS[name].buggy_keys()["protocol"])

    assert len(list(failures_of(search, 300))) >= 3


@pytest.mark.parametrize(
    "keys",
    [{}, {"duplicate": 0}, {"nodes": 5, "drop": 0.05}, {"delay": "uniform 1ms 200ms"}],
    ids=str,
)
def test_a_correct_protocol_passes_runs_that_its_scenario_allows(keys):
    scenario = Unnamed(Counter, keys).scenario()
    search, kinds = StepFaults(scenario, CHECKS), set()
    for number in range(sized(ci=10, full=500)):
        short = old_answers.run_old_answers(search, number)
        assert short.attempt.violation is None
        assert could_be_drawn(scenario, short.overrides)
        assert keeps_bound(scenario, scenario.nemesis, short.faults)
        kinds |= {override.key.kind for override in short.overrides if override.answer}

    assert {"drop", "fault"} <= kinds
    assert ("duplicate" in kinds) == (scenario.duplicate > 0)


@pytest.mark.parametrize("keys", [{}, {"drop": 0}, {"nemesis.kinds": ["partition"]}], ids=str)
def test_the_runs_need_losses_and_crashes(keys):
    own = Unnamed(Counter, {}).scenario()
    scenario = own.replace(**keys).with_given_keys(own.given_keys)

    assert ("old answers" in planned_kinds(scenario)) == (not keys)
