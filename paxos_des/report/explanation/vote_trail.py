"""Tells a failure of Paxos as one would on a whiteboard.

1. An acceptor votes for the earlier value.
2. Acceptors promise a new ballot. Each promise is shown with the vote that its sender holds.
3. The leader ends phase 1, and proposes the later value.
4. An acceptor votes for that value.

If the protocol reports its votes, the violation names both votes. Otherwise, each value is followed
back from the step that first learns it, through the responses that this step counts. The checks of
the built-in Paxos end the run at the proposal, so there is no fourth step.

An acceptor that breaks a promise needs less: its two reports, the step that set the state which it
tests, and the late message. A leader that sends two values in one ballot needs no acceptor's
mistake, so its own steps lead straight to the second vote.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.checks.values import describe_ballot, describe_value
from paxos_des.names import group_of
from paxos_des.node.runtime.logs import log_and_index, slot_from_json
from paxos_des.node.values.equality import value_key
from paxos_des.report.explanation.ranking import counted_steps
from paxos_des.report.explanation.slot_steps import SlotSteps
from paxos_des.report.snapshots import is_same, is_variable, own_name
from paxos_des.report.steps.handler_calls import START, HandlerCall
from paxos_des.report.story.reader import as_value
from paxos_des.report.story.story import Story
from paxos_des.report.vote_words import is_quorum, report_in
from paxos_des.report.wording import Entry
from paxos_des.sim.events import SendEvent
from paxos_des.sim.link_words import join_names


class _Ballot(NamedTuple):
    """The steps that lead to one of the two values."""

    opening: HandlerCall  # sends the Prepare
    promises: list[HandlerCall]  # of the acceptors
    phase_1_end: list[HandlerCall]  # empty if no response to the Prepare is found
    proposal: HandlerCall
    votes: list[HandlerCall]
    learning: list[HandlerCall]


class VoteTrail:
    """`calls` is empty unless both values and the promises of the later one are found. Then
    `leads` has what is known of each value, as a start for the ranking.
    """

    def __init__(self, story: Story, violation: Violation, slot_steps: SlotSteps) -> None:
        self._story, self.slot_steps = story, slot_steps
        self.calls: list[HandlerCall] = []
        self.leads: list[HandlerCall] = []
        self.held: dict[HandlerCall, HandlerCall | None] = {}  # each promise's latest vote
        self.votes: list[HandlerCall] = []
        self.quorums: list[HandlerCall] = []  # the steps that end a phase
        self.senders: list[HandlerCall] = []  # the steps whose messages matter
        self.setters: list[HandlerCall] = []  # the steps whose ballots a later one reads
        self.variables: set[str] = set()  # of processes, if the setters keep a ballot there
        self.proposing: list[HandlerCall] = []  # ends phase 1, or else proposes the later value
        self.first_election: list[HandlerCall] = []  # ends phase 1 of the earlier ballot
        self.reuses_ballot = False  # one leader sends both values in the same ballot
        made = reports_before(story, "PromiseMade", len(story.entries), story.violated_slot)
        self._promises = {story.recorder.owner(entry["index"]) for entry in made}
        entries = [story.entries[index] for index in sorted(violation.evidence)]
        reports = reports_before(story, "VoteCast", len(story.entries), story.violated_slot)
        self._votes = list(filter(None, (story.recorder.owner(it["index"]) for it in reports)))
        if violation.check == "agreement":
            ballots = [self._of_learning(entry) for entry in entries if entry["event"] == "learn"]
        elif violation.check == "proposals" and story.reader.voters:
            ballots = self._of_proposal(entries[-1])
        elif violation.check in ("proposals", "ballots"):
            ballots = [self._of_votes(some) for some in (entries[:-1], entries[-1:]) if some]
        else:
            if violation.check == "promises" and story.reader.acceptors and not story.reader.voters:
                self._follow_broken_promise(entries)
            return
        found = [ballot for ballot in ballots if ballot is not None]
        self.leads += [call for it in found for call in (it.proposal, *it.votes[:1], *it.learning)]
        if violation.check == "agreement":
            found.sort(key=lambda ballot: (ballot.phase_1_end or [ballot.proposal])[0].number)
        if len(found) == len(ballots) > 1 and found[-1].promises:
            self._choose_steps(found[0], found[-1], is_same_ballot=violation.check == "ballots")

    def is_about_ballots(self, sent: SendEvent) -> bool:
        """Return whether a message is for the slot, or has the type of one that gets a promise."""
        asking = {type(call.message) for call in self._promises if call and call.is_from_peer}
        return self.slot_steps.is_for_slot(sent.index) or type(sent.message) in asking

    def _follow_broken_promise(self, entries: Sequence[Entry]) -> None:
        story = self._story
        owners = (story.recorder.owner(it["index"]) for it in entries if it["event"] != "crash")
        reports = list(filter(None, owners))
        if not reports[1:] or not all(call.is_watched for call in reports):
            return
        last = max(reports, key=lambda call: call.number)
        self.votes = [call for call in reports if call in self._votes]
        assigned: set[str] = set()
        for line in last.code.lines():
            for place in (read.place for read in line.reads if read.place and read.place.path):
                name, origin = place.path[0], story.origins.setter(place, last.number)
                is_new = is_variable(name) and own_name(name) in assigned
                if origin and origin.is_exact and origin.call.kind != START and not is_new:
                    self.setters.append(origin.call)
                    self.variables.update([name] if is_variable(name) else ())
            assigned |= line.statement.assigned
        late = [sent for sent, node in story.delayed.values() if node == last.node]
        senders = [call for call in map(story.recorder.owner, late) if call]
        self.senders = [it for it in senders if any(map(self.is_about_ballots, it.sent))][-2:]
        self.senders = [it for it in (*self.senders, last.source) if it and it.number < last.number]
        self.setters += reports
        self.calls = [*self.setters, *self.senders]

    def _choose_steps(self, earlier: _Ballot, later: _Ballot, *, is_same_ballot: bool) -> None:
        """Of the earlier votes, show one whose acceptor should have stopped the later value."""
        first, second = (self.slot_steps.ballots_in(one.proposal) for one in (earlier, later))
        has_same_fields = bool(first) and first == second
        if is_same_ballot and earlier.proposal.node == later.proposal.node:
            later = later._replace(promises=[])  # no promise allows a leader a second value
            self.reuses_ballot = has_same_fields and self._were_asked(earlier, later)
        for promise in later.promises:
            own = [vote for vote in self._votes if vote.node == promise.node]
            self.held[promise] = next((it for it in own[::-1] if it.number < promise.number), None)
        promisers = {promise.node for promise in later.promises}
        later_voters = {vote.node for vote in later.votes}
        vote = max(earlier.votes, key=lambda it: (it.node in promisers, it.node in later_voters))
        self.votes = [vote, *sorted(later.votes, key=lambda it: it.node != vote.node)[:1]]
        if self.reuses_ballot:  # the violation names the earlier votes
            self.votes, earlier = self.votes[1:], earlier._replace(phase_1_end=[])
        self.senders = [*later.promises, *later.phase_1_end, later.proposal]
        self.proposing = later.phase_1_end or [later.proposal]
        if promisers.isdisjoint(promise.node for promise in earlier.promises):
            self.senders += earlier.phase_1_end  # either may lack a quorum
        elif earlier.learning and not self._story.reader.acceptors:
            self.first_election = earlier.phase_1_end  # no ballot table shows it
            self.senders += self.first_election
        for promise in earlier.promises:  # a restart may have erased it
            for call in (*later.promises, *later.votes):
                is_later = call.node == promise.node and call.number > promise.number
                if is_later and promise not in call.earlier():
                    self.senders.append(promise)
        if is_same_ballot or has_same_fields:
            self.senders += earlier.opening, earlier.proposal, later.opening
            self.setters += earlier.opening, later.opening
        learning = *earlier.learning, *later.learning
        self.quorums = [*earlier.phase_1_end, *self.proposing, *learning]
        self.calls = [*self.votes, *self.senders, *learning]

    def _were_asked(self, earlier: _Ballot, later: _Ballot) -> bool:
        """Return whether two conflicting votes respond to different proposals for the slot."""
        first, second = earlier.votes[0], later.votes[0]
        are_for_slot = all(self.slot_steps.is_for_slot(it.message_id) for it in (first, second))
        return are_for_slot and not is_same(first.message, second.message)

    def _of_votes(self, entries: Sequence[Entry]) -> _Ballot | None:
        """Follow some reported votes for one value in one ballot."""
        story, report = self._story, report_in(entries[0])
        votes = list(filter(None, (story.recorder.owner(entry["index"]) for entry in entries)))
        if report is None or not votes:
            return None
        proposal = self._initiator(votes[0])
        reports = reports_before(story, "PromiseMade", entries[0]["index"], story.violated_slot)
        made = (it["index"] for it in reports if it["what"]["ballot_rank"] == report["ballot_rank"])
        promises = list(filter(None, map(story.recorder.owner, made)))
        openings = (call for call in map(self._initiator, promises) if call.node == proposal.node)
        ballot = self._ballot(next(openings, None), proposal, votes, [])
        if ballot.promises:
            return ballot
        # The proposer may have found its promises in the inbox, even those of another ballot.
        taken = [it.source for it in proposal.taken if it.source and it.source in self._promises]
        handled = [it.source for it in (proposal, *proposal.earlier()) if not it.kept]
        unsent = [it for it in promises if not any(proposal.node in one.to for one in it.sent)]
        known = [*taken, *(it for it in promises if it in handled or it in unsent)]
        return ballot._replace(promises=list(dict.fromkeys(known)))

    def _of_proposal(self, entry: Entry) -> list[_Ballot | None]:
        """Follow a proposal of the built-in Paxos, and the earlier votes for other values."""
        slot_steps, proposal = self.slot_steps, self._story.recorder.owner(entry["index"])
        if proposal is None or entry["event"] != "send":
            return []
        self._votes = [it for it in slot_steps.votes_like(proposal) if it.number < proposal.number]
        same = slot_steps.proposals_of(as_value(entry["message"].get("value")), proposal.number)
        others = [vote for vote in self._votes[::-1] if vote.message_id not in same]
        later = self._ballot(slot_steps.opening_of(proposal), proposal, [], [])
        return [self._ballot(None, self._initiator(others[0]), others, []), later] if others else []

    def _of_learning(self, entry: Entry) -> _Ballot | None:
        """Follow a learned value back to the votes that were counted for it."""
        story, slot_steps = self._story, self.slot_steps
        decision = slot_steps.first_learning(entry["value"])
        learning = story.recorder.owner(entry["index"])
        if decision is None or learning is None:
            return None
        proposals = slot_steps.proposals_of(entry["value"], decision.number)
        if not proposals:  # it is learned without phase 2
            return self._ballot(None, decision, [decision], [decision, learning])
        counted = [call.source for call in (*counted_steps(decision, story.origins), decision)]
        votes = [call for call in counted if call and call.message_id in proposals]
        proposal = proposals[votes[0].message_id if votes else max(proposals)]
        stored = slot_steps.votes_like(proposal)
        if not story.reader.acceptors:
            self._votes = sorted({*self._votes, *stored}, key=lambda call: call.number)
        # This adds a leader's own vote, or one that a follower takes for chosen.
        own = (call for call in stored if call.node == decision.node)
        votes += [call for call in own if proposal in (call, proposals.get(call.message_id))]
        opening = slot_steps.opening_of(proposal)
        return self._ballot(opening, proposal, votes or [proposal], [decision, learning])

    def _initiator(self, call: HandlerCall) -> HandlerCall:
        """Return the step that first asks for a promise or a vote. It may be the voter's own."""
        asks_others = any(sent.to != (call.sender,) for sent in call.sent)
        is_asked = self.slot_steps.is_for_slot(call.message_id) or not asks_others
        if call.source is None or not (call.is_from_peer and is_asked):
            return call
        return self.slot_steps.first_sender(call.message_id) or call.source

    def _ballot(
        self,
        opening: HandlerCall | None,
        proposal: HandlerCall,
        votes: list[HandlerCall],
        learning: list[HandlerCall],
    ) -> _Ballot:
        """Add phase 1. Of the responses to a Prepare, the one that ends it runs the most code."""
        responses = self.slot_steps.responses_between(opening, proposal) if opening else []
        if opening is None or not responses:
            return _Ballot(proposal, [], [], proposal, votes, learning)
        end = max(responses, key=lambda call: (len(call.statements), call.number))
        counted = counted_steps(end, self._story.origins) or responses[: responses.index(end)]
        promises = [call.source for call in (*counted, end) if call.source]
        is_acceptor = group_of(opening.node) == group_of(end.sender)
        if is_acceptor and not any(opening.node in sent.to for sent in opening.sent):
            promises.append(opening)  # a leader's own promise needs no message
        return _Ballot(opening, promises, [end], proposal, votes, learning)


