"""A harmless edit changes no verdict: a bug stays a bug, and correct code stays correct."""

import json
import pickle
from dataclasses import replace
from functools import cache

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.paxos import Accepted, Acceptor, Ballot, Promise
from paxos_des.paxos.events import TruncateEvent
from paxos_des.paxos.mutants import MUTANTS, acceptor_bugs, storage_bugs
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import NULL_BALLOT
from paxos_des.search import Failure, replay_failure

pytestmark = [
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.usefixtures("no_fresh_process"),
]


def label(value):
    class Labelled:
        def on_start(self):
            self.storage["format"] = value
            super().on_start()

    return Labelled


class Documented:
    """Has only this text."""


class CountsMessages:
    def on_message(self, sender, message):
        self.storage["messages"] = self.storage.get("messages", 0) + 1
        super().on_message(sender, message)


class CountsBySender:
    def on_message(self, sender, message):
        super().on_message(sender, message)
        counts = self.storage.map("counts")
        counts[sender] = counts.get(sender, 0) + 1


class LogsMessages:
    """Its log could hold the whole state, so it excuses what has no record."""

    def on_message(self, sender, message):
        self.storage.log("audit").append(message)
        super().on_message(sender, message)


EDITS = (Documented, label(1), label("v1"), label({"version": 1}), CountsMessages, CountsBySender)
some_edits = st.lists(st.sampled_from(EDITS), min_size=1, max_size=2, unique=True).filter(
    lambda edits: len({edit.__name__ for edit in edits}) == len(edits)
)


def edited(kind, *edits):
    return type("Edited", (*edits, kind), {})


class ClearsPromises(Acceptor):
    def on_restart(self):
        self.promises.clear()
        super().on_restart()


class LosesPromise(Acceptor):
    def on_restart(self):
        super().on_restart()
        self.promised_ballot = NULL_BALLOT


class StoresNoVote(Acceptor):
    def on_start(self):
        self.votes = {}


class TrimsInPlace(Acceptor):
    def _on_forget(self, below):
        if below > self.truncated_below:
            self.truncated_below = below
            self.trim(below)
            self.trace(TruncateEvent, below, waits=True)

    def trim(self, below):
        self.storage["truncated_below"] = below
        self.delete(below)

    def delete(self, below):
        for slot in [slot for slot in self.votes if slot < below]:
            del self.votes[slot]


class DeletesFirst(TrimsInPlace):
    def trim(self, below):
        self.delete(below)
        self.storage["truncated_below"] = below


class StoresOwnPoint(TrimsInPlace):
    def trim(self, below):
        self.storage["floor"] = below
        self.delete(below)

    def on_restart(self):
        super().on_restart()
        self.truncated_below = self.storage.get("floor", 0)


def with_own_promise(encode, decode):
    """Return a correct acceptor that has the usual votes, and its own form of the promise."""

    class OwnPromise(Acceptor):
        def _on_prepare_all(self, sender, prepare):
            if prepare.ballot > self.promised_ballot:
                self.promised_ballot = prepare.ballot  # so the base class writes nothing
                self.storage["mine"] = encode(prepare.ballot)
            super()._on_prepare_all(sender, prepare)

        def on_restart(self):
            super().on_restart()
            if "mine" in self.storage:
                self.promised_ballot = Ballot(*decode(self.storage["mine"]))

    return OwnPromise


class FoldsPromises(Acceptor):
    """Replaces the records of its promises by one number."""

    def send(self, to, message):
        super().send(to, message)
        if isinstance(message, Promise) and self.promises:
            highest = max(one.ballot for one in self.promises.values())
            self.promised_ballot = max(self.promised_ballot, highest)
            self.storage["round"] = self.promised_ballot.round
            self.promises.clear()

    def on_restart(self):
        super().on_restart()
        above = Ballot(self.storage.get("round", 0) + 1, 0)
        self.promised_ballot = max(self.promised_ballot, above)
        self.storage["promised"] = Promised(self.promised_ballot, from_slot=0)


