"""A summary explains the slot that failed: its steps, the broken rule and the reported ballots."""

import re
from dataclasses import dataclass
from typing import NamedTuple

import pytest
import simpy
from failures import assert_explained
from report.scripted_votes import scripted_run
from shell import in_process

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate

ALL = 0, 1, 2


@dataclass(frozen=True)
class Countdown:
    left: int

    def __lt__(self, other):
        return self.left > other.left


def table_of(run):
    return [re.split(" {2,}", line) for line in assert_explained(run).tables[0]]


def overwriting(slot=0, low=1, high=2):
    return [
        (ALL, PromiseMade(low)),
        (ALL, VoteCast(7, low, "elsewhere")),
        ((0, 1), VoteCast(slot, low, "x")),
        ((0,), (slot, "x")),
        (ALL, PromiseMade(high)),
        ((2,), VoteCast(slot, high, "y")),
        ((2,), (slot, "y")),
    ]


@pytest.mark.parametrize("checks", [None, ["agreement"]])
@pytest.mark.parametrize(
    ("slot", "title", "low", "high"),
    [
        (0, "slot 0", 9, 10),
        ("k", "slot 'k'", (-2, "node-1"), (-1, "node-0")),
        (("a", 3), "slot 3 of log 'a'", Countdown(2), Countdown(1)),
    ],
)
def test_the_table_has_the_violated_slot_in_ballot_order(slot, title, low, high, checks):
    assert table_of(scripted_run(overwriting(slot, low, high), checks)) == [
        [title, "node-0", "node-1", "node-2"],
        [repr(low), "x", "x", "promise", "chosen"],
        [repr(high), "promise", "promise", "y"],
    ]


def test_the_step_that_breaks_the_rule_is_shown_with_its_sender():
    told = assert_explained(scripted_run(overwriting(), disks="on", fsync="2ms"))
    (vote,) = [one for one in told.moments if "votes for y" in " ".join(one.texts)]

    assert (vote.call.node, vote.call.message.line) == ("node-2", 5)
    assert vote.call.source in [one.call for one in told.moments]
    assert "✗ violates proposals" in vote.texts


def test_the_head_names_the_step_that_breaks_a_promise_and_its_sender():
    told = assert_explained(scripted_run([(ALL, PromiseMade(2)), ((1,), VoteCast(0, 1, "x"))]))
    (marked,) = [one.call for one in told.moments if "✗ violates promises" in one.texts]

    assert re.findall(r"#(\d+)", told.head[-1]) == [str(marked.number), str(marked.source.number)]


def test_a_vote_that_survives_a_crash_belongs_to_the_step_that_cast_it():
    script = [(ALL, PromiseMade(2)), ((1,), VoteCast(0, 1, "x"))]
    keys = {
        "disks": "on",
        "fsync": "2ms",
        "disk_faults": {"torn": 1},
        "faults": [{"at": "21001us", "crash": "node-1"}],
    }
    runs = (scripted_run(script, seed=seed, **keys) for seed in range(40))
    told = assert_explained(next(run for run in runs if run.first_violation))
    (marked,) = [one.call for one in told.moments if "✗ violates promises" in one.texts]

    assert marked.message.line == 1
    assert marked.lost_output_us is None


def test_long_values_are_shown_where_they_differ():
    first, second = ("x" * 300 + middle + "x" * 300 for middle in ("one", "two"))
    script = [((0, 1), VoteCast(0, 1, first)), ((0,), VoteCast(0, 1, second))]

    legend = " ".join(assert_explained(scripted_run(script)).diagnosis)

    assert re.search("A = …x+one.* B = …x+two", legend)


def test_a_second_value_hides_no_vote_and_looks_different():
    first, second = "x" * 70 + "1", "x" * 70 + "2"
    script = [((0, 1), VoteCast(0, 1, first)), ((0,), VoteCast(0, 1, second))]

    run = scripted_run(script)

    assert table_of(run)[1:] == [["1", "A", "A", "chosen"], ["1, value 2", "B"]]
    assert {f"A = {first!r}", f"B = {second!r}"} <= set(run.explain().splitlines())


