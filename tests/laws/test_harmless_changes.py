"""A variant violates no check if it only delays, repeats or drops its own messages, refuses more,
reports more, or stores the same facts in another form.
"""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from sizes import sized

from paxos_des import simulate
from paxos_des.checks.suite import LAWS, PAXOS_CHECKS
from paxos_des.paxos import Accept, Accepted, Acceptor, Ballot, Leader, Prepare, Promise, Vote
from paxos_des.paxos.records import Promised, Voted
from paxos_des.search.fuzzing.default_search import Unnamed, default_strategy

pytestmark = pytest.mark.filterwarnings(
    "ignore::paxos_des.testing.UntestedWarning", "ignore:.*the preset is changed to fit your keys"
)

JUDGES = (*(name for name in PAXOS_CHECKS if name != "liveness"), *LAWS)
"""A node that drops or refuses enough does stop the cluster."""


class Delays:
    """Each message leaves after a time of its own, so they also overtake each other."""

    def send(self, to, message):
        held = self.__dict__.setdefault("held", [])
        held.append((to, message))
        self.set_timer(("release", len(held) - 1), self.random.choice((1e-4, 2e-3, 0.03)))

    def on_timer(self, timer):
        if type(timer) is tuple and timer[0] == "release":
            super().send(*self.held[timer[1]])
        else:
            super().on_timer(timer)


class Repeats:
    """Sends an earlier message again, which may be very old."""

    def send(self, to, message):
        sent = self.__dict__.setdefault("sent", [])
        sent.append((to, message))
        super().send(to, message)
        if self.random.random() < 0.2:
            super().send(*self.random.choice(sent))


class Drops:
    def send(self, to, message):
        if self.random.random() > 0.15:
            super().send(to, message)


class Ignores:
    def on_message(self, sender, message):
        if not isinstance(message, Prepare | Accept) or self.random.random() > 0.15:
            super().on_message(sender, message)


class RaisesPromise:
    """An Accept binds all slots."""

    def on_message(self, sender, message):
        if isinstance(message, Accept) and message.ballot > self.promised_ballot:
            self.promised_ballot = message.ballot
            self.storage["promised"] = Promised(message.ballot, from_slot=0)
        super().on_message(sender, message)


class RefusesAfterRestart:
    """Promises a few rounds more, before or after the base class has read the disk."""

    def on_restart(self):
        is_first = self.random.random() < 0.5
        if is_first:
            self.promise_more()
        super().on_restart()
        if not is_first:
            self.promise_more()

    def promise_more(self):
        promised = self.storage.get("promised", Promised(Ballot(0, 0))).ballot
        self.promised_ballot = Ballot(max(promised, self.promised_ballot).round + 2, 0)
        self.storage["promised"] = Promised(self.promised_ballot, from_slot=0)


class ReportsOldVotes:
    def send(self, to, message):
        told = self.__dict__.setdefault("told", [])
        if isinstance(message, Accepted):
            told.append(Vote(message.slot, message.ballot, message.value))
        elif isinstance(message, Promise):
            last = {vote.slot: vote.ballot for vote in message.votes}
            old = [vote for vote in told if vote.ballot < last.get(vote.slot, vote.ballot)]
            votes = [*old, *message.votes]
            self.random.shuffle(votes)
            message = replace(message, votes=tuple(votes))
        super().send(to, message)


class ReportsEarlierSlots:
    def send(self, to, message):
        if isinstance(message, Promise) and message.slot is None:
            earlier = [vote for slot, vote in self.votes.items() if slot < message.from_slot]
            votes = (Vote(vote.slot, vote.ballot, vote.value) for vote in earlier)
            message = replace(message, votes=(*votes, *message.votes))
        super().send(to, message)


