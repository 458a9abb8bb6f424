"""Checks judge what a role does, and not the form in which it stores its state."""

from dataclasses import make_dataclass

import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.cli.files import suite_without_code
from paxos_des.cli.main import main
from paxos_des.cluster.check_selection import make_saved_suite
from paxos_des.cluster.trace_reader import check_lines, read_trace
from paxos_des.paxos import Accept, Accepted, Acceptor, Leader, Nack, Prepare, Promise
from paxos_des.paxos.events import TruncateEvent
from paxos_des.paxos.messages import Gone
from paxos_des.paxos.mutants.storage_bugs import CRASHING_ACCEPTORS
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import NOOP, NULL_BALLOT, Ballot, Vote
from paxos_des.sim.events import DurableEvent, RecoverEvent, RestartEvent, SendEvent


class OneRecord(Acceptor):
    """Has one promise for all slots, and truncates nothing. `bug` plants a bug."""

    bug = ""

    def load(self):
        return self.storage.get("state", (NULL_BALLOT, ()))

    def save(self, _):
        self.storage["state"] = (self.promised_ballot, tuple(self.cast.values()))

    def on_start(self):
        self.cast = {}

    def on_restart(self):
        super().on_restart()
        promised, votes = self.load()
        self.promised_ballot = NULL_BALLOT if self.bug == "promise" else promised
        self.cast = {} if self.bug == "votes" else {vote.slot: vote for vote in votes}

    def on_message(self, sender, message):
        if not isinstance(message, Prepare | Accept):
            super().on_message(sender, message)
            return
        ballot, slot, first = message.ballot, message.slot, getattr(message, "from_slot", None)
        is_leased = isinstance(message, Prepare) and self._is_leased_to_another(ballot)
        if ballot < self.promised_ballot or is_leased:
            self.send(sender, Nack(ballot, self.promised_ballot, slot, first))
            return
        self.promised_ballot = ballot
        if isinstance(message, Prepare):
            self.save(None)
            asked = [one for one in self.cast if (one >= first if slot is None else one == slot)]
            self.send(sender, Promise(ballot, tuple(map(self.cast.get, asked)), slot, first))
        else:
            self.cast[slot] = Vote(slot, ballot, message.value)
            if self.bug != "unsaved":
                self.save(self.cast[slot])
            accepted = Accepted(slot, ballot, message.value)
            self.send(self.leaders, accepted, waits=self.bug != "early")


class Tuples(OneRecord):
    """Has other values under the keys of `Acceptor`, which truncates them."""

    def load(self):
        votes = [Vote(slot, *vote) for slot, vote in self.votes.items()]
        return self.storage.get("promised", NULL_BALLOT), votes

    def save(self, vote):
        self.storage["promised"] = self.promised_ballot
        if vote:
            self.votes[vote.slot] = (vote.ballot, vote.value)

    def on_message(self, sender, message):
        is_asked = isinstance(message, Prepare | Accept)
        if (
            is_asked
            and (message.slot or getattr(message, "from_slot", 0) or 0) < self.truncated_below
        ):
            self.send(sender, Gone(self.truncated_below))
        else:
            super().on_message(sender, message)


class OwnPromise(Tuples):
    def load(self):
        votes = [Vote(one.slot, one.ballot, one.value) for one in self.votes.values()]
        return self.storage.get("highest", NULL_BALLOT), votes

    def save(self, vote):
        self.storage["highest"] = self.promised_ballot
        if vote:
            self.votes[vote.slot] = Voted(vote.slot, vote.ballot, vote.value)


class LogOfRecords(OneRecord):
    """Writes its last vote again after each promise."""

    promise_type, vote_type = Promised, Voted

    def load(self):
        log = self.storage.log("log")
        votes = [Vote(one.slot, one.ballot, one.value) for one in log if hasattr(one, "value")]
        return max((one.ballot for one in log), default=NULL_BALLOT), votes

    def save(self, vote):
        votes = [vote] if vote else list(self.cast.values())[-1:]
        records = [self.vote_type(one.slot, one.ballot, one.value) for one in votes]
        self.storage.log("log").extend([self.promise_type(self.promised_ballot), *records])


class LogOfMessages(LogOfRecords):
    promise_type, vote_type = Prepare, Accept


class LogOfNamesakes(LogOfRecords):
    promise_type = make_dataclass("Promised", ["ballot"], frozen=True)
    vote_type = make_dataclass("Voted", ["slot", "ballot", "value"], frozen=True)


