"""A replay is not ok if the fix gets stuck in a run that `fuzz` would make, and it names that run.
A fix that is only slower stays ok.
"""

import json
import shlex
from dataclasses import replace
from random import Random
from typing import NamedTuple

import pytest
from drawn_commands import draws
from fixes import fixed
from shell import in_process
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Accept, Accepted, Acceptor, Leader, Nack, Prepare
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search import fuzz
from paxos_des.search.failures import Failure
from paxos_des.search.failures.failure import PROGRESS
from paxos_des.search.failures.searched import BEFORE_VARYING, DEFAULT_SEARCH
from paxos_des.search.fixes import deadlocks, verdict
from paxos_des.search.fixes.search_again import Searched
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.testing.failures import assert_fixed

pytestmark = pytest.mark.usefixtures("no_fresh_process")

EVENTS = 15_000


class Copy(NamedTuple):
    number: int


class Copied(NamedTuple):
    number: int


def never_wrong(nodes):
    assert not any(node.is_wrong for node in nodes)


class Copier(Node):
    """node-2 answers requests one by one, once `acks` peers have a copy. It resends a copy after
    `resend` seconds, or with 0 never. `extra` messages at the start change which ones are lost.
    """

    invariants = (never_wrong,)
    nodes_needed = 3
    params = {"has_bug": False, "resend": 0.05, "acks": 2, "extra": 0}  # noqa: RUF012 - copied
    is_wrong = False

    def on_start(self):
        self.queue, self.acks, self.number = [], set(), 0
        for _ in range(self.params["extra"]):
            self.send(self.peers, Copy(-1))

    def on_request(self, request):
        if self.name != "node-2":
            return
        self.is_wrong = self.params["has_bug"]
        if request not in self.queue:
            self.queue.append(request)
            if len(self.queue) == 1:
                self.send_copies()

    def send_copies(self):
        if self.queue:
            self.send([one for one in self.peers if one not in self.acks], Copy(self.number))
            self.sent_at = self.now
            if self.params["resend"]:
                self.set_timer("resend", min(self.params["resend"], 1))

    def on_timer(self, _):
        if self.now - self.sent_at > self.params["resend"] - 0.001:
            self.send_copies()
        elif self.queue:  # a timer may not be much longer than the run
            self.set_timer("resend", 1)

    def on_message(self, sender, message):
        if isinstance(message, Copy):
            self.send(sender, Copied(message.number))
        elif self.queue and message.number == self.number:
            self.acks.add(sender)
            if len(self.acks) == self.params["acks"]:
                self.reply(self.queue.pop(0))
                self.acks, self.number = set(), self.number + 1
                self.send_copies()


COPIES = Scenario(
    protocol=Copier, nodes=3, clients=1, requests=3, max_in_flight=1, request_timeout="200ms",
    first_contact="node-2", delay="uniform 1ms 10ms", horizon="2s",
    links=[{"from": "node-*", "to": "node-*", "drop": 0.03}],
)  # fmt: skip
CIRCUMSTANCES = (
    {},
    {"stop_when": "horizon"},
    {"client_retries": "off", "requests": 9},
    {"liveness_deadline": "1s"},
    {"clients": 2, "requests": 4},
    {"nemesis": {"kinds": ["pause"], "until": "300ms", "every": "50ms", "bounded": "yes"}},
    {"random_failures": [
        {"node": "node-0", "time_to_failure": "300ms", "time_to_repair": "5ms", "fault": "pause"}
    ]},
)  # fmt: skip


