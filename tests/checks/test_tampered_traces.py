"""Each check detects the smallest change of a correct saved trace that breaks its rule.

A change is a function that changes a trace. It returns the checks that are violated then, each with
the numbers of the entries that prove it, or with None if the test does not compare them.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from checks.tampering import Checker, Entry, SavedTrace, first_duel_where

from paxos_des.checks.suite import PAXOS_CHECKS

UNKNOWN_COMMAND = ["client-0", 7, ["put", "x", 7]]
NOT_IN_A_DUEL = ("exactly-once", "in-order-apply", "linearizability", "liveness")
VERDICTS = dict.fromkeys(PAXOS_CHECKS, "ok") | dict.fromkeys(NOT_IN_A_DUEL, "not checked")
VERDICTS["lost-write"] = "not checked"
"""Those of a correct duel: it has no state machine, and no deadline."""
Broken = dict[str, list[int] | None]
Change = Callable[[SavedTrace], Broken]


@pytest.fixture(scope="module")
def plain(tmp_path_factory: pytest.TempPathFactory) -> SavedTrace:
    """A duel in which both leaders learn a value, and no promise reports a vote."""
    return first_duel_where(
        lambda trace: len(trace.only("learn")) == 2 and not reports(trace),
        tmp_path_factory.mktemp("duels"),
    )


@pytest.fixture(scope="module")
def reporting(tmp_path_factory: pytest.TempPathFactory) -> SavedTrace:
    """A duel in which a promise reports a vote."""
    return first_duel_where(reports, tmp_path_factory.mktemp("duels"))


@pytest.fixture
def run_checks(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Checker:
    return Checker(tmp_path, capsys)


def reports(trace: SavedTrace) -> list[Entry]:
    return [entry for entry in trace.only("send", "Promise") if entry["message"]["votes"]]


def other_command(trace: SavedTrace, value: object) -> list[object]:
    """Return a requested command that is not `value`."""
    commands = [entry["command"] for entry in trace.only("invoke")]
    return next(list(command) for command in commands if command != value)


def put_1(trace: SavedTrace) -> SavedTrace:
    """Let every command of a duel put 1. In Python, `True` equals it, but it is another value."""
    text = json.dumps(trace.entries).replace('["put", "x", 0]', '["put", "x", 1]')
    trace.entries = json.loads(text)
    return trace


def say_everywhere(trace: SavedTrace, value: object) -> None:
    for entry in trace.entries:
        for said in (entry, entry.get("value"), entry.get("message")):
            if isinstance(said, dict) and "value" in said and said.get("event") != "durable":
                said["value"] = value


def choose_in_ballot_99(trace: SavedTrace, value: object) -> list[int]:
    """Let the first two voters vote again; return the numbers of their votes."""
    votes = trace.only("durable", "Voted")[:2]
    voted = {"type": "Voted", "slot": 0, "ballot": [99, 0], "value": value}
    return [trace.add({**vote, "value": voted}) for vote in votes]


def assert_seen(run_checks: Checker, trace: SavedTrace, *changes: Change) -> None:
    for change in changes:
        tampered = trace.copy()
        expected = change(tampered)
        code, document = run_checks(tampered)
        found = {one["check"]: one["evidence"] for one in document["violations"]}
        name = getattr(change, "__name__", change)

        assert code == 1, name
        assert set(found) == set(expected), name
        assert all(numbers in (None, found[check]) for check, numbers in expected.items()), name
        assert set(found) == {
            one for one, said in document["verdicts"].items() if said == "violated"
        }
        for violation in document["violations"]:
            assert [entry["index"] for entry in violation["entries"]] == violation["evidence"], name


def test_a_correct_trace_is_ok(
    run_checks: Checker, plain: SavedTrace, reporting: SavedTrace
) -> None:
    for trace in (plain, reporting):
        code, document = run_checks(trace)

        assert (code, document["violations"]) == (0, [])
        assert document["verdicts"] == VERDICTS


# What leaders learned.


def counted_votes(trace: SavedTrace, learn: Entry) -> list[int]:
    """Return the first entry that shows the vote of each acceptor that a leader has counted."""
    shown = (*trace.only("durable", "Voted"), *trace.only("send", "Accepted"))
    votes = [one for one in trace.entries if one in shown]
    first = (next(one for one in votes if one["node"] == name) for name in learn["votes"])
    return sorted(one["index"] for one in first)


def first_learning(trace: SavedTrace) -> list[int]:
    learn = trace.only("learn")[0]
    return [*counted_votes(trace, learn), learn["index"]]


def another_value_is_learned(trace: SavedTrace) -> Broken:
    first, second = trace.only("learn")
    second["value"] = other_command(trace, second["value"])
    return {
        "agreement": [first["index"], second["index"]],
        "learned-chosen": [*counted_votes(trace, second), second["index"]],
    }


def true_is_learned_and_1_was_chosen(trace: SavedTrace) -> Broken:
    put_1(trace).only("learn")[1]["value"][2][2] = True
    return {"agreement": None, "learned-chosen": None, "validity": None}


def another_value_is_learned_later(trace: SavedTrace) -> Broken:
    first, second = trace.only("learn")
    added = trace.add({**second, "value": other_command(trace, second["value"])})
    return {
        "stable-history": [second["index"], added],
        "agreement": [first["index"], added],
        "learned-chosen": [*counted_votes(trace, second), added],
    }


def votes_for_what_is_learned_are_missing(trace: SavedTrace) -> Broken:
    votes = trace.only("durable", "Voted")
    trace.remove(*(vote for vote in votes if vote["node"] != "acceptor-0"))
    return {"learned-chosen": first_learning(trace)}


def votes_for_what_is_learned_come_too_late(trace: SavedTrace) -> Broken:
    votes = trace.only("durable", "Voted")
    trace.remove(*votes)
    trace.entries += votes
    return {"learned-chosen": first_learning(trace)}


def a_value_is_learned_from_one_vote(trace: SavedTrace) -> Broken:
    learn = trace.only("learn")[0]
    learn["votes"] = learn["votes"][:1]
    return {"learned-chosen": first_learning(trace)}


def test_checks_of_what_leaders_learned_see_each_change(
    run_checks: Checker, plain: SavedTrace
) -> None:
    assert_seen(
        run_checks, plain, another_value_is_learned, true_is_learned_and_1_was_chosen,
        another_value_is_learned_later, votes_for_what_is_learned_are_missing,
        votes_for_what_is_learned_come_too_late, a_value_is_learned_from_one_vote,
    )  # fmt: skip


def test_the_same_value_may_be_learned_again(run_checks: Checker, plain: SavedTrace) -> None:
    trace = plain.copy()
    trace.add(trace.only("learn")[-1])

    assert run_checks(trace)[0] == 0


# What is chosen.


def a_second_value_is_chosen(trace: SavedTrace) -> Broken:
    first, *others = trace.only("durable", "Voted")
    votes = [first, *(one for one in others if one["value"] == first["value"])]
    added = choose_in_ballot_99(trace, other_command(trace, first["value"]["value"]))
    return {"chosen-once": [*(vote["index"] for vote in votes), *added]}


def true_is_chosen_after_1(trace: SavedTrace) -> Broken:
    client, sequence, _ = put_1(trace).only("durable", "Voted")[0]["value"]["value"]
    choose_in_ballot_99(trace, [client, sequence, ["put", "x", True]])
    return {"chosen-once": None, "validity": None}


def a_value_that_is_chosen_second_is_learned(trace: SavedTrace) -> Broken:
    """Two values are chosen, so `learned-chosen` is not violated."""
    learn = trace.only("learn")[0]
    other = other_command(trace, learn["value"])
    choose_in_ballot_99(trace, other)
    trace.add({**learn, "value": other, "ballot": [99, 0]})
    return {"agreement": None, "stable-history": None, "chosen-once": None}


def an_unrequested_command_is_chosen(trace: SavedTrace) -> Broken:
    say_everywhere(trace, UNKNOWN_COMMAND)
    return {"validity": [trace.only("durable", "Voted")[0]["index"]]}


def an_unrequested_command_is_learned(trace: SavedTrace) -> Broken:
    say_everywhere(trace, UNKNOWN_COMMAND)
    trace.remove(*trace.only("durable", "Voted"))
    return {"validity": [trace.only("learn")[0]["index"]], "learned-chosen": None}


def requested(value: object) -> Change:
    def change(trace: SavedTrace) -> Broken:
        for invoke in put_1(trace).only("invoke"):
            invoke["command"][2][2] = value
        return {"validity": [trace.only("durable", "Voted")[0]["index"]]}

    return change


def test_checks_of_what_is_chosen_see_each_change(run_checks: Checker, plain: SavedTrace) -> None:
    assert_seen(
        run_checks, plain, a_second_value_is_chosen, true_is_chosen_after_1,
        a_value_that_is_chosen_second_is_learned, an_unrequested_command_is_chosen,
        an_unrequested_command_is_learned, *map(requested, (7, "1", None, [1], True)),
    )  # fmt: skip


def test_only_a_quorum_of_acceptors_in_one_ballot_chooses(
    run_checks: Checker, plain: SavedTrace
) -> None:
    vote = plain.only("durable", "Voted")[0]
    another = {"acceptor-0": "acceptor-1"}.get(vote["node"], "acceptor-0")
    later = {**vote, "node": another, "value": {**vote["value"], "ballot": [99, 0]}}
    strangers = ({**vote, "node": name} for name in ("acceptor-3", "leader-0", "nobody"))
    for second in (vote, later, *strangers):
        trace = plain.copy()
        trace.remove(*trace.only("durable", "Voted"), *trace.only("learn"))
        trace.add(vote)
        trace.add(second)
        code, document = run_checks(trace)

        assert (code, document["verdict"], document["chosen"]) == (3, "unknown", 0), second
        assert document["verdicts"] == {**VERDICTS, "something-chosen": "unknown"}


def test_no_ops_are_valid_and_no_progress(run_checks: Checker, plain: SavedTrace) -> None:
    trace = plain.copy()
    say_everywhere(trace, "noop")
    code, document = run_checks(trace)

    assert (code, document["violations"]) == (3, [])


def test_a_trace_without_events_is_not_ok(run_checks: Checker, plain: SavedTrace) -> None:
    trace = plain.copy()
    trace.entries.clear()

    assert run_checks(trace)[0] == 3


# Ballots and promises.


def a_leader_uses_anothers_ballot(kind: str) -> Change:
    def change(trace: SavedTrace) -> Broken:
        entry = trace.only("send", kind)[0]
        ballot = entry["message"]["ballot"]
        entry["message"]["ballot"] = [ballot[0], 1 - ballot[1]]
        without_phase_1: Broken = {"proposals": [entry["index"]]} if kind == "Accept" else {}
        return {"ballots": [entry["index"]], **without_phase_1}

    return change


def two_values_are_asked_for_in_a_ballot(trace: SavedTrace) -> Broken:
    first = trace.only("send", "Accept")[0]
    other = other_command(trace, first["message"]["value"])
    added = trace.add({**first, "message": {**first["message"], "value": other}})
    return {"ballots": [first["index"], added]}


def a_promise_falls(trace: SavedTrace) -> Broken:
    promised = trace.only("durable", "Promised")[-1]
    added = trace.add({**promised, "value": {**promised["value"], "ballot": [0, 1]}})
    (vote,) = (one for one in trace.only("durable", "Voted") if one["node"] == promised["node"])
    return {"promises": [vote["index"], added]}


def a_vote_is_below_a_promise(covered: Entry) -> Change:
    def change(trace: SavedTrace) -> Broken:
        vote = trace.only("durable", "Voted")[0]
        before = next(one for one in trace.only("durable") if one["node"] == vote["node"])
        before["value"] = {"type": "Promised", "ballot": [50, 1], **covered}
        return {"promises": None}

    return change


def a_vote_is_below_a_promise_that_was_only_said(trace: SavedTrace) -> Broken:
    vote = trace.only("durable", "Voted")[0]
    said = next(one for one in trace.only("send", "Promise") if one["node"] == vote["node"])
    trace.remove(*trace.only("durable", "Promised"))
    said["message"]["ballot"] = [50, 1]
    return {"promises": [said["index"], vote["index"]], "proposals": None}


def test_checks_of_ballots_and_promises_see_each_change(
    run_checks: Checker, plain: SavedTrace
) -> None:
    assert_seen(
        run_checks, plain, a_leader_uses_anothers_ballot("Prepare"),
        a_leader_uses_anothers_ballot("Accept"), two_values_are_asked_for_in_a_ballot,
        a_promise_falls, a_vote_is_below_a_promise({"slot": 0}),
        a_vote_is_below_a_promise({"from_slot": 0}), a_vote_is_below_a_promise_that_was_only_said,
    )  # fmt: skip


def test_a_promise_for_later_slots_binds_those_only(run_checks: Checker, plain: SavedTrace) -> None:
    trace = plain.copy()
    vote = trace.only("durable", "Voted")[0]
    promised = {"type": "Promised", "ballot": [50, 1], "slot": 1}
    trace.entries.insert(0, {**vote, "index": 10_000, "time_us": 0, "value": promised})

    assert run_checks(trace)[0] == 0


# Reported votes.


def a_report_is_changed(change_votes: Callable[[Any, Any], object]) -> Change:
    def change(trace: SavedTrace) -> Broken:
        votes = reports(trace)[0]["message"]["votes"]
        change_votes(votes, other_command(trace, votes[0][2]))
        return {"reported-votes": None}

    return change


def true_is_reported_and_1_was_voted_for(trace: SavedTrace) -> Broken:
    reports(put_1(trace))[0]["message"]["votes"][0][2][2][2] = True
    return {"reported-votes": None}


def test_reported_votes_sees_each_change_of_a_report(
    run_checks: Checker, reporting: SavedTrace
) -> None:
    assert_seen(
        run_checks, reporting, true_is_reported_and_1_was_voted_for,
        a_report_is_changed(lambda votes, _: votes.clear()),
        a_report_is_changed(lambda votes, _: votes.append([1, [1, 0], "noop"])),
        a_report_is_changed(lambda votes, other: votes[0].__setitem__(2, other)),
        a_report_is_changed(lambda votes, _: votes[0][1].__setitem__(0, votes[0][1][0] + 1)),
        a_report_is_changed(lambda votes, _: votes[0].__setitem__(0, 5)),
    )  # fmt: skip


def test_unknown_events_messages_and_nodes_are_checked_too(
    run_checks: Checker, plain: SavedTrace
) -> None:
    sent = {"event": "send", "index": 0, "time_us": 0, "to": ["b"], "delays_us": [0]}
    for entry in (
        {"event": "unheard-of"},
        {"event": "unheard-of", "index": [1], "node": 7},
        {"event": "restart", "index": 0, "time_us": 0, "node": "acceptor-0", "more": {"of": []}},
        {**sent, "node": "a", "message": {"type": "Gossip"}},
        {**sent, "node": "nobody", "message": {"type": "Prepare", "ballot": [1, 1], "slot": 0}},
    ):
        trace = plain.copy()
        trace.entries.insert(0, entry)
        trace.only("learn")[0]["value"] = UNKNOWN_COMMAND  # so that entries are looked up

        assert run_checks(trace)[0] == 1, entry