class Tables(OneRecord):
    def load(self):
        votes = [Vote(one["slot"], one["ballot"], one["for"]) for one in self.storage.log("log")]
        return self.storage.get("highest", NULL_BALLOT), votes

    def save(self, vote):
        self.storage["highest"] = self.promised_ballot
        if vote:
            table = {"type": "Voted", "slot": vote.slot, "ballot": vote.ballot, "for": vote.value}
            self.storage.log("log").append(table)


class Clashes(OneRecord):
    def save(self, _):
        self.storage["votes"] = tuple(self.cast.values())


class Counts(Acceptor):
    """Stores other data besides the usual records."""

    bug = ""

    def on_message(self, sender, message):
        self.storage["count"] = self.storage.get("count", 0) + 1
        super().on_message(sender, message)

    def on_restart(self):
        if self.bug:
            dict.clear(self.votes)
        super().on_restart()


class NoDisk(Acceptor):
    def on_start(self):
        self.votes = {}


class KeepsLog(Leader):
    """Stores its last ballot and what it has learned, in the records of acceptors."""

    bug = ""

    def send(self, to, message):
        if isinstance(message, Prepare | Accept):
            self.storage["last"] = message
            self.storage["promised"] = Promised(message.ballot, from_slot=0)
        super().send(to, message)

    def _on_learned(self, learned):
        super()._on_learned(learned)
        self.storage.map("votes")[learned.slot] = Voted(learned.slot, learned.ballot, learned.value)

    def on_restart(self):
        super().on_restart()
        for slot, vote in self.storage.map("votes").items():
            self.learner.on_told(slot + bool(self.bug), vote.value)
            self.saw_slot(slot)
        self._after_learning()


LAYOUTS = (OneRecord, Tuples, OwnPromise, LogOfRecords, LogOfMessages, LogOfNamesakes, Tables)
CRASHES = Scenario.named("duel").replace(**CRASHING_ACCEPTORS)


def first_failure(scenario):
    return next(run for seed in range(300) if (run := simulate(scenario, seed=seed)).violations)


def assert_trace_agrees(run, folder):
    run.trace.save(path := folder / "trace.jsonl")
    header, lines = read_trace(path)
    _, suite = suite_without_code(path, header)
    check_lines(suite, lines)
    assert suite.verdicts == run.verdicts
    assert [one.message for one in suite.violations] == [one.message for one in run.violations]


@pytest.mark.parametrize("kind", LAYOUTS)
def test_a_correct_acceptor_passes_and_its_recovery_is_not_checked(kind, tmp_path):
    calm = simulate(Scenario.named("duel").replace(protocol=kind), seed=0)
    runs = [simulate(CRASHES.replace(protocol=kind), seed=seed) for seed in range(2)]

    assert (calm.verdict, calm.verdicts["durability"], calm.stats.chosen) == ("ok", "ok", 1)
    assert {(run.verdict, run.verdicts["durability"]) for run in runs} == {("ok", "not checked")}
    assert_trace_agrees(runs[0], tmp_path)


@pytest.mark.sampled(every=8)
@pytest.mark.parametrize("preset", ["small-log", "crashes", "everything"])
@pytest.mark.parametrize("kind", [*LAYOUTS, Counts, KeepsLog])
def test_a_correct_role_passes_with_faults(kind, preset, tmp_path):
    for seed in sized(ci=[2], full=range(3)):
        run = simulate(Scenario.named(preset).replace(protocol=kind), seed=seed)
        assert not run.violations, seed
    assert_trace_agrees(run, tmp_path)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("kind", LAYOUTS)
@pytest.mark.parametrize(
    ("bug", "checks"),
    [
        ("votes", ["reported-votes"]),
        ("promise", ["promises"]),
        ("unsaved", ["learned-chosen", "reported-votes"]),
        ("early", ["learned-chosen", "reported-votes"]),
    ],
)
def test_a_bug_is_found_in_any_layout(kind, bug, checks, monkeypatch, tmp_path):
    monkeypatch.setattr(kind, "bug", bug)
    run = first_failure(CRASHES.replace(protocol=kind))

    assert run.first_violation.check in checks
    assert_trace_agrees(run, tmp_path)
    if bug == "votes":
        assert (
            main(["show", str(tmp_path / "trace.jsonl"), "--trust", "--html", str(tmp_path / "p")])
            == 0
        )
    monkeypatch.undo()
    assert not simulate(run.scenario, seed=run.seed).violations


def test_a_leader_that_restores_its_log_wrongly_is_violated(monkeypatch):
    monkeypatch.setattr(KeepsLog, "bug", "shifted")
    run = first_failure(Scenario.named("small-log").replace(protocol=KeepsLog))

    assert "in-order-apply" in [one.check for one in run.violations]


