"""Each kind of run that a replay tries, or does not count, decides the verdict after one change."""

import os
from dataclasses import dataclass, replace

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure
from paxos_des.search.failures.searched import BEFORE_VARYING
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.sim.choices import Choice

FAILS = {
    "always": lambda _: True,
    "never": lambda _: False,
    "just after 1 s": lambda node: 1 < node.now < 1.1,
    "just after 5 s": lambda node: 5 < node.now < 5.5,
    "at 1 s by chance": lambda node: node.now == 1 and node.random.random() > 0.6,
    "at 1 s": lambda node: node.now == 1,
    "at 11 s": lambda node: node.now == 11,
    "late after a restart": lambda node: node.has_restarted and 1.5 < node.now < 2,
    "on a second node": lambda node: node.name == "node-1",
    "never, but names its process": lambda node: node.emit(os.getpid()),
}


class Alarm(Node):
    params = {"fails": "always", "latest": 10_000}  # noqa: RUF012 - copied
    has_restarted = False

    def on_start(self):
        self.set_timer("alarm", 0.5, self.params["latest"])

    def on_restart(self):
        self.has_restarted = True
        self.on_start()

    def on_timer(self, timer):
        assert not FAILS[self.params["fails"]](self)
        if timer == "alarm":
            self.set_timer("again", 10)


def failure_at(seconds, *faults, **keys):
    scenario = Scenario(protocol=Alarm, nodes=1, requests=0, stop_when="horizon", **keys)
    drawn = simulate(scenario, seed=0, schedule=faults).schedule
    timers = [Choice(one.key, seconds * 10**6) for one in drawn if one.key.kind == "timer"]
    return Failure.of(scenario, (*faults, *timers), "no-exceptions")


def changed(failure, **params):
    scenario = failure.scenario.replace(params={**dict(failure.scenario.params), **params})
    original = failure.original and changed(failure.original, **params)
    return replace(failure, scenario=scenario, original=original)


@pytest.fixture(autouse=True)
def _few_runs(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fixes.verdict.SIMILAR_EVENTS", 15_000)


@pytest.mark.parametrize(
    "fails", ["just after 1 s", "just after 5 s", "at 1 s by chance", "at 11 s"]
)
def test_a_bug_near_the_shrunk_run_or_the_one_that_was_found_is_no_fix(fails):
    failure = replace(failure_at(1, horizon="2s"), original=failure_at(5, horizon="20s"))

    assert replay_failure(changed(failure, fails=fails)).verdict == "violated"


def test_a_bug_with_the_same_faults_and_other_times_is_no_fix():
    crash = injection(0, Fault(1, "crash", ("node-0",), duration_us=1).to_text())
    failure = failure_at(1, crash, disks="on", horizon="2s", params={"latest": 2})

    assert replay_failure(changed(failure, fails="late after a restart")).verdict == "violated"


def test_a_bug_in_the_scenario_that_was_searched_is_no_fix():
    failure = failure_at(1, horizon="2s", params={"latest": 2})
    failure = replace(failure, found={BEFORE_VARYING: {"nodes": 2}})

    assert replay_failure(changed(failure, fails="on a second node")).verdict == "violated"


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("fails", "verdict"), [("never", "ok"), ("never, but names its process", "unknown")]
)
def test_a_fix_has_to_be_reproducible(fails, verdict):
    assert replay_failure(changed(failure_at(1, horizon="2s"), fails=fails)).verdict == verdict


def test_no_override_moves_a_timer_out_of_the_range_of_a_fix():
    fixed = changed(failure_at(1, horizon="2s"), fails="at 1 s", latest=0.9)

    assert replay_failure(fixed).verdict == "ok"


@dataclass(frozen=True)
class Hello:
    pass


class NeedsAllToStart(Node):
    params = {"is_fixed": False}  # noqa: RUF012 - copied
    greetings = 0

    def on_start(self):
        self.set_timer("greet", 0, 0.2)
        self.set_timer("start", 1)

    def on_message(self, _sender, _message):
        self.greetings += 1

    def on_timer(self, timer):
        if timer == "greet":
            self.send(self.peers, Hello())
        else:
            assert self.params["is_fixed"]
            assert self.greetings == len(self.peers)


def test_a_fix_need_not_start_without_a_node_that_shrinking_has_made_leave_early():
    def leaving(at):
        scenario = Scenario(
            protocol=NeedsAllToStart, nodes=3, requests=0, stop_when="horizon", horizon="2s",
            faults=[{"at": at, "leave": "node-2", "state": "crash"}],
        )  # fmt: skip
        return Failure.of(scenario, (), "no-exceptions")

    failure = replace(leaving("100ms"), original=leaving("500ms"))

    replayed = replay_failure(changed(failure, is_fixed=True))
    assert replayed.verdict == "ok", replayed.reason