class KeepsMapsInMemory:
    """A subclass writes them in its own form before a message leaves."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.promises, self.votes = self.load()
        self.saved = dict(self.promises), dict(self.votes)

    def send(self, to, message):
        if (self.promises, self.votes) != self.saved:
            self.save()
            self.saved = dict(self.promises), dict(self.votes)
        super().send(to, message)

    def _on_forget(self, below):
        super()._on_forget(below)
        for records in (self.promises, self.votes):
            for slot in [slot for slot in records if slot < below]:
                del records[slot]


class WritesWholeMaps(KeepsMapsInMemory):
    def load(self):
        return dict(self.promises), dict(self.votes)

    def save(self):
        self.storage.update(promises=dict(self.promises), votes=dict(self.votes))


class WritesTuples(KeepsMapsInMemory):
    """Gives the base class its state only after that has reported what it has recovered."""

    def load(self):
        return {}, {}

    def save(self):
        promises = tuple((slot, one.ballot) for slot, one in self.promises.items())
        votes = tuple((slot, one.ballot, one.value) for slot, one in self.votes.items())
        self.storage["state"] = promises, votes

    def on_restart(self):
        super().on_restart()
        promises, votes = self.storage.get("state", ((), ()))
        self.promises = {slot: Promised(ballot, slot) for slot, ballot in promises}
        self.votes = {vote[0]: Voted(*vote) for vote in votes}


class WritesLog(KeepsMapsInMemory):
    """Appends to a log, and copies its records to the usual maps long afterwards."""

    def load(self):
        log = self.storage.log("log")
        promises = {one.slot: one for one in log if type(one) is Promised}
        return promises, {one.slot: one for one in log if type(one) is Voted}

    def save(self):
        log, old = self.storage.log("log"), [*self.saved[0].values(), *self.saved[1].values()]
        log.extend(one for one in (*self.promises.values(), *self.votes.values()) if one not in old)
        if type(record := self.random.choice([None, *log])) is Voted:
            self.storage["votes"][record.slot] = record


OF_MESSAGES = (Delays, Repeats, Drops)
OF_ACCEPTORS = (Ignores, RaisesPromise, RefusesAfterRestart, ReportsOldVotes, ReportsEarlierSlots)
FORMS = (WritesWholeMaps, WritesTuples, WritesLog)


def some_of(wrappers):
    return st.lists(st.sampled_from(wrappers), unique=True, max_size=2)


@st.composite
def variants(draw):
    """Draw wrappers for both roles. The first base class gets a message first."""
    form = draw(st.lists(st.sampled_from(FORMS), max_size=1))
    outer = *draw(some_of(OF_ACCEPTORS)), *form, *draw(some_of(OF_MESSAGES))
    return outer, tuple(draw(some_of(OF_MESSAGES)))


def protocol_of(of_acceptor, of_leader):
    return {
        "acceptor": type("Wrapped", (*of_acceptor, Acceptor), {}),
        "leader": type("WrappedLeader", (*of_leader, Leader), {}),
    }


def assert_passes(protocol, seeds):
    search = default_strategy(Unnamed(protocol, {}).scenario(), JUDGES)
    for seed in seeds:
        attempt = search.attempt(seed)
        assert attempt.violation is None, f"seed {seed}: {attempt.violation}"


@settings(max_examples=7)
@given(variants(), st.integers(0, 2**20))
def test_a_drawn_variant_violates_no_check(variant, seed):
    assert_passes(protocol_of(*variant), [seed])


@pytest.mark.quality
@settings(max_examples=sized(ci=15, full=2_000))
@given(variants(), st.integers(0, 2**20))
def test_more_drawn_variants_violate_no_check_in_more_runs(variant, seed):
    assert_passes(protocol_of(*variant), range(seed, seed + 4))


@pytest.mark.parametrize("wrapper", [*OF_MESSAGES, *OF_ACCEPTORS, *FORMS])
def test_each_change_alone_passes_and_makes_progress(wrapper):
    keys = {"requests": 12, "horizon": "1s", "snapshot_interval": 3}
    run = simulate("small-log", seed=3, protocol=protocol_of([wrapper], []), checks=JUDGES, **keys)

    assert (run.first_violation, run.verdicts["something-chosen"]) == (None, "ok")
