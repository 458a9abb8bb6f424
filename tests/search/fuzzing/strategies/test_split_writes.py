"""Crashes between a handler's writes: the fault, and the search that injects it."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from search.fuzzing.strategies.small_bugs import SYNOD, Ledger
from shell import in_process

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import InputError, ScenarioError
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.plots.plot_runs import run_plots
from paxos_des.search.fuzzing.strategies.plots.plot_tables import SPLIT_WRITES
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults
from paxos_des.testing import UntestedWarning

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


def split_runs(protocol, keys, count):
    search = StepFaults(Unnamed(protocol, keys).scenario(), CHECKS)
    return (run_plots(SPLIT_WRITES, search, number) for number in range(count))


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
    for short in split_runs(SYNOD, {"requests": 0, "nemesis": nemesis}, 16):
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
