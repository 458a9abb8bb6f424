"""A request may skip the log for a reason that runs without faults show, and for no other."""

import json

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.search import fuzz

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
CRASH = [{"at": "105ms", "crash": "node-0", "duration": "5ms"}]


class Server(Node):
    """Logs each request after 10 ms, unless `shortcut` has an answer. If it `is_hasty`, it replies
    at once, so a crash loses the write.
    """

    params = {"is_hasty": False}  # noqa: RUF012

    def on_start(self):
        self.log, self.waiting = self.storage.log("log"), []
        self.is_hasty = self.params["is_hasty"]

    def on_request(self, request):
        if request in list(self.log):
            self.reply(request, ("done", len(self.log)))
        elif answer := self.shortcut(request):
            self.reply(request, answer)
        else:
            self.waiting.append(request)
            self.set_timer(request, 0.01)
            if self.is_hasty:
                self.reply(request, ("queued", len(self.log)))

    def on_timer(self, request):
        self.waiting.remove(request)
        self.log.append(request)
        self.learned(len(self.log) - 1, self.entry(request))
        self.on_request(request)

    def shortcut(self, _request):
        return None

    def entry(self, request):
        return request


class ShortLease(Server):
    """No client is turned away if requests come a second apart, or from one client."""

    operations = ("take a", "take b")
    holder, until = None, 0

    def shortcut(self, request):
        if self.now < self.until and self.holder != request.client:
            return "busy"
        self.holder, self.until = request.client, self.now + 0.03
        return None


class Conflicts(Server):
    @staticmethod
    def operations(random, client, number):
        return "update", random.choice("abcd"), f"{client}/{number}"

    def shortcut(self, request):
        return any(one.operation[1] == request.operation[1] for one in self.waiting) and "abort"


class ShedsLoad(Conflicts):
    def shortcut(self, _request):
        return bool(self.waiting) and "abort"


class LogsOperations(Server):
    operations = (("deposit", 5), ("deposit", 10), ("balance",))

    def shortcut(self, request):
        return request.operation == ("balance",) and f"{len(self.log)} deposits"

    def entry(self, request):
        return {"term": 1, "operation": request.operation}


class LogsPairs(Server):
    @staticmethod
    def operations(_random, client, number):
        return "set", f"{client}/{number}", number  # no key is written twice

    def entry(self, request):
        return request.operation[1:]


class HasNamedLog(Server):
    def learned(self, slot, value):
        super().learned(("only", slot), value)


class WithModel(Server):
    @staticmethod
    def model(state, _operation, _result):
        yield state


def scenario(protocol, **keys):
    load = {"nodes": 1, "clients": 3, "requests": 60, "max_in_flight": 1, "think_max": "20ms"}
    return Scenario(protocol=protocol, delay="1ms", disks="on", **load | keys)


PROTOCOLS = [ShortLease, Conflicts, LogsOperations, LogsPairs, HasNamedLog, WithModel]


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_correct_shortcut_passes_without_a_warning(protocol):
    run = simulate(scenario(protocol, faults=CRASH))

    assert run.verdicts["lost-write"] == run.verdict == "ok"
    assert "unchecked-write" not in [one.kind for one in run.diagnostics]


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_early_acknowledgement_does_not_pass(protocol):
    hasty = scenario(protocol, faults=CRASH, params={"is_hasty": True})

    verdicts = {simulate(hasty, seed=seed).verdicts["lost-write"] for seed in range(4)}

    assert verdicts & {"violated", "unknown"}


def test_a_reply_that_any_concurrent_request_causes_is_no_conflict():
    assert "self.refuse" in simulate(scenario(ShedsLoad)).lost_write


class RejectsOddValues(Server):
    @staticmethod
    def operations(random, _client, _number):
        return "put", "x", random.randrange(10**9)

    def shortcut(self, request):
        return request.operation[-1] % 2 and "odd"


@pytest.mark.parametrize(
    ("protocol", "is_hasty", "verdict"),
    [
        (RejectsOddValues, False, "ok"),
        (ShedsLoad, False, "violated"),
        (LogsPairs, True, "violated"),
    ],
)
def test_a_saved_trace_has_the_verdict_of_its_run(protocol, is_hasty, verdict, tmp_path):
    run = simulate(scenario(protocol, faults=CRASH, params={"is_hasty": is_hasty}))
    run.trace.save(tmp_path / "trace.jsonl")

    checked = json.loads(in_process("check", str(tmp_path / "trace.jsonl"), "--json")[1])

    assert checked["verdicts"]["lost-write"] == run.verdicts["lost-write"] == verdict


