"""A search reaches every timer of a protocol, and its measured time scale only adds runs."""

import json
import warnings
from typing import ClassVar

import pytest
from hypothesis import Phase, given, settings
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.search import Failure, fuzz, replay_failure
from paxos_des.testing import SafetyViolation, assert_safe, runs

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
HOUR = 3_600
SMALL = {"nodes": 1, "clients": 1, "requests": 8}
FIND = {"max_failures": 1, "shrink": False, **SMALL}
FEW = settings(max_examples=3, derandomize=True, database=None, phases=[Phase.generate])


class Numbers(Node):
    """Gives each request the next slot. With `forgets`, its slow job makes it reuse slots."""

    params: ClassVar = {"forgets": True}

    def on_start(self):
        self.forgets = self.params["forgets"]
        self.set_timer("tick", 0.2)
        self.start_job()

    def start_job(self):
        self.set_timer("job", HOUR)

    def on_timer(self, timer):
        if timer == "tick":
            self.set_timer("tick", 0.2)
        else:
            self.job()

    def job(self):
        if self.forgets:
            self.storage["next"] = 0

    def on_request(self, request):
        slot = self.storage.get("next", 0)
        self.storage["next"] = slot + 1
        self.learned(slot, request)
        self.reply(request)


class WithTimeout(Numbers):
    def start_job(self):
        self.env.process(self.wait())

    def wait(self):
        yield self.env.timeout(60)
        self.job()


class AfterRestart(Numbers):
    def start_job(self):
        if self.storage.get("has_started"):
            self.set_timer("job", 600)
        self.storage["has_started"] = True


class InTwoSteps(Numbers):
    def start_job(self):
        self.set_timer("first", 30)

    def on_timer(self, timer):
        if timer == "first":
            self.set_timer("job", HOUR)
        else:
            super().on_timer(timer)


class ByTheClock(Numbers):
    def start_job(self):
        self.started = self.now

    def on_timer(self, timer):
        super().on_timer(timer)
        if self.now > self.started + HOUR:
            self.job()


class Hangs(Numbers):
    def job(self):
        self.storage["is_busy"] = True

    def on_request(self, request):
        if not self.storage.get("is_busy"):
            super().on_request(request)


def failing_time_us(protocol):
    (bug,) = fuzz(protocol=protocol, seeds=100, **FIND).bugs
    return bug.failure.time_us


@pytest.mark.parametrize("protocol", [WithTimeout, ByTheClock])
def test_a_bug_behind_any_kind_of_timeout_is_found(protocol):
    assert failing_time_us(protocol) >= 60_000_000


def test_a_timer_that_only_a_fault_sets_is_reached():
    assert failing_time_us(AfterRestart) >= 600_000_000


def test_a_timer_that_another_slow_timer_sets_is_reached():
    assert failing_time_us(InTwoSteps) >= HOUR * 1_000_000


def test_a_stall_behind_a_slow_timer_is_found():
    report = fuzz(protocol=Hangs, seeds=40, checks=["liveness"], **FIND)

    assert report.stuck == 1


def test_a_correct_protocol_passes_without_a_warning_and_the_report_counts_the_pauses():
    name = Scenario(protocol=Numbers, **SMALL).protocol
    words = "fuzz", "--protocol", name, "--seeds=20", "--jobs=1", "--set=params.forgets=false"
    words += "--set=nodes=1", "--set=clients=1"

    document = json.loads(in_process(*words, "--json")[1])
    (row,) = (one for one in in_process(*words)[1].splitlines() if one.startswith("pauses"))

    kinds = document["kinds"]
    assert (document["verdict"], document["diagnostics"]) == ("ok", [])
    assert int(row.split()[1]) == kinds["long pauses"] + kinds["liveness after pauses"]


def test_the_failure_shrinks_and_replays(tmp_path):
    (bug,) = fuzz(protocol=Numbers, seeds=40, max_failures=1, **SMALL).bugs
    bug.failure.save(tmp_path / "found.json")

    failure = Failure.load(tmp_path / "found.json", trust=True)
    assert (failure.scenario.nemesis, len(failure.scenario.faults)) == (None, 1)
    assert replay_failure(failure).verdict == "violated"


@pytest.mark.parametrize(
    "keys",
    [
        {"horizon": "20s"},
        {"nemesis.from": "0s", "nemesis.until": "6s"},
        {"time_scale": 1, "liveness_deadline": "10s"},
    ],
    ids=str,
)
def test_harmless_keys_keep_the_pauses(keys):
    assert fuzz(protocol=Numbers, seeds=40, **FIND, **keys).verdict == "violated"


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("nemesis.lasts", ["1ms", "400ms"]),
        ("nemesis.lasts", ["1ms", "500ms"]),
        ("nemesis.kinds", ["crash"]),
    ],
)
def test_a_key_that_rules_out_the_pauses_is_named(key, value):
    report = fuzz(protocol=Numbers, seeds=20, **FIND, **{key: value})

    assert (report.verdict, report.ruled_out["long pauses"]) == ("ok", [key])
    assert "long-timer" in {one.kind for one in report.diagnostics}


def is_safe(run):
    assert_safe(run)


def test_hypothesis_reaches_the_timer():
    with pytest.raises(SafetyViolation):
        FEW(given(runs("own", protocol=Numbers, **SMALL))(is_safe))()


def test_hypothesis_does_not_warn_of_a_timer_that_it_reaches():
    examples = runs("own", protocol=Numbers, params={"forgets": False}, **SMALL)

    with warnings.catch_warnings(record=True, action="always") as said:
        FEW(given(examples)(is_safe))()

    assert "long-timer" not in {one.message.diagnostic.kind for one in said}


