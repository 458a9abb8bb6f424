"""`waits=False`: a message leaves before earlier writes are durable."""

from pathlib import Path
from typing import NamedTuple

import pytest
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from node.runtime import early_nodes
from programs import scenario_of
from sizes import sized

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accepted, Nack, Prepare
from paxos_des.report.timeline import with_deliveries
from paxos_des.search import Failure
from paxos_des.search.exploring import explore
from paxos_des.search.fuzzing.fuzz import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process")

OWN = Scenario.named("own")


class Note(NamedTuple):
    text: str


class Writer(Node):
    def on_start(self):
        if self.name == "node-0":
            self.set_timer("write", 0.1)

    def on_restart(self):
        pass

    def on_timer(self, _):
        self.storage["x"] = 1
        self.send(self.peers, Note("held"))
        self.send(self.peers, Note("early"), waits=False)
        self.send(self.name, Note("saved"))

    def on_message(self, sender, message):
        pass


def run_of(kind=Writer, **keys):
    usual = {"nodes": 2, "requests": 0, "delay": "5ms", "fsync": "20ms", "horizon": "1s"}
    return simulate(Scenario(protocol=kind, **usual | keys), record="trace")


def arrivals(run):
    handled = (one for one in with_deliveries(run.trace) if one["event"] == "deliver")
    return [(one["message"].get("text"), one["time_us"]) for one in handled]


def lost_writes(run):
    return [one["what"] for one in run.trace if one["event"] == "emit"]


@pytest.mark.parametrize("transport", ["datagram", "ordered"])
def test_an_early_message_overtakes_those_that_wait(transport):
    run = run_of(transport=transport)

    assert arrivals(run) == [("early", 105_000), ("saved", 120_001), ("held", 125_000)]


def test_without_a_pending_write_it_is_an_ordinary_message():
    assert arrivals(run_of(fsync="0us")) == [
        ("saved", 100_001),
        ("held", 105_000),
        ("early", 105_000),
    ]


@pytest.mark.parametrize(
    "crash",
    [{"at": "101ms"}, {"at": "1ms", "when": "before-durable"}, {"at": "1ms", "when": "after-send"}],
)
def test_a_crash_loses_the_write_but_not_the_message(crash):
    run = run_of(faults=[{"crash": "node-0", "duration": "200ms", **crash}])

    assert arrivals(run) == [("early", 105_000)]
    assert lost_writes(run) == [
        {"type": "LostWrite", "items": ["x"], "sent": "Note", "to": ["node-1"]}
    ]


@pytest.mark.parametrize("at", ["115ms", "121ms"])
def test_a_write_that_the_disk_keeps_is_not_reported_as_lost(at):
    run = run_of(faults=[{"crash": "node-0", "at": at, "duration": "1ms"}])

    assert [one["item"] for one in run.trace if one["event"] == "durable"] == ["x"]
    assert lost_writes(run) == []


def test_after_a_reset_an_early_message_uses_the_next_connection():
    class Reconnecting(Writer):
        def on_connection_reset(self, peer):
            if self.name == "node-0":
                self.send(peer, Note("again"), waits=False)

    reset = {"at": "106ms", "reset": ["node-0", "node-1"]}
    run = run_of(Reconnecting, transport="ordered", faults=[reset])

    assert [text for text, _ in arrivals(run) if text] == ["early", "again", "saved"]


class Answering(Node):
    params = {"waits": True, "redirects": False}  # noqa: RUF012 - copied

    def on_request(self, request):
        self.storage["x"] = request.number
        if self.params["redirects"]:
            self.redirect(request, self.name, waits=self.params["waits"])
        else:
            self.reply(request, waits=self.params["waits"])


class Hosted(Program):
    packages, params = (), Answering.params
    on_request = Answering.on_request