@pytest.fixture(autouse=True)
def _few_runs(monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", EVENTS)


def failure_of(keys, **params):
    scenario = COPIES.replace(params={"has_bug": True, **params}, **keys)
    return Failure.of(scenario, (), "never-wrong")


def judge_progress(failure):
    return deadlocks.judge_progress(failure, Searched(), EVENTS // 3)


def with_fix(failure, **params):
    params = {**dict(failure.scenario.params), "has_bug": False, **params}
    return replace(failure, scenario=failure.scenario.replace(params=params))


def drawn_keys(number):
    return CIRCUMSTANCES[number % len(CIRCUMSTANCES)], Random(number)  # noqa: S311 - no secret


def in_each_circumstance(test):
    numbers = pytest.mark.parametrize("number", range(sized(ci=1, full=10) * len(CIRCUMSTANCES)))
    return numbers(test)


@pytest.mark.sampled(every=5)
@in_each_circumstance
def test_a_fix_that_stops_after_a_lost_message_is_not_ok_and_the_seed_shows_it(number):
    keys, random = drawn_keys(number)
    failure = failure_of(keys)

    replayed = replay_failure(with_fix(failure, resend=0, extra=random.randint(1, 9)))

    stuck = replayed.stuck
    assert (replayed.verdict, f"seed {stuck.seed} " in replayed.reason) == ("unknown", True)
    assert stuck.run().verdicts["liveness"] == "violated"
    old = stuck.scenario.replace(params={})
    assert simulate(old, seed=stuck.seed).verdicts["liveness"] != "violated"


@pytest.mark.sampled(every=5)
@in_each_circumstance
@pytest.mark.usefixtures("stalls_confirmed")
def test_a_fix_that_is_only_slower_is_ok(number):
    keys, random = drawn_keys(number)
    fix = {"resend": random.choice((3, 30, 100)), "extra": random.randint(1, 9)}

    replayed = replay_failure(with_fix(failure_of(keys), **fix))

    assert replayed.verdict == "ok", replayed.reason


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("note", [{"seeds": 25, "stuck": [1, 4, 8], "undecided": []}, 3])
def test_the_baseline_of_an_old_file_excuses_no_stall(note):
    failure = replace(failure_of({}, resend=0), found={PROGRESS: note})

    assert judge_progress(with_fix(failure)).stuck is not None


class AsksOnePeer(Copier):
    """It could do without either peer, but waits for the first."""

    nodes_needed = ("node-2", 2)

    def on_message(self, sender, message):
        if isinstance(message, Copy) or sender == "node-0" or not self.params["extra"]:
            super().on_message(sender, message)


@pytest.mark.parametrize(("extra", "expected"), [(0, "ok"), (1, "unknown")])
def test_a_fix_may_not_depend_on_a_node_that_the_protocol_can_spare(extra, expected):
    scenario = Scenario.named("own").replace(
        protocol=AsksOnePeer, params={"has_bug": True, "acks": 1}, nodes=3, requests=3
    )
    (bug,) = fuzz(scenario, 5, max_failures=1, shrink=False).bugs

    assert replay_failure(with_fix(bug.failure, extra=extra)).verdict == expected


@pytest.mark.parametrize(
    "found", [{PROGRESS: "not needed"}, {DEFAULT_SEARCH: ["liveness_deadline"]}], ids=str
)
def test_the_command_says_that_the_user_has_waived_progress(found, tmp_path):
    replace(with_fix(failure_of({}), resend=0), found=found).save(file := tmp_path / "bug.json")

    code, printed, _ = in_process("replay", str(file), "--trust")
    document = json.loads(in_process("replay", str(file), "--trust", "--json")[1])

    assert (code, document["progress_judged"]) == (0, False)
    assert f"progress {document['progress']}" in " ".join(printed.split())


# Variants of Paxos.


class RepeatsAnyVote(Acceptor):
    def on_message(self, sender, message):
        if isinstance(message, Accept) and message.slot in self.votes:
            self.on_second_accept(sender, message)
        else:
            super().on_message(sender, message)

    def on_second_accept(self, _, accept):
        self.send(self.leaders, Accepted(accept.slot, accept.ballot, accept.value))


class VotesOnce(RepeatsAnyVote):
    def on_second_accept(self, _sender, _accept):
        pass


class VotesAgainLate(RepeatsAnyVote):
    """Correct, but it ignores a second Accept for the first half minute."""

    def on_second_accept(self, sender, accept):
        if self.now > 30:
            Acceptor.on_message(self, sender, accept)


class GivesUpAfterNack(Leader):
    has_given_up = False

    def on_message(self, sender, message):
        self.has_given_up |= isinstance(message, Nack) and self.name == "leader-0"
        if not self.has_given_up:
            super().on_message(sender, message)


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_watched_steps", "stalls_confirmed")
def test_the_command_and_the_regression_test_name_a_stuck_seed_of_paxos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    search = "fuzz duel --check agreement --strategy random-delays --seeds 0:200 --jobs 1"
    options = "--protocol", f"{__name__}:RepeatsAnyVote", "--max-failures", "1", "--out", "found"
    in_process(*search.split(), *options)
    (file,) = tmp_path.glob("found/*.json")
    replay = "replay", str(file), "--protocol"

    code, printed, _ = in_process(*replay, f"{__name__}:VotesOnce")

    command = printed.splitlines()[-1].strip()
    assert (code, in_process(*shlex.split(command)[1:])[0]) == (3, 1)
    stuck = json.loads(in_process(*replay, f"{__name__}:VotesOnce", "--json")[1])["stuck_run"]
    assert (stuck["command"], f"seed {stuck['seed']} gets stuck" in printed) == (command, True)
    with pytest.raises(AssertionError, match=rf"(?s)seed {stuck['seed']} gets.*paxos-des run"):
        assert_fixed(fixed(Failure.load(file, trust=True), VotesOnce))
    assert in_process(*replay, f"{__name__}:VotesAgainLate")[0] == 0


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("fix", [VotesOnce, GivesUpAfterNack])
def test_a_variant_must_make_progress_where_paxos_does(fix, monkeypatch):
    monkeypatch.setattr(verdict, "PROGRESS_SHARE", 3 * verdict.PROGRESS_SHARE)  # of fewer `EVENTS`
    failure = Failure.load(saved_schedule("ignores-accepted-values"))

    assert replay_failure(fixed(failure, fix)).stuck is not None


class PromisesOnce(Acceptor):
    def on_message(self, sender, message):
        is_other = isinstance(message, Prepare) and message.ballot != self.promised_ballot
        if not (is_other and self.promised_ballot.round > 0):
            super().on_message(sender, message)


def test_a_variant_is_judged_even_if_no_deadline_fits_the_scenario_of_its_failure():
    nemesis = {"kinds": ["crash"], "until": "80ms", "every": "3ms", "bounded": "no"}
    failure = Failure.load(saved_schedule("ignores-accepted-values"))
    failure = replace(failure, found={BEFORE_VARYING: {"nemesis": nemesis}})

    assert replay_failure(fixed(failure, PromisesOnce)).stuck is not None


class SendsTwice(Acceptor):
    """Correct, but its runs differ from those of the built-in acceptor."""

    def on_message(self, sender, message):
        super().on_message(sender, message)
        super().on_message(sender, message)


HARDSHIPS = (
    {"heartbeats": "off"},
    {"failure_probability": 0.3},
    {"faults": [{"at": "10ms", "crash": "leader-1"}]},
    {"faults": [{"at": "10ms", "cut": ["leader-1", "acceptor-*"]}]},
    {"nemesis": {"until": "300ms", "every": "50ms", "bounded": "drawn"}},
    {"max_slots": 2, "initial_primaries": "all"},
    {"max_slots": 4, "initial_primaries": "all", "first_contact": "own"},
    {"client_retries": "off"},
    {"stop_when": "learned"},
    {"drop": 0.3},
    {"phase1": "per-slot"},
)


@pytest.mark.sampled(every=6)
@draws()
def test_a_correct_variant_of_paxos_is_never_stuck_where_it_rightly_waits(number):
    keys = {"acceptors": 3, "leaders": 2, "clients": 2, "requests": 4, "drop": 0.1}
    keys |= {"horizon": "1s", "request_timeout": "300ms", "delay": "uniform 1ms 10ms"}
    for more in Random(number).sample(HARDSHIPS, 3):  # noqa: S311 - no secret
        keys |= more
    failure = Failure(
        scenario=Scenario(protocol=SendsTwice, **keys), check="agreement", message="", time_us=0,
        schedule=(), digest="",
    )  # fmt: skip

    progress = judge_progress(failure)

    assert progress.stuck is None, progress


def test_the_runs_with_a_deadline_are_counted():
    failure = fixed(Failure.load(saved_schedule("ignores-accepted-values")), SendsTwice)

    progress = deadlocks.judge_progress(failure, Searched(), events=1)

    assert "stuck in none of 1 run with a deadline" in progress.sentence


class ResendsAfterDays(Copier):
    def set_timer(self, name, _):
        super().set_timer(name, 10**6)

    def on_timer(self, _):
        self.send_copies()


@pytest.mark.usefixtures("stalls_confirmed")
@pytest.mark.filterwarnings("ignore:a timeout never fires")
def test_a_fix_that_recovers_only_if_timers_fire_early_is_unknown():
    failure = with_fix(failure_of({}))
    slow = replace(failure, scenario=failure.scenario.replace(protocol=ResendsAfterDays))

    replayed = replay_failure(slow)

    assert (replayed.verdict, replayed.stuck.check) == ("unknown", "liveness")
    assert replay_failure(replace(slow, found={PROGRESS: "not needed"})).verdict == "ok"
