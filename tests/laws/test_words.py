"""No name of a field or an operation, and no text of a result, decides a verdict or a number."""

import sys
from dataclasses import replace
from itertools import count
from types import ModuleType

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.search import Failure, explore, fuzz, replay_failure
from paxos_des.sweep import sweep

pytestmark = [
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("nothing_waived", "no_fresh_process"),
]
SOURCE = '''
from collections import namedtuple
from paxos_des import Node

Copy = namedtuple("Copy", "{field}")

class Store(Node):
    """The last node logs a write once the first has a copy. Any node serves reads."""

    @staticmethod
    def operations(random, client, number):
        return random.choice([("{write}", "x", f"{{client}}/{{number}}"), ("{read}", "x")])

    def on_start(self):
        self.waiting, self.log = [], []

    def on_request(self, request):
        if request.operation[0] == "{read}":
            self.reply(request, self.log[-1].operation[-1] if self.log else "{missing}")
        elif self.name != self.nodes[-1]:
            self.redirect(request, self.nodes[-1])
        elif self.admits(request):
            self.waiting.append(request)
            self.send(self.nodes[0], Copy(request))

    def admits(self, request):
        return True

    def on_message(self, sender, message):
        request = message.{field}
        if self.name != self.nodes[-1]:
            self.send(sender, message)
        elif request in self.waiting:
            self.waiting.remove(request)
            self.commit(request)
            self.reply(request, "{success}")

    def commit(self, request):
        self.learned(len(self.log), request)
        self.log.append(request)

class Cache(Store):
    def commit(self, request):
        self.log.append(request)

class Forgets(Store):
    def commit(self, request):
        if len(self.log) != 1 or hasattr(self, "has_forgotten"):
            Store.commit(self, request)
        else:
            self.has_forgotten = True

class Sheds(Store):
    def admits(self, request):
        if self.waiting:
            self.decline(request)
        return not self.waiting

    def decline(self, request):
        self.reply(request, {failure!r})

class ShedsWithoutLog(Sheds, Cache):
    pass

class Refuses(Sheds):
    def decline(self, request):
        self.refuse(request)

class Validates(Sheds):
    """Has an error of its own, for key y."""

    @staticmethod
    def operations(random, client, number):
        return "{write}", random.choice("xy"), f"{{client}}/{{number}}"

    def admits(self, request):
        return request.operation[1] == "x" or self.decline(request)

class ForgetsWithModel(Forgets):
    def model(state, operation):
        if operation[0] == "{read}":
            return state, state or "{missing}"
        return operation[2], "{success}"

class Modelled(Sheds):
    operations = [("{write}", "x", 1)]
    model = staticmethod(lambda state, operation: (state, "{success}"))

class Gossips(Node):
    invariants = [lambda nodes: None]

    def on_start(self):
        self.send(self.peers, Copy(1))

    def on_message(self, sender, message):
        self.last = message.{field}
'''
PLACES = ("field", "write", "read", "success", "failure", "missing")
VOCABULARIES = {
    "usual": ("value", "put", "get", "ok", "error: unavailable", "not found"),
    "neutral": ("known", "file", "lookup", "filed", "later", "blank"),
    "misleading": ("learned", "get", "put", "error: no leader", "ok", "refused"),
    "numeric": ("reply", "write", "read", "done", 503, "none"),
}
LOAD = {"delay": "20ms", "horizon": "2s", "replications": 1, "diagnose": False}
STUCK = {
    "faults": [{"at": "100ms", "cut": ["node-0", "node-2"], "duration": "100ms"}],
    "requests": 20, "arrivals": "open", "interarrival_min": "20ms", "interarrival_max": "20ms",
    "liveness_deadline": "5s", "horizon": "10s", "request_timeout": "500ms",
}  # fmt: skip
"""A write is lost on its way to node-0, after which `Sheds` declines all others."""
_NUMBERS = count()
misleading = pytest.mark.parametrize("code", ["misleading"], indirect=True)


@pytest.fixture(params=VOCABULARIES)
def code(request, monkeypatch):
    module = ModuleType(f"worded_{next(_NUMBERS)}")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    words = dict(zip(PLACES, VOCABULARIES[request.param], strict=True))
    exec(SOURCE.format(**words), vars(module))  # noqa: S102
    return module


def swept(protocol, **keys):
    table = sweep({}, protocol=protocol, **LOAD | keys)
    return table.attrs["verdict"], table["availability"].astype(float).fillna(-1)[0]


@pytest.mark.parametrize(
    ("name", "outcome"),
    [
        ("Store", ("unknown", 1)),
        ("Validates", ("unknown", 1)),
        ("Cache", ("ok", 1)),
        ("ShedsWithoutLog", ("unknown", -1)),
    ],
)
@pytest.mark.sampled(every=3)
def test_a_sweep_counts_the_same_replies_as_service(code, name, outcome):
    assert swept(getattr(code, name), ignore="nothing-learned") == outcome


def test_only_a_model_says_that_a_request_is_a_write(code):
    keys = {"requests": 12, "max_in_flight": 1, "checks": ["lost-write"]}

    assert simulate(Scenario(protocol=code.Forgets), **keys).verdict == "unknown"
    assert simulate(Scenario(protocol=code.ForgetsWithModel), **keys).verdict == "violated"


def test_a_violation_names_refuse_if_the_model_has_no_such_result(code):
    violation = simulate(Scenario(protocol=code.Modelled, requests=3), seed=0).first_violation

    assert violation.check == "linearizability"
    assert "self.refuse" in violation.advice


def test_a_protocol_that_never_learns_is_judged_by_its_invariants(code):
    scenario = Scenario(protocol=code.Gossips, horizon="1s")

    assert simulate(scenario).verdict == explore(scenario).verdict == "ok"


@pytest.mark.parametrize(
    "result", [lambda decided: decided.operation, lambda decided: decided.operation[-1]]
)
def test_a_single_decree_may_be_the_reply_to_every_request(result):
    class Decides(Node):
        decided = None

        def on_request(self, request):
            if self.decided is None:
                self.decided = request
                self.learned(0, request)
            self.reply(request, result(self.decided))

    # In a calm run, the request of client-0 is decided instead.
    faults = [{"at": "0s", "pause": "client-0", "duration": "100ms"}]
    keys = {"nodes": 1, "clients": 3, "requests": 6, "liveness_deadline": "2s", "faults": faults}

    report = fuzz(Scenario(protocol=Decides, **keys), 2, strategy="random-delays", jobs=1)

    assert report.verdict == "ok"


@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize(("name", "verdict"), [("Store", "ok"), ("Sheds", "unknown")])
@misleading
def test_replies_are_no_fix_for_a_stuck_cluster(code, name, verdict):
    code.Store.operations = [("get", "x", 1), ("get", "x", 2)]  # these are writes
    failure = Failure.of(Scenario(protocol=code.Refuses, **STUCK), (), "liveness")
    fixed = failure.scenario.replace(protocol=getattr(code, name))

    assert replay_failure(replace(failure, scenario=fixed, original=None)).verdict == verdict