class StoresSegments(TrimsInPlace):
    def _on_forget(self, below):
        super()._on_forget(below // 4 * 4)

    def trim(self, below):
        self.storage["segments"] = below // 4
        self.delete(below)

    def on_restart(self):
        super().on_restart()
        self.truncated_below = 4 * self.storage.get("segments", 0)


class StoresFields(Acceptor):
    """A second vote for a value changes only a number."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.votes = {}

    def send(self, to, message):
        if isinstance(message, Accepted):
            slot, (number, leader) = message.slot, message.ballot
            self.storage.update(
                {f"value {slot}": message.value, f"ballot {slot}": 9 * number + leader}
            )
        super().send(to, message)

    def on_restart(self):
        super().on_restart()
        for slot in [int(item[6:]) for item in self.storage if item.startswith("value")]:
            ballot = Ballot(*divmod(self.storage[f"ballot {slot}"], 9))
            self.votes[slot] = Voted(slot, ballot, self.storage[f"value {slot}"])


ONLY_ROUND = with_own_promise(lambda ballot: ballot.round, lambda number: (number, 99))
CORRECT = (
    Acceptor, TrimsInPlace, StoresOwnPoint, FoldsPromises, StoresSegments, StoresFields, ONLY_ROUND,
    with_own_promise(lambda ballot: ballot.round // 10, lambda block: (10 * block + 10, 0)),
    with_own_promise(lambda ballot: 9 * ballot[0] + ballot[1], lambda number: divmod(number, 9)),
    with_own_promise(json.dumps, json.loads), with_own_promise(pickle.dumps, pickle.loads),
)  # fmt: skip
CRASHES = Scenario.named("duel").replace(**storage_bugs.CRASHING_ACCEPTORS).replace(fsync="0us")
"""With such a disk, and crashes at fixed times, further writes move no event."""
BUGS = {
    ClearsPromises: ("durability", "per-slot"),
    LosesPromise: ("promises", "stable"),
    StoresNoVote: ("learned-chosen", "stable"),
    storage_bugs.VolatileVote: ("durability", "stable"),
}


@cache
def failure_of(bug):
    check, phase1 = BUGS[bug]
    return first_failure(CRASHES.replace(protocol=edited(bug), phase1=phase1), check)


def first_failure(scenario, check):
    runs = (simulate(scenario, seed=seed, checks=[check]) for seed in range(50))
    return Failure.of(scenario, next(run for run in runs if run.violations).schedule, check)


def with_class(failure, kind):
    return replace(failure, scenario=failure.scenario.replace(protocol=kind))


@pytest.mark.parametrize("bug", BUGS)
@settings(max_examples=8)
@given(some_edits)
@example([CountsMessages])
def test_the_same_schedule_fails_after_an_edit(bug, edits):
    replayed = replay_failure(with_class(failure_of(bug), edited(bug, *edits)))

    assert (replayed.verdict, replayed.similar) == ("violated", None)


def test_a_record_that_is_not_read_is_lost_whatever_else_is_stored():
    failure = with_class(failure_of(ClearsPromises), edited(ClearsPromises, LogsMessages))

    assert "restarted without its promise" in failure.replay().first_violation.message


@cache
def built_in_failure(name, kind):
    """Return the saved failure. A user's class is blamed for a lost truncation point only when it
    votes again, so that bug needs another run.
    """
    saved = with_class(Failure.load(saved_schedule(name)), edited(kind))
    if saved.replay().violations:
        return saved
    return first_failure(Scenario.named("small-log").replace(protocol=edited(kind)), saved.check)


def built_in_acceptors():
    classes = (*vars(acceptor_bugs).values(), *vars(storage_bugs).values())
    by_summary = {mutant.summary: name for name, mutant in MUTANTS.items()}
    for kind in classes:
        is_bug = isinstance(kind, type) and Acceptor in kind.__bases__
        if is_bug and kind is not storage_bugs.CopiesState:  # it needs further arguments
            summary = " ".join(kind.__doc__.partition("\n\n")[0].split()).removesuffix(".")
            if summary in by_summary:
                yield pytest.param(by_summary[summary], kind, id=by_summary[summary])


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("name", "kind"), [*built_in_acceptors()])
@settings(max_examples=sized(ci=3, full=30))
@given(edits=some_edits)
def test_an_edit_is_no_fix_of_a_built_in_bug(name, kind, edits):
    failure = with_class(built_in_failure(name, kind), edited(kind, *edits))

    replayed = replay_failure(failure)

    # A further write takes time, so the bug may now break another rule first.
    assert replayed.verdict == "violated" or replayed.run.violations, replayed.reason


@settings(max_examples=sized(ci=60, full=1_000))
@given(
    st.sampled_from(CORRECT), some_edits | st.just([LogsMessages]),
    st.sampled_from(["crashes", "small-log"]), st.sampled_from(["stable", "per-slot"]),
    st.integers(0, 2**20),
)  # fmt: skip
def test_a_correct_acceptor_passes_after_an_edit(kind, edits, preset, phase1, seed):
    keys = {"phase1": phase1, "requests": 20, "liveness_deadline": "none", "horizon": "2s"}
    run = simulate(preset, seed=seed, protocol=edited(kind, *edits), **keys)

    assert run.first_violation is None
    assert run.verdicts["durability"] == "ok" or kind not in (Acceptor, TrimsInPlace)


@pytest.mark.parametrize("edit", [Documented, label(1)])
@pytest.mark.parametrize(
    ("kind", "verdict"), [(DeletesFirst, "violated"), (TrimsInPlace, "ok"), (StoresOwnPoint, "ok")]
)
def test_a_vote_is_deleted_only_after_the_truncation_point_is_durable(kind, verdict, edit):
    faults = [
        {"at": "0ms", "fail": "leader-0"},
        {"at": "8ms", "request": "client-0", "asks": "leader-1", "operation": ["put", "x", 1]},
        {"at": "18ms", "crash": "acceptor-0", "when": "after-durable", "duration": "40ms"},
    ]
    scenario = Scenario(
        protocol=edited(kind, edit), acceptors=3, leaders=2, state_machine="kv", requests=0,
        delay="1ms", fsync="1ms", snapshot_interval=1, peer_timeout="20ms", stop_when="horizon",
        horizon="100ms", faults=faults,
    )  # fmt: skip

    assert simulate(scenario, schedule=()).verdicts["durability"] == verdict


def test_a_truncation_point_is_needed_even_if_all_leaders_have_a_snapshot():
    kind = type("StoresNoPoint", (TrimsInPlace,), {"trim": TrimsInPlace.delete})
    scenario = Scenario(
        protocol=edited(kind, label(1)), leaders=1, state_machine="kv", requests=2,
        snapshot_interval=1, faults=[{"at": "3s", "crash": "acceptor-0", "duration": "1ms"}],
        stop_when="horizon", horizon="4s",
    )  # fmt: skip

    assert "without a truncation point" in simulate(scenario, seed=0).first_violation.message


class ReportsNothing(Acceptor):
    def on_restart(self):
        self.promised_ballot = self.storage.get("promised", Promised(NULL_BALLOT)).ballot


@pytest.mark.parametrize("kind", [ONLY_ROUND, ReportsNothing])
@pytest.mark.usefixtures("few_similar_runs")
def test_a_replay_is_unknown_if_its_check_cannot_judge_the_fix(kind):
    replayed = replay_failure(with_class(failure_of(storage_bugs.VolatileVote), kind))

    assert replayed.verdict == "unknown"
    assert replayed.reason.startswith("durability is no longer checked")


@pytest.mark.usefixtures("few_similar_runs")
def test_a_method_that_no_longer_runs_is_no_fix():
    class Misspelled(Acceptor):
        def on_reboot(self):
            self.promises.clear()

    replayed = replay_failure(with_class(failure_of(ClearsPromises), Misspelled))

    assert (replayed.verdict, "on_reboot never ran" in replayed.reason) == ("unknown", True)

    class HasOwnStart(Misspelled):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)

    assert replay_failure(with_class(failure_of(ClearsPromises), HasOwnStart)).verdict == "ok"
