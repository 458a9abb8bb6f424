"""A summary shows both sides of a disagreement, and what a stale reader has last heard."""

import re
from typing import NamedTuple

import pytest
from report.shrunk_runs import buggy_keys, shrunk_run

from experiments.detection.bugs import BUGS
from experiments.detection.proofs import proof_of
from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import schedule_path
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.search import Failure


class Note(NamedTuple):
    word: str
    value: object = None


class Flagged(Node):
    """Two nodes stand, and each wins with one vote, which is too few. Neither calls `believes`.
    Many pings then separate the elections from the decisions.
    """

    def on_start(self):
        self.phase, self.backers, self.pongs, self.entry = "idle", set(), 0, None
        self.partner = {"node-0": "node-2", "node-1": "node-3"}.get(self.name)
        if self.partner:
            self.send(self.peers, Note("stand"))

    def on_message(self, sender, message):
        if message.word == "stand":
            if int(sender[-1]) + 2 == int(self.name[-1]):
                self.send(sender, Note("back"))
        elif message.word == "back":
            self.count(sender)
        elif message.word == "ping":
            self.send(sender, Note("pong"))
        elif self.is_chief():
            self.pongs += 1
            if self.pongs == 5:
                self.entry = f"value of {self.name}"
            if self.pongs < 12:
                self.send(sender, Note("ping"))
            else:
                self.learned(0, self.entry)

    def count(self, sender):
        self.backers.add(sender)
        if len(self.backers) + 1 >= len(self.nodes) // 2:
            self.phase = "chief"
            self.send(sender, Note("ping"))

    def is_chief(self):
        return self.phase == "chief"


class Counted(Flagged):
    """The tally is a number, and the role is a flag."""

    votes, has_won = 1, False

    def count(self, sender):
        self.votes, self.has_won = self.votes + 1, True
        self.send(sender, Note("ping"))

    def is_chief(self):
        return self.has_won


class Sequential(Node):
    """The same in a process, whose role is only its position in the code."""

    def run(self):
        if self.name in ("node-0", "node-1"):
            self.send(self.peers, Note("stand"))
            backer = None
            while backer is None:
                sender, message = yield self.receive(Note)
                backer = sender if message.word == "back" else None
            for number in range(12):
                self.send(backer, Note("ping"))
                yield self.receive(Note)
                if number == 4:
                    self.entry = f"value of {self.name}"
            self.learned(0, self.entry)
        while True:
            sender, message = yield self.receive(Note)
            if message.word == "ping":
                self.send(sender, Note("pong"))
            elif int(sender[-1]) + 2 == int(self.name[-1]):
                self.send(sender, Note("back"))


def found_in(protocol, **keys):
    keys = {"requests": 0, "horizon": "1s", "stop_when": "horizon"} | keys
    run = simulate(Scenario(protocol=protocol, **keys), schedule=())
    assert run.verdict == "violated"
    return explanation_of(run)


@pytest.mark.parametrize("protocol", [Flagged, Counted, Sequential])
def test_each_side_has_its_election_and_the_step_in_which_its_value_appears(protocol):
    found = found_in(protocol, nodes=4).found
    calls = found.calls

    assert [call.message for call in found.elections] == [Note("back")] * 2
    elected = [call.node for call in calls if call.message == Note("back")]
    creating = [it.node for it in calls if it.after.get("entry") != it.before.get("entry")]
    assert sorted(elected) == sorted(creating) == ["node-0", "node-1"]


def test_the_test_of_a_doubtful_quorum_is_quoted_in_an_election():
    moments = found_in(Flagged, nodes=4).moments

    elections = [one for one in moments if one.call and one.call.message == Note("back")]
    assert any("self.backers" in line.text for one in elections for line in one.quoted)


def test_a_raft_summary_has_both_elections_and_the_vote_for_the_second_leader():
    name = "small_raft.EmptyLogVote"
    calls = explanation_of(proof_of(BUGS[name]).replay(buggy_keys(name))).found.calls

    wins = [it for it in calls if (it.before["role"], it.after["role"]) == ("candidate", "leader")]
    first, second = sorted(wins, key=lambda call: call.number)
    assert first.node != second.node
    assert second.source in calls


def test_a_line_is_quoted_in_the_step_in_which_it_runs_for_the_violated_slot():
    told = explanation_of(shrunk_run("starter-lowest-vote-in-second-slot"))

    (step,) = [it for it in told.moments if any("min(" in line.text for line in it.quoted)]
    assert [sent.message.slot for sent in step.call.sent] == [told.story.violated_slot] == [1]


class Recovers(Node):
    """Picks a vote for each of three slots in one step, and learns them later."""

    def on_start(self):
        self.log = {}
        self.set_timer("pick", 0.01)
        self.set_timer("learn", 0.02)

    def on_timer(self, timer):
        votes = {0: ["first"], 1: ["one", "other"], 2: ["last"]}
        if timer == "learn":
            self.learned(1, list(self.log.values())[1])
            return
        for slot, values in votes.items():
            best = min(values) if self.name == "node-0" and len(values) > 0 else max(values)
            self.log[slot] = best


def test_of_a_loop_over_slots_the_iteration_for_the_violated_one_is_quoted():
    text = str(found_in(Recovers, nodes=2))

    assert re.findall(r"`best = .*` gives '(\w+)'", text) == ["other"]


TWO_REQUESTS = {
    "nodes": 2,
    "clients": 1,
    "requests": 2,
    "max_in_flight": 1,
    "think_min": "10ms",
    "think_max": "10ms",
}


def register(state, operation):
    return (state, state) if operation[0] == "get" else (operation[1], None)


def put_then_get(_random, _client, number):
    return ("get",) if number else ("put", "new")


class Cached(Node):
    """A read is answered from a cache that nothing updates. Gossip has no effect on it."""

    operations, model, rounds = put_then_get, register, 0

    def on_start(self):
        for number in range(self.rounds):
            self.send(self.peers, Note("gossip", number))

    def on_message(self, _sender, message):
        self.latest = message.value

    def on_request(self, request):
        self.reply(request, None)


class Gossiping(Cached):
    rounds = 3


def test_a_stale_read_follows_the_last_message_that_its_node_received():
    found = found_in(Gossiping, **TWO_REQUESTS).found

    gossip = [call for call in found.calls if call.is_from_peer]
    assert [(it.node, it.message.value) for it in gossip] == [(found.stale_read.node, 2)]


def test_a_stale_read_says_that_its_node_received_nothing():
    silent, gossiping = (found_in(it, **TWO_REQUESTS) for it in (Cached, Gossiping))

    assert (len(silent.diagnosis), len(gossiping.diagnosis)) == (1, 0)


def test_a_summary_that_explains_an_earlier_broken_rule_ends_with_the_violation():
    run = Failure.load(schedule_path("ignores-accepted-values")).replay()
    found = explanation_of(run).found

    assert found.story.first_broken.time_us < run.first_violation.time_us
    assert max(call.at_us for call in found.calls) == run.first_violation.time_us
