"""Follows the offending value through the promises and votes that a custom Paxos reports."""

from collections.abc import Iterator
from itertools import pairwise
from math import inf
from typing import NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.checks.values import describe_ballot, describe_value
from paxos_des.node.runtime.logs import log_and_index, slot_from_json
from paxos_des.node.values.equality import value_key
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.reader import as_value
from paxos_des.report.story.story import Story
from paxos_des.report.vote_words import report_in
from paxos_des.report.wording import Entry
from paxos_des.sim.link_words import join_names


class Trail(NamedTuple):
    """A sentence for the summary, with the steps and trace entries that back it up."""

    sentence: str
    calls: list[HandlerCall]
    entries: list[int]


def overlooked_vote(story: Story, violation: Violation) -> Trail | None:
    """For a violation of `proposals`, find an acceptor that voted for the earlier value and then
    promised the offending ballot. The promise that arrives first is the likeliest to be counted.
    """
    *earlier, offending = (story.entries[index] for index in violation.evidence)
    votes, owner = {entry["node"]: entry["index"] for entry in earlier}, story.recorder.owner
    slot = slot_from_json(offending["what"]["slot"])
    scopes = None, slot, log_and_index(slot)[0]
    best, best_arrival = None, inf
    for entry in _reports(story, "PromiseMade", scopes, offending["index"]):
        node, report = entry["node"], entry["what"]
        is_later = entry["index"] > votes.get(node, inf)
        if not is_later or report["ballot_rank"] != offending["what"]["ballot_rank"]:
            continue
        vote, promise = owner(votes[node]), owner(entry["index"])
        if vote is None or promise is None:
            continue
        arrivals = []
        for sent in promise.sent:
            arrivals += story.origins.receivers(sent.index, promise.sender)
        arrivals = [call for call in arrivals if call.event < offending["index"]][:1]
        arrival = arrivals[0].number if arrivals else inf
        if not promise.is_from_peer:  # a leader's own promise needs no message
            arrival = promise.number
        if best is None or arrival < best_arrival:
            sentence = (
                f"{node} voted for the earlier value in #{vote.number}, and promised ballot "
                f"{describe_ballot(report['ballot'])} in #{promise.number}."
            )
            best = Trail(sentence, [vote, promise, *arrivals], [votes[node], entry["index"]])
            best_arrival = arrival
    return best


def missing_quorum(story: Story, learned: Entry) -> Trail | None:
    """If a learned value had no quorum in any ballot, return the learning step and the votes."""
    slots, call = (slot_from_json(learned["slot"]),), story.recorder.owner(learned["index"])
    ballots: dict[str, dict[str, int]] = {}  # the trace index of each acceptor's vote
    for entry in _reports(story, "VoteCast", slots, learned["index"]):
        vote = entry["what"]
        if value_key(vote["value"]) == value_key(learned["value"]):
            votes = ballots.setdefault(describe_ballot(vote["ballot"]), {})
            votes.setdefault(entry["node"], entry["index"])
            if len(votes) >= (vote.get("quorum") or len(story.reader.acceptors) // 2 + 1):
                return None
    if call is None:
        return None
    votes, why = {}, "it had no votes"
    if ballots:
        ballot, votes = max(ballots.items(), key=lambda item: len(item[1]))
        why = f"only {join_names(votes)} had voted for it, in ballot {ballot}"
    value = describe_value(as_value(learned["value"]))
    sentence = f"{call.node} learned {value} without a quorum: {why}."
    voting = filter(None, map(story.recorder.owner, votes.values()))
    return Trail(sentence, [call, *voting], list(votes.values()))


def unfilled_gap(story: Story) -> Trail | None:
    """Return the first slot between two learned ones that no node ever learned."""
    learned = {
        one["slot"] for one in story.entries if one["event"] == "learn" and type(one["slot"]) is int
    }
    for before, after in pairwise(sorted(learned)):
        if before + 1 < after:
            return Trail(
                f"Slot {after} was learned, but no node learned slot {before + 1}.", [], []
            )
    return None


def _reports(story: Story, kind: str, slots: tuple[object, ...], end: int) -> Iterator[Entry]:
    for entry in story.entries[:end]:
        report = report_in(entry)
        if report and report["type"] == kind and slot_from_json(report.get("slot")) in slots:
            yield entry
