"""No name of a field or an operation, and no text of a result, decides a verdict or a number."""

import sys
from dataclasses import replace
from itertools import count
from types import ModuleType

import pytest
from hypothesis import given, settings

from paxos_des import Node, Scenario, simulate
from paxos_des.search import Failure, explore, fuzz, replay_failure
from paxos_des.sweep import sweep
from paxos_des.testing import assert_safe, runs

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

class Throttles(Sheds):
    def admits(self, request):
        return self.random.random() < 0.5 or self.decline(request)

class Limits(Node):
    """Keeps no log, and serves two requests a second."""

    free_at = 0

    def on_request(self, request):
        if self.now < self.free_at:
            self.reply(request, {failure!r})
        else:
            self.free_at = self.now + 0.5
            self.reply(request, "{success}")

class GivesUp(ShedsWithoutLog):
    def decline(self, request):
        self.reply(request)

class Validates(Sheds):
    """Has an error of its own, for key y."""

    @staticmethod
    def operations(random, client, number):
        return "{write}", random.choice("xy"), f"{{client}}/{{number}}"

    def admits(self, request):
        return request.operation[1] == "x" or self.decline(request)

class MakesNames(Node):
    def on_request(self, request):
        self.reply(request, "".join(self.random.choices("abcdefgh", k=6)))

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


@pytest.mark.parametrize("name", ["Store", "Cache", "Validates", "MakesNames"])
def test_local_reads_and_own_errors_are_service(code, name):
    assert swept(getattr(code, name), ignore="nothing-learned") == ("ok", 1)


def test_local_reads_are_served_without_a_quorum(code):
    keys = {"failed_nodes": 2, "failed_at": "100ms", "horizon": "4s"}

    assert swept(code.Store, **keys) == ("ok", pytest.approx(0.5, abs=0.1))


@pytest.mark.parametrize("name", ["ShedsWithoutLog", "GivesUp"])
def test_a_reply_that_may_be_a_refusal_leaves_the_availability_unknown(code, name):
    assert swept(getattr(code, name), ignore="nothing-learned") == ("unknown", -1)


@misleading
def test_a_write_that_is_shed_with_a_reply_is_lost(code):
    assert swept(code.Sheds) == ("violated", -1)


@misleading
def test_a_write_that_is_declined_at_random_is_lost(code):
    assert swept(code.Throttles) == ("violated", -1)


@pytest.mark.parametrize("clients", [1, 3])
def test_a_rate_limiter_leaves_the_availability_unknown(code, clients):
    assert swept(code.Limits, nodes=1, clients=clients) == ("unknown", -1)


@misleading
def test_a_reply_during_the_start_is_no_result(code):
    class Elects(code.Limits):
        def on_request(self, request):
            self.reply(request, "ok" if self.now > 1 else "no leader")

    assert swept(Elects, nodes=1, warm_start="off") == ("unknown", -1)


@misleading
def test_none_is_service_if_a_calm_cluster_returns_it(code):
    class Acknowledges(code.Limits):
        def on_request(self, request):
            self.reply(request)

    assert swept(Acknowledges, nodes=1) == ("ok", 1)


@misleading
def test_operations_need_not_have_names_or_be_tuples(code):
    def on_request(node, request):
        if node.admits(request):
            node.commit(request)
            node.reply(request, "done")

    code.Throttles.operations, code.Throttles.on_request = [5, (1, 2), (1, 3)], on_request

    assert swept(code.Throttles, nodes=1) == ("violated", -1)


def test_a_waiver_counts_every_reply(code):
    assert swept(code.GivesUp, ignore=["unmarked-refusal", "nothing-learned"]) == ("ok", 1)


def test_a_refused_request_is_late(code):
    verdict, availability = swept(code.Refuses, client_retries="off")

    assert (verdict, 0.6 < availability < 0.9) == ("ok", True)


def test_a_lost_write_is_found(code):
    run = simulate(Scenario(protocol=code.Forgets, requests=12, max_in_flight=1), seed=0)

    assert run.verdicts["lost-write"] == "violated"


def test_a_violation_names_refuse_if_the_model_has_no_such_result(code):
    violation = simulate(Scenario(protocol=code.Modelled, requests=3), seed=0).first_violation

    assert violation.check == "linearizability"
    assert "self.refuse" in violation.advice


def test_a_protocol_that_never_learns_is_judged_by_its_invariants(code):
    scenario = Scenario(protocol=code.Gossips, horizon="1s")

    assert simulate(scenario).verdict == explore(scenario).verdict == "ok"


def test_replies_hide_no_stuck_cluster_in_a_run(code):
    names = "Store", "Validates", "Sheds", "Refuses"

    verdicts = [simulate(Scenario(protocol=getattr(code, one), **STUCK)).verdict for one in names]

    assert verdicts == ["ok", "ok", "violated", "violated"]


@pytest.mark.parametrize(("name", "verdict"), [("Validates", "ok"), ("Sheds", "violated")])
@misleading
def test_replies_hide_no_stuck_cluster_in_a_search(code, name, verdict):
    report = fuzz(
        Scenario(protocol=getattr(code, name), **STUCK), 2, strategy="random-delays", jobs=1
    )

    assert report.verdict == verdict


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
    failure = Failure.of(Scenario(protocol=code.Refuses, **STUCK), (), "liveness")
    fixed = failure.scenario.replace(protocol=getattr(code, name))

    assert replay_failure(replace(failure, scenario=fixed, original=None)).verdict == verdict


@misleading
def test_replies_hide_no_stuck_cluster_in_a_test(code):
    def check(protocol):
        @settings(max_examples=2, database=None, derandomize=True)
        @given(runs(Scenario(protocol=protocol, **STUCK)))
        def test(run):
            assert_safe(run)

        test()

    check(code.Validates)
    with pytest.raises(AssertionError, match="refuse"):
        check(code.Sheds)
