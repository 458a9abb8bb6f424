"""Crashes between a handler's writes: the fault, and the search that injects it."""

from collections import namedtuple
from functools import partial
from itertools import pairwise

import pytest
from hypothesis import Phase, given, seed, settings
from hypothesis import strategies as st
from shell import in_process

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import InputError, ScenarioError
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies import split_writes
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults, quick_run
from paxos_des.testing import UntestedWarning, runs, scenarios

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


class Writer(Node):
    """Makes several writes in one handler, and sends a message after each."""

    params = {"writes": 3}  # noqa: RUF012

    def run(self):
        if self.storage:
            self.reached(f"kept {''.join(self.storage)}")
        elif self.name == "node-0":
            yield self.sleep(0.01)
            for item in "abcde"[: self.params["writes"]]:
                self.storage[item] = 1
                self.send("node-1", item)
        while True:
            _, item = yield self.receive()
            self.reached(f"got {item}")


def split(writes, kept, fsync="1ms", **options):
    crash = {"at": "5ms", "crash": "node-0", "when": "between-writes", "writes": kept, **options}
    keys = {"requests": 0, "horizon": "100ms", "stop_when": "horizon", "fsync": fsync}
    return simulate(Scenario(protocol=Writer, params={"writes": writes}, faults=[crash], **keys))


@settings(max_examples=40, derandomize=True, deadline=None)
@given(
    st.integers(1, 5),
    st.integers(1, 4),
    st.sampled_from(["0us", "1ms", "uniform 0us 5ms"]),
    st.sampled_from([{}, {"duration": "50ms"}]),
)
def test_exactly_the_first_writes_and_their_messages_survive(writes, kept, fsync, options):
    items = "abcde"[: min(writes, kept)]
    restart = {f"kept {items}"} if kept < writes else set()

    reached = split(writes, kept, fsync, **options).reached

    assert set(reached) == {f"got {item}" for item in items} | restart


@pytest.mark.parametrize(
    ("duration", "kept", "words"),
    [
        ("50ms", "ab", "keeps its writes of a and b, but loses its write of c"),
        ("6200us", "a", "keeps its write of a, but loses its writes of b and c"),
    ],
)
def test_the_summary_says_which_writes_survived(duration, kept, words):
    run = split(3, 2, duration=duration)

    assert f"kept {kept}" in run.reached
    assert words in run.words.faults[0]


def test_a_crash_that_finds_too_few_writes_is_reported():
    with pytest.warns(UntestedWarning, match="3 or more writes"):
        split(2, 2)


def test_other_crashes_take_no_number_of_writes():
    with pytest.raises(ScenarioError, match="between-writes"):
        split(3, 2, when="now")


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
with_twins = pytest.mark.parametrize(
    ("buggy", "correct", "keys"),
    [
        (TornLedger, Ledger, {"nodes": 1}),
        (SYNOD | {"acceptor": TornAcceptor}, SYNOD, {"requests": 0}),
    ],
    ids=["ledger", "synod"],
)


def split_runs(protocol, keys, count):
    """Yield runs with such crashes, each with a function that replays it."""
    search = StepFaults(Unnamed(protocol, keys).scenario(), CHECKS)
    for number in range(4):
        quick_run(search, number)
    for number in range(count):
        short = split_writes.run_split_writes(search, number)
        yield short, partial(search.repeat, short, number)


@with_twins
def test_only_the_buggy_twin_fails_and_its_failures_replay(buggy, correct, keys):
    failures = [run for run in split_runs(buggy, keys, 24) if run[0].attempt.violation]

    assert failures
    for short, replay in failures:
        assert str(replay().violation) == str(short.attempt.violation)
    assert not any(short.attempt.violation for short, _ in split_runs(correct, keys, 24))


