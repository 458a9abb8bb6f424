"""The rules of Paxos hold for any protocol that reports its promises and votes."""

import json
import re
from dataclasses import dataclass
from itertools import combinations
from random import Random

import pytest
from shell import in_process
from sizes import sized

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.checks.voting import VOTING_CHECKS
from paxos_des.node.runtime.vote_reports import VoteRecorder
from paxos_des.search import fuzz
from paxos_des.testing import assert_safe

SCRIPT = []


class Actor(Node):
    """Plays its part of `SCRIPT`: a report, or a slot and a value to learn, every millisecond."""

    def run(self):
        for number, step in SCRIPT:
            yield self.sleep(0.001)
            if self.name != self.nodes[number]:
                continue
            if type(step) is tuple:
                self.learned(*step)
            else:
                self.emit(step)


def play(*script, **options):
    SCRIPT[:] = script
    keys = {"protocol": Actor, "requests": 0, "stop_when": "horizon", "horizon": "1s"}
    return simulate(Scenario(**keys), **options)


def broken(run):
    return {name for name in VOTING_CHECKS if run.verdicts.get(name) == "violated"}


def breaches(history, members, quorum):
    """Return the rules that the last step breaks, by trying every quorum of its slot."""
    node, step = history[-1]
    slot = step[0] if type(step) is tuple else step.slot
    reports = [(by, it) for by, it in history if type(it) is not tuple and it.slot in (None, slot)]
    votes = {(by, it.ballot, it.value) for by, it in reports if type(it) is VoteCast}
    quorums = list(combinations(members, quorum or len(members) // 2 + 1))

    def bound(acceptor):
        return max((it.ballot for by, it in reports if by == acceptor), default=-1)

    def has_quorum(ballot, value, free=()):
        return any(all((by, ballot, value) in votes or by in free for by in q) for q in quorums)

    if type(step) is tuple:
        is_chosen = any(has_quorum(ballot, step[1]) for _, ballot, _ in votes)
        return set() if is_chosen else {"learned-chosen"}
    if type(step) is PromiseMade:
        own = [it.ballot for by, it in reports if by == node and type(it) is PromiseMade]
        return {"promises"} if max(own) > step.ballot else set()
    found = {"promises"} if bound(node) > step.ballot else set()
    if (step.ballot, step.value) in {
        (it.ballot, it.value) for _, it in reports[:-1] if type(it) is VoteCast
    }:
        return found
    for _, ballot, value in votes:
        free = [by for by in members if bound(by) <= ballot]
        if value != step.value and ballot == step.ballot:
            found.add("ballots")
        if value != step.value and ballot < step.ballot and has_quorum(ballot, value, free):
            found.add("proposals")
    has_lower = any(it.ballot < step.ballot for _, it in reports)
    before = votes - {(node, step.ballot, step.value)}
    is_chosen = any(has_quorum(ballot, value) for _, ballot, value in before if value == step.value)
    if (
        has_lower
        and not is_chosen
        and any(all(bound(by) < step.ballot for by in q) for q in quorums)
    ):
        found.add("proposals")
    return found


@pytest.mark.parametrize("has_voters", [False, True])
def test_generated_histories_break_exactly_the_rules_of_the_specification(has_voters):
    seen = set()
    for seed in range(sized(ci=300, full=10_000)):
        random = Random(seed)  # noqa: S311
        size = random.choice((3, 4, 5))
        members = [range(size)] * 2  # of each slot
        if has_voters:
            members = [random.sample(range(size), random.randint(1, size)) for _ in members]
        stated = random.choice((None, random.randint(1, min(map(len, members)))))
        history, expected = [(0, PromiseMade(0, 9)), (0, VoteCast(9, 0, "a", stated))], set()
        while len(history) < 30 and not expected:
            slot, value = random.randrange(2), random.choice("ab")
            ballot = len(history) // 8 + random.randrange(2)
            voters = {f"node-{number}" for number in members[slot]} if has_voters else None
            vote = VoteCast(slot, ballot, value, stated, voters)
            steps = PromiseMade(ballot, random.choice((None, slot))), vote, vote, (slot, value)
            history.append((random.randrange(size), random.choice(steps)))
            expected = breaches(history, members[slot], stated)
            if expected and random.random() < 0.9:
                history, expected = history[:-1], set()

        run = play(*history, nodes=size, checks=VOTING_CHECKS)

        assert broken(run) == expected, seed
        assert not expected or run.first_violation.time_us == 1_000 * len(history), seed
        seen |= expected
    assert seen == set(VOTING_CHECKS)


X, Y = VoteCast(0, 1, "x"), VoteCast(0, 2, "y")
ONE, TWO = PromiseMade(1), PromiseMade(2)
FIRST, LAST = VoteCast(0, 1, "x", voters=["node-0"]), VoteCast(0, 2, "y", voters=["node-2"])
HISTORIES = {
    "quorum of the voters": (None, [(0, FIRST), (1, (0, "x"))]),
    "vote of an outsider": ("learned-chosen", [(1, FIRST), (2, FIRST), (1, (0, "x"))]),
    "two sets of voters": ("ballots", [(0, FIRST), (1, X)]),
    "chosen by earlier voters": ("proposals", [(0, FIRST), (2, LAST)]),
    "earlier voters have promised": (None, [(1, FIRST), (0, TWO), (2, LAST)]),
    "promise falls": ("promises", [(0, TWO), (0, ONE)]),
    "vote below promise": ("promises", [(0, TWO), (0, X)]),
    "vote below vote": ("promises", [(0, Y), (0, X)]),
    "promise for the log": ("promises", [(0, PromiseMade(2, "a")), (0, VoteCast(("a", 0), 1, 5))]),
    "promise for another log": (None, [(0, PromiseMade(2, "b")), (0, VoteCast(("a", 0), 1, 5))]),
    "promise for another slot": (None, [(0, PromiseMade(2, 1)), (0, X)]),
    "two values": ("ballots", [(0, X), (1, VoteCast(0, 1, "y"))]),
    "already chosen": ("proposals", [(0, X), (1, X), (2, Y)]),
    "still choosable": ("proposals", [(2, ONE), (0, X), (0, TWO), (1, Y)]),
    "no longer choosable": (None, [(0, X), (2, TWO), (1, Y)]),
    "no phase 1": ("proposals", [(0, ONE), (1, Y)]),
    "no phase 1, same value": ("proposals", [(0, ONE), (0, X), (2, VoteCast(0, 2, "x"))]),
    "no phase 1, chosen value": (None, [(0, ONE), (0, X), (1, X), (2, VoteCast(0, 2, "x"))]),
    "lowest ballot of its slot": (None, [(0, PromiseMade(1, 1)), (1, Y)]),
    "one vote twice": ("learned-chosen", [(0, X), (0, X), (0, (0, "x"))]),
    "learned first": ("learned-chosen", [(0, (0, "x")), (0, X)]),
    "small quorum": (None, [(0, VoteCast(0, 1, "x", quorum=1)), (0, (0, "x"))]),
    "log without votes": (None, [(0, X), (0, (("leaders", 1), "me"))]),
}


@pytest.mark.parametrize("name", HISTORIES)
def test_a_run_and_its_saved_trace_get_the_same_verdict(name, tmp_path):
    rule, history = HISTORIES[name]
    run = play(*history, record="trace")
    run.trace.save(file := tmp_path / "trace.jsonl")

    saved = json.loads(in_process("check", str(file), "--json")[1])

    assert broken(run) == ({rule} if rule else set())
    assert [one["message"] for one in saved["violations"]] == [
        one.message for one in run.violations
    ]


@pytest.mark.parametrize("vote", [X, FIRST])
def test_only_a_trace_with_voters_needs_the_new_version(vote):
    trace = play((0, vote)).trace

    (emitted,) = (entry["what"] for entry in trace if entry["event"] == "emit")
    assert ("voters" in emitted) == (trace.header.version == 6) == (vote is FIRST)


@dataclass(frozen=True)
class Ballot:
    owner: str
    number: int

    def __lt__(self, other):
        return (self.number, self.owner) < (other.number, other.owner)


def test_ranks_sort_like_ballots_with_a_custom_order():
    random, recorder = Random(0), VoteRecorder(())  # noqa: S311
    ballots = [Ballot(random.choice("abc"), random.randrange(40)) for _ in range(150)]
    ranks = [recorder.record(PromiseMade(ballot)).ballot_rank for ballot in ballots]

    for (one, its), (other, theirs) in combinations(zip(ballots, ranks, strict=True), 2):
        assert (one < other, one == other) == (its < theirs, its == theirs)


def test_rules_that_need_promises_are_not_checked_without_them():
    verdicts = play((0, X), (1, Y), (2, Y), (0, (0, "y"))).verdicts

    assert [verdicts[name] for name in VOTING_CHECKS] == ["ok", "ok", "not checked", "not checked"]


def test_the_rules_are_not_checked_for_a_protocol_without_reports():
    assert {play((0, (0, "x"))).verdicts[name] for name in VOTING_CHECKS} == {"not checked"}
    assert play((0, (0, "x")), checks=["promises"]).verdicts["promises"] == "not checked"


def test_a_search_without_reports_does_not_list_the_rules():
    report = fuzz(play().scenario, 1)

    assert {*report.checks, *report.skipped}.isdisjoint(VOTING_CHECKS)


def test_safety_skips_the_rules():
    assert not play((0, TWO), (0, ONE), checks=["safety"]).violations


@pytest.mark.parametrize(
    ("report", "field"),
    [
        (PromiseMade(None), "PromiseMade.ballot"),
        (PromiseMade(float("nan")), "PromiseMade.ballot"),
        (PromiseMade(1, slot=[0]), "PromiseMade.slot"),
        (VoteCast(0, (1, "a"), "x"), "VoteCast.ballot"),
        (VoteCast(None, 1, "x"), "VoteCast.slot"),
        (VoteCast(0, 1, object()), "VoteCast.value"),
        (VoteCast(0, 1, "x", quorum=0), "VoteCast.quorum"),
        (VoteCast(0, 1, "x", quorum=4), "VoteCast.quorum"),
        (VoteCast(0, 1, "x", quorum=2, voters=["node-0"]), "VoteCast.quorum"),
        (VoteCast(0, 1, "x", voters=["node-0", "node-3"]), "VoteCast.voters"),
        (VoteCast(0, 1, "x", voters="node-0"), "VoteCast.voters"),
        (VoteCast(0, 1, "x", voters=[["node-0"]]), "VoteCast.voters"),
        (VoteCast(0, 1, "x", voters=()), "VoteCast.voters"),
        (VoteCast(0, 1, "x", voters=3), "VoteCast.voters"),
    ],
    ids=range(14),
)
def test_a_malformed_report_is_an_error_at_the_users_line(report, field):
    violation = play((0, ONE), (0, report)).first_violation

    assert f"{field}: expected" in violation.message
    assert (violation.line.file, violation.line.function) == ("test_voting.py", "run")


class ReportsOnce(Node):
    def run(self):
        yield self.sleep(0.01)
        if "vote" not in self.storage:
            self.storage["promised"] = 1
            self.storage["vote"] = "x"
            self.send(self.name, X)
            self.emit(X)


@pytest.mark.parametrize("when", ["now", "before-durable", "after-durable", "after-send"])
@pytest.mark.parametrize("fsync", ["0us", "uniform 100us 2ms"])
def test_a_vote_counts_exactly_if_it_survives_a_crash(when, fsync):
    at = "11ms" if when == "now" else "1ms"
    crash = {"at": at, "crash": "node-0", "when": when, "duration": "50ms"}
    keys = {"protocol": ReportsOnce, "nodes": 1, "faults": [crash], "fsync": fsync}
    for seed in range(sized(ci=6, full=200)):
        run = play(seed=seed, schedule=(), record="trace", disk_faults={"torn": 1}, **keys)

        events = [entry["event"] for entry in run.trace]
        assert (events.count("crash"), events.count("emit")) == (1, 1), seed


HINTS = {
    "PromiseMade(ballot, slot)": [(0, TWO), (0, X)],
    "without a slot": [(0, ONE), (0, PromiseMade(2, 5)), (1, Y)],
    "its VoteCast": [(0, X), (1, (0, "x"))],
    "same slot and value": [(0, X), (1, X), (0, (0, ["x"]))],
    None: [(0, PromiseMade(2, 0)), (0, X)],
}


@pytest.mark.parametrize("hint", HINTS, ids=range(len(HINTS)))
def test_a_violation_states_only_the_assumption_that_it_relies_on(hint):
    run = play(*HINTS[hint])
    text = str(run.first_violation)

    assert {one for one in HINTS if one and one in text} == {hint} - {None}
    assert "--check safety" not in text
    assert re.match(
        "In classic Paxos, this is a bug.*--check safety", run.explain().split("\n\n")[-2]
    )


@pytest.mark.parametrize("reports", [[(0, ONE), (1, Y)], [(0, X), (0, (0, "x"))]])
def test_a_short_quorum_is_not_blamed_on_a_missing_report(reports):
    assert play(*reports).first_violation.advice is None


@pytest.mark.parametrize("value", ["x", "y"])
def test_a_slot_without_votes_gets_a_hint_only_if_its_value_has_some_elsewhere(value):
    text = str(play((0, X), (1, X), (0, (1, value))).first_violation)

    assert "no acceptor had voted in that slot" in text
    assert ("same slot and value" in text) == (value == "x")


@pytest.mark.usefixtures("no_fresh_process")
def test_pytest_shows_the_assumption():
    with pytest.raises(AssertionError, match=r"for all slots.*PromiseMade\(ballot, slot\)"):
        assert_safe(play((0, TWO), (0, X), schedule=()))


@pytest.mark.parametrize(
    ("freed", "renews", "cause"),
    [(None, False, "crashed"), (1, False, "crashed"), (0, False, "deleted"), (None, True, None)],
)
def test_a_crash_is_named_only_if_it_can_explain_a_forgotten_promise(freed, renews, cause):
    class Forgets(Node):
        def on_start(self):
            for slot in (0, 1):
                self.storage.map("promises")[slot] = 2
                self.emit(PromiseMade(2, slot))

        def on_restart(self):
            self.storage.map("promises").pop(freed, None)
            if renews:
                self.emit(PromiseMade(2, 0))
            self.emit(X)

    crash = {"at": "20ms", "crash": "node-0", "duration": "1ms"}
    message = play(protocol=Forgets, nodes=1, faults=[crash]).first_violation.message

    assert {word for word in ("crashed", "deleted") if word in message} == {cause} - {None}
