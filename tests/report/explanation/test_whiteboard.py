"""A conflict between two ballots is told as a vote, promises, a proposal and another vote."""

import json
import re
from collections import namedtuple
from random import Random
from typing import NamedTuple

import pytest
from failures import assert_explained
from report.shrunk_runs import buggy_keys, shrunk_run

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.story.slot_values import SlotValues
from paxos_des.report.value_text import describe_data
from paxos_des.search import Failure


def steps_of(name):
    """Return the text of each step of a summary."""
    return ["\n".join(one.texts) for one in assert_explained(shrunk_run(name)).moments if one.call]


def test_the_promise_of_the_guides_bug_lacks_the_vote():
    vote, promise, _, proposal, conflict = steps_of("guide-slot-0")

    assert re.match(r"(?s)acceptor-0 .*votes for A in slot 0", vote)
    assert re.match(r"(?s)acceptor-0 .*has voted for A in slot 0.*Promise\(.*votes=\(\)\)", promise)
    assert re.search(r"sends Accept\(.*slot=0, value=B\)", proposal)
    assert re.search(r"(?s)votes for B in slot 0.*✗", conflict)
    assert len(assert_explained(shrunk_run("guide-slot-0")).lines()) <= 30


def test_a_long_promise_shows_where_it_starts():
    promise = steps_of("guide-long-promise")[1]

    assert "has voted for A in slot 0" in promise
    assert re.search(r"votes=\(Accept\(ballot=\(1, 'leader-1'\), slot=1, .* more", promise)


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


def test_a_leaders_own_promise_is_shown_and_a_harmless_restart_is_not():
    text = "\n".join(steps_of("own-votes"))

    assert re.search("node-0 timer election fires\nhas voted for A in slot 1", text)
    assert "is true: self.promises = {'node-0': {}, 'node-1': {}}" in text
    assert "restarts" not in text


def test_without_reports_each_counted_promise_has_the_vote_of_its_sender():
    promises = [step for step in steps_of("pipelined.first-vote") if "sends Promise" in step]
    held = [re.search(r"has votes\[0\] = (Accept\(.*?\))", step)[1] for step in promises]

    assert held == ["Accept(ballot=5, slot=0, value=B)", "Accept(ballot=7, slot=0, value=A)"]
    promises = [re.sub(r"(?m)^`.*", "", step) for step in promises]  # a quote may have it too
    assert all(step.count(vote) == 2 for step, vote in zip(promises, held, strict=True))


def test_a_promise_that_a_restart_erases_is_shown():
    steps = [step for step in steps_of("serial.forgets-promise") if step.startswith("acceptor-0")]

    assert "sends Promise(ballot=(1, 'leader-2')" in steps[0]
    assert "del promised (was (1, 'leader-2'))" in steps[1]
    assert "sends Promise(ballot=(1, 'leader-0')" in steps[2]


def test_a_step_names_the_responses_that_it_counts_and_no_other_variable():
    text = "\n".join(steps_of("serial.duplicate-replies"))

    assert re.search(r"← (acceptor-\d) .*\n(`.*\n)*.*replies = .* from \1 and in this step", text)
    assert set(re.findall(r": (\S+) = .*\(changed in #", text)) == {"replies"}
    assert not re.search("from the inbox|only local variables", text)


def test_the_compaction_before_a_wrong_vote_is_shown():
    steps = steps_of("small_raft.EmptyLogVote")
    place = next(at for at, step in enumerate(steps) if "sends Vote(term=4" in step)

    assert re.search(r"log: \{.*command=A.*\} → \{\}", steps[place - 1])


def test_the_built_in_paxos_is_told_in_the_same_way():
    run = Failure.load(schedule_path("proposes-first-reported-vote")).replay()
    steps = [one for one in assert_explained(run).moments if one.call]

    kinds = ["Accept", "Prepare", "Prepare", "Promise", "Accepted"]
    assert [one.call.kind for one in steps] == kinds
    assert all(one.texts[1].startswith("has votes[0] = ") for one in steps[1:3])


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


Prepare, Promise = namedtuple("Prepare", "ballot slot"), namedtuple("Promise", "ballot vote")  # noqa: PYI024
Accept, Accepted = namedtuple("Accept", "ballot slot value"), namedtuple("Accepted", "ballot slot")  # noqa: PYI024


class Forgetful(Node):
    """Keeps its vote only in memory."""

    def on_message(self, sender, message):
        self.storage["promised"] = message.ballot
        if isinstance(message, Prepare):
            self.report(PromiseMade(message.ballot))
            self.send(sender, Promise(message.ballot, self.vote))
        else:
            self.report(VoteCast(0, message.ballot, message.value))
            self.vote = message.ballot, message.value
            self.send(sender, Accepted(message.ballot, 0))

    def on_start(self):
        self.vote = None

    def report(self, _):
        pass


class Reporting(Forgetful):
    def report(self, what):
        self.emit(what)


class Careless(Node):
    """Ignores the votes in its promises."""

    params = {"second_at": 0.2}  # noqa: RUF012

    def on_start(self):
        self.ballot, self.replies = int(self.name[-1]) + 1, 0
        self.set_timer("go", 0.001 if self.ballot == 1 else self.params["second_at"])

    def on_timer(self, _):
        self.send("acceptor-0", Prepare(self.ballot, 0))

    def on_message(self, sender, message):
        if isinstance(message, Promise):
            self.send(sender, Accept(self.ballot, 0, f"v{self.ballot}"))
        else:
            self.learned(0, f"v{self.ballot}")


def summary_with(acceptor, **keys):
    protocol, nodes = {"acceptor": acceptor, "proposer": Careless}, {"acceptor": 1, "proposer": 2}
    scenario = Scenario(protocol=protocol, nodes=nodes, requests=0, delay="10ms", fsync="5ms")
    return simulate(scenario.replace(**keys), seed=0).explain()


@pytest.mark.parametrize("second_at", [0.028, 0.2])
def test_a_promise_has_the_vote_that_was_not_yet_durable_when_it_was_made(second_at):
    assert "has voted for v1 in slot 0" in summary_with(Reporting, params={"second_at": second_at})


def test_a_vote_is_said_to_have_set_only_the_value_that_it_did_set():
    restart = {"at": "100ms", "crash": "acceptor-0", "duration": "5ms"}

    assert "has vote = (1, 'v1'), set in #" in summary_with(Forgetful)
    assert "has vote = None, changed since #" in summary_with(Forgetful, faults=[restart])


@pytest.mark.parametrize("other", ["move piece 11,2 (a)", "move piece 1,12 [a]"])
def test_a_name_stands_only_for_its_own_value(other):
    own = "move piece 1,12 (a)"
    values = SlotValues(0, [own, [own], "another long value"], size=12)

    assert [values.name_of(one) for one in (own, (own,), other, (other,))] == ["A", "B", None, None]