class ReportsOnce(Node):
    """Makes an unrelated write between storing its promise or vote and reporting it."""

    def run(self):
        steps = {
            "promise 1": PromiseMade(1),
            "promise 2": PromiseMade(2),
            "vote": VoteCast(0, 2, "x"),
        }
        for item, report in steps.items() if self.name != "node-2" else ():
            if item not in self.storage:
                yield self.sleep(0.01 if self.name == "node-0" else 0.009)
                self.storage[item] = True
                self.storage["last"] = item
                self.emit(report)
        yield self.sleep(0.1)
        self.learned(0, "x")
        self.learned(1, "without votes")


@pytest.mark.parametrize("at", ["15ms", "25ms"])
def test_a_report_that_a_split_loses_causes_no_false_alarm(at, tmp_path):
    crash = {"at": at, "crash": "node-0", "when": "between-writes"}

    run = simulate(Scenario(protocol=ReportsOnce, nodes=3, requests=0, faults=[crash]))
    run.trace.save(tmp_path / "trace.jsonl")

    assert run.first_violation.message.startswith("slot 1: ")
    assert "slot 1: " in in_process("check", str(tmp_path / "trace.jsonl"))[1]


@pytest.mark.parametrize("every_us", [1_000, 80_000])
def test_the_crashes_keep_the_limits_of_the_nemesis(every_us):
    nemesis = {"kinds": ["crash", "pause"], "every": f"{every_us}us", "until": "400ms"}
    splits = 0
    for short, _ in split_runs(SYNOD, {"requests": 0, "nemesis": nemesis}, 16):
        faults = [fault_of(override) for override in short.faults]
        splits += sum(fault.when == "between-writes" for fault in faults)
        assert all(fault.at_us + fault.duration_us <= 400_000 for fault in faults)
        for earlier, later in pairwise(faults):
            assert earlier.at_us + earlier.duration_us <= later.at_us
            assert earlier.at_us // every_us < later.at_us // every_us

    assert splits


@pytest.mark.parametrize(
    ("keys", "is_allowed"),
    [
        ({}, True),
        ({"disk_faults.torn": 0.1}, True),
        ({"disk_faults.torn": 0}, False),
        ({"nemesis.kinds": ["pause"]}, False),
        ({"nemesis.without": ["crash"]}, False),
    ],
    ids=str,
)
def test_settings_can_rule_the_crashes_out(keys, is_allowed):
    search = CoverageGuided(Unnamed(Ledger, {"nodes": 1, **keys}).scenario(), CHECKS)

    kinds = {search.attempt_aimed(number).kind for number in range(24)}

    assert ("split writes" in kinds) == is_allowed


def test_a_search_without_them_says_so_and_is_not_resumed_with_them(tmp_path):
    report = fuzz(protocol=Ledger, nodes=1, seeds=1, folder=tmp_path, disk_faults={"torn": 0})

    assert report.ruled_out["split writes"] == ["disk_faults"]
    with pytest.raises(InputError, match="splits writes"):
        fuzz(protocol=Ledger, nodes=1, seeds=1, folder=tmp_path)


@pytest.mark.quality
@with_twins
@pytest.mark.parametrize("first", [0, 1_000, 2_000])
def test_fuzz_finds_the_bug_within_100_seeds(buggy, correct, keys, first):
    seeds = range(first, first + 100)

    [bug] = fuzz(protocol=buggy, seeds=seeds, max_failures=1, **keys).bugs

    fixed = bug.failure.scenario.replace(protocol=correct)
    assert simulate(fixed, schedule=bug.failure.schedule).first_violation is None
    assert fuzz(protocol=correct, seeds=seeds, **keys).verdict == "ok"


@pytest.mark.quality
@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": TornLedger, "nodes": 1},
        {"protocol": SYNOD | {"acceptor": TornAcceptor}, "requests": 0},
    ],
    ids=["ledger", "synod"],
)
@pytest.mark.parametrize("first", range(3))
def test_hypothesis_finds_the_bug_within_100_examples(keys, first):
    class Found(BaseException):
        """Ends the test without shrinking."""

    @seed(first)
    @settings(max_examples=100, database=None, phases=[Phase.generate])
    @given(runs(scenarios(**keys)))
    def search(run):
        if run.first_violation:
            raise Found

    with pytest.raises(Found):
        search()