class RarelyRewrites(Server):
    def entry(self, request):
        return b"opaque" if self.random.random() < 0.04 else request


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_is_unknown_if_a_few_runs_may_have_lost_a_write():
    report = fuzz(scenario(RarelyRewrites, clients=1, requests=6), 12, strategy="random-delays")

    assert 0 < report.unknown < report.schedules / 2
    assert report.verdict == "unknown"


class DropsEveryThird(Server):
    """Loses writes even without faults."""

    @staticmethod
    def operations(random, _client, _number):
        return "put", random.choice("xy"), random.randrange(10)

    def shortcut(self, request):
        return request.number % 3 == 1 and "ok"

    def reply(self, request, _result):
        super().reply(request, "ok")


class SkipsKnownMembers(DropsEveryThird):
    @staticmethod
    def operations(_random, _client, number):
        return "add", number // 2

    def shortcut(self, request):
        return any(one.operation == request.operation for one in self.log) and "ok"


@pytest.mark.parametrize(
    ("protocol", "verdict"), [(DropsEveryThird, "violated"), (SkipsKnownMembers, "unknown")]
)
def test_a_skip_with_the_usual_acknowledgement_does_not_pass(protocol, verdict):
    assert simulate(scenario(protocol, clients=1, requests=12)).verdict == verdict


STOCK = 450  # more than any run without faults buys


class Shop(Server):
    operations = (("buy",),)

    @staticmethod
    def model(sold, _operation):
        return (sold, "sold out") if sold == STOCK else ((sold or 0) + 1, "ok")

    def on_request(self, request):
        if len(self.log) < STOCK:
            self.log.append(request)
            self.learned(len(self.log) - 1, request)
            self.reply(request, "ok")
        else:
            self.reply(request, "sold out")


def test_a_request_that_changes_nothing_in_the_model_may_skip_the_log():
    run = simulate(scenario(Shop, clients=1, requests=STOCK + 3, think_max="0us"))

    assert run.stats.answered == STOCK + 3
    assert run.verdict == "ok"


class Coordinator(Node):
    """Has a slot for each transaction, and aborts the one that a crash has interrupted."""

    params = {"is_hasty": False, "says": "commit"}  # noqa: RUF012

    def on_start(self):
        if slot := self.storage.pop("open", None):
            self.learned(slot, "abort")
            self.storage[slot] = "abort"

    def on_request(self, request):
        slot = f"{request.client}/{request.number}"
        if slot in self.storage:
            self.reply(request, self.storage[slot])
            return
        self.storage["open"] = slot
        self.set_timer(request, 0.01)
        if self.params["is_hasty"]:
            self.reply(request, self.params["says"])

    def on_timer(self, request):
        self.learned(self.storage.pop("open"), "commit")
        self.reply(request, "commit")


@pytest.mark.parametrize(
    ("params", "verdict"),
    [({}, "ok"), ({"is_hasty": True}, "violated"), ({"is_hasty": True, "says": "seen"}, "ok")],
)
def test_a_reply_must_not_contradict_the_decision_of_its_request(params, verdict, tmp_path):
    keys = {"clients": 1, "requests": 8, "think_min": "20ms", "params": params}
    crash = [{"at": "5ms", "crash": "node-0", "duration": "5ms"}]
    run = simulate(scenario(Coordinator, faults=crash, **keys))
    run.trace.save(tmp_path / "trace.jsonl")

    checked = json.loads(in_process("check", str(tmp_path / "trace.jsonl"), "--json")[1])

    assert "abort" in run.logs[None]["node-0"].values()
    assert run.verdict == checked["verdict"] == verdict


class DecidesOnce(Node):
    def on_request(self, request):
        self.learned(0, "first")
        self.reply(request)


def test_a_single_decision_that_is_learned_again_is_no_log():
    leaves = [{"at": "5ms", "leave": "node-0", "state": "crash"}]
    run = simulate(scenario(DecidesOnce, nodes=3, clients=1, requests=12, faults=leaves))

    assert run.stats.answered >= 12
    assert run.verdict == "ok"