def test_a_name_that_the_base_class_has_taken_is_explained():
    run = simulate(Scenario(protocol=Clashes, requests=1), seed=0)

    assert "storage['votes']: expected a dict, as the class or" in run.first_violation.message


def test_further_data_does_not_hide_a_lost_vote(monkeypatch):
    scenario = CRASHES.replace(protocol=Counts)
    assert simulate(scenario, seed=0).verdicts["durability"] == "ok"
    monkeypatch.setattr(Counts, "bug", "votes")
    assert first_failure(scenario).first_violation.check == "durability"


@pytest.mark.parametrize("kind", [NoDisk, OneRecord])
def test_an_acceptor_that_stores_no_vote_is_told_so(kind, monkeypatch, tmp_path):
    monkeypatch.setattr(OneRecord, "bug", "unsaved")
    run = simulate(Scenario(protocol=kind, requests=1), seed=0)

    assert "sent Accepted, but had not stored the vote" in run.first_violation.message
    assert_trace_agrees(run, tmp_path)


LOW, HIGH = Ballot(1, 0), Ballot(2, 1)
WRITE, VOTE = (DurableEvent, "own", None, (0, HIGH, NOOP)), Accepted(0, LOW, NOOP)
RECORD = (DurableEvent, "votes", 0, Voted(0, LOW, NOOP))
DELETE = (DurableEvent, "votes", 0, None, True)


@pytest.mark.parametrize(
    ("steps", "violated"),
    [
        ([WRITE, Promise(HIGH, (), from_slot=0), WRITE, VOTE], ["promises"]),
        ([WRITE, Promise(HIGH, (), from_slot=1), VOTE], []),
        ([WRITE, VOTE, (TruncateEvent, 1), Promise(HIGH, (Vote(0, LOW, NOOP),), 0)], []),
        ([WRITE, VOTE, (TruncateEvent, 1), Promise(HIGH, (), 0)], ["reported-votes"]),
        ([RECORD, DELETE, WRITE, (RecoverEvent,)], []),
        ([RECORD, DELETE, (RecoverEvent,)], ["durability"]),
    ],
)
def test_only_what_the_trace_proves_is_violated(steps, violated):
    assert violated_by(steps) == violated


def violated_by(steps):
    """Return the checks that the steps of an acceptor violate, after two proposals."""
    scenario = Scenario(protocol=OneRecord)
    suite = make_saved_suite(scenario, ["promises", "reported-votes", "durability"])
    entries = [
        SendEvent(at, 0, f"leader-{at}", ("acceptor-0",), Accept(0, ballot, NOOP), [])
        for at, ballot in enumerate((LOW, HIGH))
    ]
    events = [one if type(one) is tuple else (SendEvent, (), one, []) for one in steps]
    entries += [kind(at, 0, "acceptor-0", *fields) for at, (kind, *fields) in enumerate(events, 2)]
    check_lines(suite, ((b"", entry) for entry in entries))
    return [one.check for one in suite.violations]


STORED_PROMISE = (DurableEvent, "promised", None, Promised(HIGH, from_slot=0))
HIGHER_RECORD = (DurableEvent, "votes", 0, Voted(0, HIGH, NOOP))
FOUND_PROMISE = (RecoverEvent, ({"ballot": HIGH, "from_slot": 0},))


@pytest.mark.parametrize(
    ("steps", "violated"),
    [
        ([STORED_PROMISE, RECORD, VOTE], []),
        ([STORED_PROMISE, (RecoverEvent,)], []),
        ([Promise(HIGH, (), from_slot=0), (RecoverEvent,)], ["durability"]),
        ([Promise(HIGH, (), slot=0), (RecoverEvent,)], ["durability"]),
        ([Promise(HIGH, (), slot=0), FOUND_PROMISE], []),
        ([HIGHER_RECORD, RECORD], ["promises"]),
        ([WRITE, HIGHER_RECORD, RECORD], []),
        ([Accepted(0, HIGH, NOOP), VOTE], []),
        ([Promise(HIGH, (Vote(0, Ballot(1, 1), NOOP),), slot=0)], ["reported-votes"]),
        ([(TruncateEvent, 1), Promise(HIGH, (), from_slot=0)], []),
        ([(TruncateEvent, 1), (RestartEvent,), Promise(HIGH, (), from_slot=0)], ["durability"]),
        ([(TruncateEvent, 1), (RestartEvent,), VOTE], ["durability"]),
    ],
)
def test_a_stored_promise_and_the_time_of_a_message_prove_nothing(steps, violated):
    assert violated_by(steps) == violated