class Trail(NamedTuple):
    """A sentence for the summary, with the steps and trace entries that back it up."""

    sentence: str
    calls: list[HandlerCall]
    entries: list[int]


def missing_quorum(story: Story, learned: Entry) -> Trail | None:
    """If a learned value had no quorum in any ballot, return the learning step and the votes."""
    slot, call = slot_from_json(learned["slot"]), story.recorder.owner(learned["index"])
    ballots: dict[str, dict[str, int]] = {}  # the trace index of each acceptor's vote
    for entry in reports_before(story, "VoteCast", learned["index"], slot):
        vote = entry["what"]
        if value_key(vote["value"]) == value_key(learned["value"]):
            votes = ballots.setdefault(describe_ballot(vote["ballot"]), {})
            votes.setdefault(entry["node"], entry["index"])
            if is_quorum(votes, vote, story.reader.acceptors):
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


def reports_before(story: Story, kind: str, end: int, slot: object = None) -> Iterator[Entry]:
    """Yield the promises or votes before a trace index; without a `slot`, those of all slots."""
    scopes = None, slot, log_and_index(slot)[0]
    for entry in story.entries[:end]:
        report = report_in(entry) or {}
        is_in_scope = slot is None or slot_from_json(report.get("slot")) in scopes
        if report.get("type") == kind and is_in_scope:
            yield entry