class CatchesUp(Numbers):
    """After a pause, it handles each tick that it has missed."""

    def start_job(self):
        self.due = self.now

    def on_timer(self, timer):
        self.due += 0.2
        self.set_timer(timer, max(0, self.due - self.now))


@pytest.mark.unbudgeted("fixed bug")
def test_a_protocol_that_makes_up_for_missed_ticks_is_not_blamed():
    report = fuzz(protocol=CatchesUp, seeds=40, **FIND)

    assert report.verdict == "ok"
    assert report.kinds["long pauses"] > 0


class Resends(Numbers):
    """Sends each request to its backups at a fixed rate, until one of them has it."""

    nodes_needed = 3
    period = 0.05

    def on_start(self):
        self.acked = set()
        super().on_start()

    def on_request(self, request):
        if self.name == "node-0":
            self.env.process(self.replicate(request))
        else:
            self.redirect(request, "node-0")

    def replicate(self, request):
        due = self.now
        while request not in self.acked:
            self.send(self.peers, ("copy", request))
            due += self.period
            yield self.env.timeout(max(0, due - self.now))
        super().on_request(request)

    def on_message(self, sender, message):
        kind, request = message
        if kind == "copy":
            self.send(sender, ("ack", request))
        else:
            self.acked.add(request)


class Echoes(Numbers):
    """Its slow job starts a real storm."""

    def start_job(self):
        self.started = self.now
        super().start_job()

    def job(self):
        self.send(self.name, "echo")

    def on_message(self, sender, message):
        self.send(sender, message)
        self.send(sender, message)


THREE = {"nodes": 3, "clients": 1, "requests": 8, "event_limit": 5_000}
CORRECT = {"params": {"forgets": False}}


def test_a_loop_that_catches_up_only_while_a_request_waits_is_not_blamed():
    report = fuzz(protocol=Resends, seeds=16, nodes=3, think_max="0s", event_limit=5_000, **CORRECT)

    assert (report.verdict, report.unknown) == ("ok", 0)
    assert report.kinds["long pauses"] > 0


def test_hypothesis_does_not_blame_a_loop_that_catches_up():
    FEW(given(runs("own", protocol=Resends, **THREE, **CORRECT))(is_safe))()


def test_a_slow_timer_is_reached_beside_a_loop_that_catches_up():
    (bug,) = fuzz(protocol=Resends, seeds=100, max_failures=1, shrink=False, **THREE).bugs

    assert (bug.failure.check, bug.failure.time_us >= HOUR * 1_000_000) == ("agreement", True)


def test_a_storm_that_a_slow_timer_starts_is_found():
    (bug,) = fuzz(protocol=Echoes, seeds=20, event_limit=5_000, **FIND).bugs

    assert bug.failure.violation.runaway == "event_limit"
    assert bug.failure.replay().first_violation.runaway == "event_limit"


def test_a_pause_that_is_too_short_for_a_timer_does_not_silence_its_warning():
    class CatchesUpWithJob(CatchesUp):
        def start_job(self):
            super().start_job()
            self.set_timer("job", HOUR)

    report = fuzz(protocol=CatchesUpWithJob, seeds=8, **FIND)

    assert "long-timer" in {one.kind for one in report.diagnostics}


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.usefixtures("few_similar_runs")
def test_the_search_of_a_replay_does_not_blame_a_loop_that_catches_up(monkeypatch):
    (bug,) = fuzz(protocol=Resends, seeds=100, max_failures=1, shrink=False, **THREE).bugs
    monkeypatch.setattr(Resends, "job", lambda _: None)

    replayed = replay_failure(bug.failure)

    assert replayed.verdict == "ok", replayed


class WaitsForAnHour(Numbers):
    """After a restart, it serves nobody until its old lease has expired."""

    def start_job(self):
        self.is_waiting = self.storage.get("has_started", False)
        self.storage["has_started"] = True
        self.set_timer("job", 1000 * HOUR)

    def job(self):
        self.is_waiting = False

    def on_request(self, request):
        if not self.is_waiting:
            super().on_request(request)


@pytest.mark.usefixtures("stalls_confirmed")
def test_a_stall_that_a_slow_timer_ends_is_unknown(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.patience.CONFIRMING_EVENTS", 1_000)

    report = fuzz(protocol=WaitsForAnHour, seeds=2, checks=["liveness"], **FIND)

    assert (report.verdict, report.stuck, report.late) == ("unknown", 0, 0)
    assert report.unconfirmed_stalls


class Repairs(Node):
    """Its only regular messages are slow, but a request waits just 200 ms for the peers."""

    def on_start(self):
        self.waiting = set()
        self.on_timer("repair")

    def on_timer(self, timer):
        if timer == "repair":
            self.send(self.peers, ("repair", None))
            self.set_timer("repair", 60)
        self.waiting.discard(timer)

    def on_request(self, request):
        self.waiting.add(request)
        self.set_timer(request, 0.2)
        self.send(self.peers, ("ask", request))

    def on_message(self, sender, message):
        kind, request = message
        if kind == "ask":
            self.send(sender, ("ack", request))
        elif request in self.waiting:
            self.learned((request.client, request.number), request)
            self.reply(request)


def test_a_slow_background_job_neither_slows_the_network_nor_takes_all_seeds():
    report = fuzz(protocol=Repairs, seeds=16, nodes=3, requests=6)

    assert (report.verdict, report.unknown) == ("ok", 0)
    assert report.time_scale > 100
    assert report.scenario.delay == Scenario.named("own").delay
    assert 0 < report.kinds["unscaled"] <= 16 / 2


def test_a_scale_that_the_user_has_set_applies_to_all_runs():
    report = fuzz(protocol=Repairs, seeds=12, nodes=3, requests=6, time_scale=5)

    assert (report.kinds["unscaled"], report.ruled_out["unscaled"]) == (0, ["time_scale"])
