"""A shrunk failure stands for the bug that was found: it passes exactly when that bug is fixed."""

import json

import pytest
from shell import assert_refuses, in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink, signature
from paxos_des.testing.failures import assert_fixed


def first_failure(scenario):
    runs = (simulate(scenario, seed=seed) for seed in range(100))
    run = next(run for run in runs if run.verdict == "violated")
    return Failure.of(scenario, run.schedule, run.first_violation.check)


class Selfish(Node):
    def on_start(self):
        self.learned(0, self.name)


class OddSelfish(Selfish):
    cluster_sizes = (3, 5)


@pytest.mark.parametrize(("kind", "size"), [(Selfish, 5), (OddSelfish, 3)])
def test_the_cluster_shrinks_only_to_sizes_that_the_protocol_allows(kind, size, tmp_path):
    file = tmp_path / "failure.json"
    first_failure(Scenario(protocol=kind, nodes=5)).save(file)

    printed = in_process("shrink", str(file))[1]

    assert len(Failure.load(file).scenario.node_names) == size
    assert f"{size} nodes" in printed


class TwoBugs(Node):
    wrong = ()

    def on_request(self, request):
        self.learned(0, "right")
        assert request.number not in self.wrong
        self.reply(request)


@pytest.fixture
def swapped(tmp_path, monkeypatch):
    """A file whose small failure shows the common bug; the one that was found has both."""
    monkeypatch.setattr("paxos_des.search.fixes.verdict.SIMILAR_EVENTS", 1_000)
    monkeypatch.setattr(TwoBugs, "wrong", (7,))
    found = first_failure(Scenario(protocol=TwoBugs, requests=9, max_in_flight=1))
    monkeypatch.setattr(TwoBugs, "wrong", (0, 7))
    small = shrink(found).failure
    assert (small.scenario.requests, small.original) == (1, found)
    small.save(tmp_path / "failure.json")
    assert Failure.load(tmp_path / "failure.json") == small
    return tmp_path / "failure.json"


def test_a_replay_passes_only_if_the_schedule_that_was_found_does(swapped):
    TwoBugs.wrong = (7,)
    with pytest.raises(AssertionError, match="by the original, unshrunk schedule"):
        assert_fixed(swapped)
    assert in_process("shrink", str(swapped))[0] == 0
    assert Failure.load(swapped).scenario.requests == 8

    TwoBugs.wrong = ()  # which changes no source file
    document = json.loads(swapped.read_text())
    swapped.write_text(json.dumps(document | {"found": document["found"] | {"fixed": True}}))
    assert_fixed(swapped)


@pytest.mark.parametrize("end", [0, 40, -4])
def test_a_damaged_original_is_refused(swapped, end):
    document = json.loads(swapped.read_text())
    swapped.write_text(json.dumps(document | {"original": document["original"][:end]}))

    assert_refuses("original: expected a compressed failure", in_process("replay", str(swapped)))


class Expiring(Node):
    """Correct if its timers fire within their ranges, and `longest` is below 0.18 s."""

    longest = 0.199

    def on_start(self):
        self.holds = True
        self.set_timer("give up", 0.1, self.longest)
        self.set_timer("expired", 0.18)

    def on_timer(self, name):
        assert name == "give up" or not self.holds
        self.holds = False


def test_a_timer_stays_within_its_range():
    small = shrink(first_failure(Scenario(protocol=Expiring, nodes=1))).failure

    assert [one.answer for one in small.schedule] == [190_000]  # 200 ms would be rounder


class TwoLines(Node):
    def on_start(self):
        self.set_timer("tick", 0.1, 0.2)

    def on_timer(self, _):
        assert self.now > 0.11
        assert self.now < 0.11


def test_two_assertions_of_one_function_stay_apart():
    scenario = Scenario(protocol=TwoLines, nodes=1)
    late, early = first_failure(scenario), Failure.of(scenario, (), "no-exceptions")

    assert shrink(late).failure.message == late.message != early.message
    assert signature(late) != signature(early)
