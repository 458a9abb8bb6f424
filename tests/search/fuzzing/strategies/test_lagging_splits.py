"""Runs that let nodes fall behind, and crash them between two writes while they catch up."""

from dataclasses import dataclass
from itertools import pairwise

import pytest

from paxos_des import Node
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.overrides import fault_of
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies import lagging_splits
from paxos_des.search.fuzzing.strategies.kinds import allowed_kinds
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
KIND = "lagging splits"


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


def lagging_runs(protocol, **keys):
    search = StepFaults(Unnamed(protocol, keys).scenario(), CHECKS)
    return search, [lagging_splits.run_lagging_splits(search, seed) for seed in range(20)]


def faults_in(run, kind):
    return [fault for fault in map(fault_of, run.faults) if fault.kind == kind]


def test_a_bug_that_needs_lag_is_found_and_replays():
    search, runs = lagging_runs(TornBackup)
    failures = {seed: run for seed, run in enumerate(runs) if run.attempt.violation}

    assert len(failures) > 2
    for seed, run in failures.items():
        assert str(search.repeat(run, seed).violation) == str(run.attempt.violation)


def test_its_twin_passes_and_the_methods_of_stored_values_are_not_called():
    _, runs = lagging_runs(Backup)

    assert any(faults_in(run, "crash") for run in runs)
    assert [run.attempt.violation for run in runs] == [None] * len(runs)


def test_no_node_crashes_before_a_write_that_changes_nothing():
    search, runs = lagging_runs(Rewrites)

    assert search.boundaries
    assert not any(faults_in(run, "crash") for run in runs)


@pytest.mark.parametrize(
    ("writes", "has_changed"),
    [
        ([(None, [1]), (1, 2), (None, [1, 2])], False),
        ([(None, []), (0, 1), (None, [])], True),
        ([(None, {"a": 1}), ("a", 1)], False),
        ([(None, 1), (None, True)], True),
        ([(None, [])], False),
    ],
)
def test_a_whole_item_is_compared_with_its_parts(writes, has_changed):
    written = lagging_splits.WrittenValues()
    for key, value in writes:
        written.note((("item", key, value, False),))

    assert written.has_changed() == has_changed


def test_the_faults_keep_the_limits_of_the_nemesis():
    _, runs = lagging_runs(Backup, **{"nemesis.until": "300ms"})

    assert any(faults_in(run, "partition") for run in runs)
    for run in runs:
        crashes, partitions = faults_in(run, "crash"), faults_in(run, "partition")
        assert all(one.at_us + one.duration_us <= 300_000 for one in (*crashes, *partitions))
        assert all(len(one.groups[0]) == 1 for one in partitions)
        for earlier, later in (*pairwise(crashes), *pairwise(partitions)):
            assert earlier.at_us + earlier.duration_us <= later.at_us


@pytest.mark.parametrize(
    "keys",
    [
        {"requests": 0},
        {"disk_faults.torn": 0},
        {"nemesis.without": ["partition"]},
        {"nemesis.every": "1s"},
        {"nemesis.lasts": ["1ms", "100ms"]},
    ],
    ids=str,
)
def test_settings_can_rule_the_kind_out(keys):
    assert KIND in allowed_kinds(Unnamed(Backup, {}).scenario(), "aimed")
    assert KIND not in allowed_kinds(Unnamed(Backup, keys).scenario(), "aimed")


@pytest.mark.quality
@pytest.mark.parametrize("first", [0, 1_000, 2_000])
def test_fuzz_finds_the_bug_within_100_seeds(first):
    seeds = range(first, first + 100)

    assert fuzz(protocol=TornBackup, seeds=seeds, max_failures=1, shrink=False).bugs