def test_a_table_respects_quorums_repeated_votes_and_the_scope_of_promises():
    vote = (0, 1), VoteCast(0, 1, "x", quorum=3)
    script = [(ALL, PromiseMade(1, 0)), (ALL, PromiseMade(5, 1)), vote, vote, ((0,), (0, "x"))]

    assert table_of(scripted_run(script))[1:] == [["1", "x", "x", "promise"]]


def test_a_long_table_keeps_the_ballots_of_the_violation():
    script = [((0,), VoteCast(0, ballot, "x")) for ballot in range(2, 14)]
    script += [((1,), PromiseMade(1)), ((1,), VoteCast(0, 0, "x"))]
    labels = [row[0] for row in table_of(scripted_run(script))]

    assert labels[1:] == ["0", "1", *map(str, range(8, 14)), "… and 6 other ballots"]


def test_a_trace_shows_the_table_without_the_code(tmp_path):
    run, path = (
        scripted_run(overwriting(("a", 3), Countdown(2), Countdown(1))),
        tmp_path / "t.jsonl",
    )
    run.trace.save(path)
    path.write_text(path.read_text().replace("scripted_votes", "missing_module"))
    _, printed, _ = in_process("show", str(path))

    assert "not imported" in printed
    assert "\n".join(assert_explained(run).tables[0]) in printed


class Ok(NamedTuple):
    n: int


@pytest.mark.parametrize("checks", [None, ["agreement"]])
def test_a_disagreement_names_the_value_without_a_quorum(checks):
    script = [((2,), VoteCast(0, 1, "y")), ((0, 1), VoteCast(0, 2, "x"))]
    told = assert_explained(scripted_run([*script, ((0,), (0, "x")), ((1,), (0, "y"))], checks))
    (sentence,) = [one for one in told.head if "without a quorum" in one]
    (learning,) = [one for one in told.moments if "learns 'y'" in " ".join(one.texts)]

    assert re.match("node-1 learned '?y.* only node-2 had voted", sentence)
    assert learning.call.node == "node-1"
    assert ("✗ violates learned-chosen" in learning.texts) == (checks is None)


def test_two_chosen_values_both_have_a_quorum():
    script = [((0, 1), VoteCast(0, 1, "x")), ((2,), VoteCast(0, 2, "y", quorum=1))]
    run = scripted_run([*script, ((0,), (0, "x")), ((1,), (0, "y"))], ["agreement"])

    assert "without a quorum" not in str(assert_explained(run))


def test_votes_for_a_batch_are_not_held_against_its_commands():
    script = [(ALL, VoteCast(0, 1, ("x", "y"))), ((0,), (0, "x")), ((1,), (0, "y"))]

    assert "without a quorum" not in str(assert_explained(scripted_run(script, ["safety"])))


class Busy(Node):
    def run(self):
        self.jobs = simpy.Store(self.env)
        for value in "xy":
            yield self.sleep(0.01, 0.02)
            self.jobs.put(len(self.jobs.items))
            self.unread = self.storage["time"] = self.now
            self.send(self.name, Ok(5))
            self.learned(0, value)


def test_only_the_summary_omits_bookkeeping_and_single_timings():
    scenario = Scenario(protocol=Busy, nodes=1, requests=0, stop_when="horizon")
    run = simulate(scenario, schedule=simulate(scenario, seed=1).schedule)
    told, steps = assert_explained(run), run.explain(node="node-0")

    for detail in ("jobs.items", "unread", "(process "):
        assert (detail in str(told), detail in steps) == (False, True), detail
    assert "storage['time']" in str(told)
    assert str(told).count("override: ") == 1 < len(told.to_json()["faults"])
