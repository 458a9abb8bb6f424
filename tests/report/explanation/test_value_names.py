"""A summary abbreviates values, collections and faults without losing what the violation needs."""

import json
import re
from random import Random
from typing import NamedTuple

import pytest
from failures import assert_explained
from report.shrunk_runs import buggy_keys, shrunk_run

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.story.slot_values import SlotValues
from paxos_des.report.value_text import describe_data
from paxos_des.search import Failure


def steps_of(name):
    """Return the text of each step of a summary."""
    return ["\n".join(one.texts) for one in assert_explained(shrunk_run(name)).moments if one.call]


def test_a_long_promise_shows_where_it_starts():
    text = "\n".join(steps_of("guide-long-promise"))

    assert re.search(r"votes=\(Accept\(ballot=\(1, 'leader-1'\), slot=1, .* more", text)


@pytest.mark.parametrize("name", ["guide-slot-0", "own-votes", "pipelined.first-vote"])
def test_only_the_legend_spells_out_a_value_but_data_keeps_it(name):
    run = shrunk_run(name)
    told = assert_explained(run)
    values = re.fullmatch("A = (.*); B = (.*)", told.head[1]).groups()

    for value in values:
        assert str(told).count(value) == 1
        assert value in run.first_violation.message
        assert value in json.dumps(told.to_json())
    assert not re.search(r"\b[AB]\b", json.dumps(told.to_json()))


def test_a_step_names_the_responses_that_it_counts_and_no_other_variable():
    text = "\n".join(steps_of("serial.duplicate-replies"))

    assert re.search(r"← (acceptor-\d) .*\n(`.*\n)*.*replies = .* from \1 and in this step", text)
    assert set(re.findall(r": (\S+) = .*\(changed in #", text)) == {"replies"}
    assert not re.search("from the inbox|only local variables", text)


def test_a_long_value_that_is_passed_on_is_spelled_out_once():
    keys = buggy_keys("own_caspaxos.NoNextPromise") | {"clients": 1, "requests": 4}
    told = assert_explained(simulate(Scenario.named("own").replace(**keys), schedule=()))
    legend = dict(re.findall(r"\b([A-Z]) = (\[.*?\])", "\n".join(told.head)))
    cells = [(one.call, re.search(r"cell=([A-Z])\b", one.texts[0])) for one in told.moments]
    named = [(call.message.cell, found[1]) for call, found in cells if call and found]

    assert named
    for cell, name in named:
        assert legend[name] == str(list(cell))


def test_many_losses_share_a_line_but_data_keeps_each():
    told = assert_explained(Failure.load(schedule_path("proposes-first-reported-vote")).replay())
    losses = [one for one in told.to_json()["faults"] if one["text"].startswith("fault: lose ")]

    assert re.findall(r"fault: lose (\w+)", str(told)) == [str(len(losses))]


class Vote(NamedTuple):
    slot: int
    value: object


@pytest.mark.parametrize("seed", range(20))
def test_a_shortened_collection_keeps_the_slot_and_its_values(seed):
    random = Random(seed)  # noqa: S311 - seeded
    votes = [Vote(slot, ("put", f"other value {slot}")) for slot in range(random.randint(20, 99))]
    slot, first, second = random.sample(range(len(votes)), 3)
    votes[first], votes[second] = Vote(first, ("put", "wanted")), Vote(second, ("get", "wanted"))
    evidence = SlotValues(slot, [["put", "wanted"], ["get", "wanted"]])
    by_slot = {vote.slot: vote.value for vote in votes}

    for collection in (votes, tuple(votes), frozenset(votes), by_slot, {"nested": Vote(-1, votes)}):
        text = describe_data(collection, 80, evidence=evidence)
        assert (text.count("wanted"), f"value {slot}'" in text) == (2, True), text
        assert text.count("other value") <= 2


class Recovers(Node):
    def on_start(self):
        for slot in range(20):
            self.learned(slot, f"value {slot}")
        for slot in range(20):
            self.recover(slot)

    def recover(self, index):
        self.learned(index, f"value {index % 11}")


def test_a_folded_loop_keeps_the_iterations_of_the_violated_slot():
    listing = simulate(Scenario(protocol=Recovers, nodes=1, requests=0)).explain(1)

    assert "more iterations" in listing
    assert "learns 'value 11' in slot 11" in listing
    assert "learns 'value 0' in slot 11" in listing


@pytest.mark.parametrize("other", ["move piece 11,2 (a)", "move piece 1,12 [a]"])
def test_a_name_stands_only_for_its_own_value(other):
    own = "move piece 1,12 (a)"
    values = SlotValues(0, [own, [own], "another long value"], size=12)

    assert [values.name_of(one) for one in (own, (own,), other, (other,))] == ["A", "B", None, None]