@pytest.mark.parametrize("kind", [Answering, Hosted])
@pytest.mark.parametrize("redirects", [False, True])
@pytest.mark.parametrize(("waits", "held_us"), [(True, 20_000), (False, 0)])
def test_an_answer_to_a_client_need_not_wait(kind, redirects, waits, held_us):
    keys = {"requests": 1, "delay": "5ms", "fsync": "20ms", "horizon": "60ms"}
    scenario = scenario_of(kind, params={"waits": waits, "redirects": redirects}, **keys)

    trace = simulate(scenario, record="trace").trace

    request, answer, *_ = (one["time_us"] for one in trace if one["event"] == "send")
    assert answer - request == 5_000 + held_us


def test_waits_is_true_or_false():
    class Mistaken(Writer):
        def on_timer(self, _):
            self.send(self.peers, Note("one"), Note("two"))

    assert "waits: expected True or False" in run_of(Mistaken).first_violation.message


class Voter(Node):
    params = {"waits": True}  # noqa: RUF012 - copied

    def on_start(self):
        if self.name != "node-0":
            self.send("node-0", Note(self.name))

    def on_message(self, sender, message):
        if self.name != "node-0":
            self.learned(0, message.text)
        elif "vote" not in self.storage:
            self.storage["vote"] = sender
            self.send(sender, message, waits=self.params["waits"])


def test_explore_finds_a_vote_that_leaves_before_it_is_durable():
    correct = Scenario(protocol=Voter, requests=0)

    found = explore(correct.replace(params={"waits": False}), crashes=1)

    assert found.failure.replay().first_violation.check == "agreement"
    assert explore(correct, crashes=1).verdict == "ok"


def test_explore_says_which_lost_writes_it_does_not_cover():
    def is_said(crashes):
        found = explore(Scenario(protocol=Writer, requests=0), crashes=crashes, timeouts=1)
        return any("waits=False" in one for one in found.scope.not_covered)

    assert (is_said(1), is_said(0)) == (True, False)


class EarlyAccepted(Acceptor):
    early = Accepted

    def send(self, to, message):
        super().send(to, message, waits=not isinstance(message, self.early))


class EarlyNack(EarlyAccepted):
    early = Nack


class EarlyLeader(Leader):
    def send(self, to, message):
        super().send(to, message, waits=isinstance(message, Prepare))


def test_the_checks_of_paxos_object_only_to_what_has_to_wait():
    crashes = {"kinds": ["crash"], "every": "20ms", "until": "300ms", "bounded": "yes"}
    duel = Scenario.named("duel").replace(fsync="uniform 1ms 30ms", nemesis=crashes, requests=8)

    assert fuzz(duel.replace(protocol=EarlyAccepted), range(20), shrink=False).bugs
    for correct in (EarlyNack, EarlyLeader):
        assert not fuzz(duel.replace(protocol=correct), range(15), shrink=False).bugs


@pytest.mark.sampled(every=4)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize(
    ("name", "twin", "sent"),
    [
        ("EarlyVote", "EarlyRefusal", "Vote"),
        ("EarlyAcknowledgement", "EarlyRefusal", "Appended"),
        ("CountsItselfAtOnce", "ParallelLeader", "AppendEntries"),
        ("RepliesBeforeMajority", "EarlyReply", ""),
    ],
)
@saved_and_searched
def test_fuzz_finds_the_bug_and_names_the_lost_write(find, name, twin, sent):
    bug = Bug(OWN.replace(protocol=getattr(early_nodes, name)), getattr(early_nodes, twin))

    stored = Path(__file__).with_name("failures") / f"{name}.json"
    if stored.exists() and sized(ci=True, full=False):  # its search takes a minute
        failure = Failure.load(stored, trust=True)
    else:
        failure = find(bug, seeds=3_000)

    assert f"which its {sent}" in " ".join(failure.words().overrides)
    assert_needs_its_bug(failure, bug.twin)


@pytest.mark.parametrize("twin", ["EarlyRefusal", "ParallelLeader", "EarlyReply"])
def test_fuzz_finds_nothing_in_a_correct_twin(twin):
    seeds = range(sized(ci=15, full=500))

    assert fuzz(OWN.replace(protocol=getattr(early_nodes, twin)), seeds).verdict == "ok"
