"""Describes the steps of a `VoteTrail`, with only the effects that concern its two ballots."""

from collections.abc import Iterator

from paxos_des.checks.values import describe_ballot
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.differences import Update, describe_path, value_at
from paxos_des.report.explanation.findings import Findings
from paxos_des.report.explanation.step_text import StepWriter, is_in_queue
from paxos_des.report.explanation.vote_trail import VoteTrail, reports_before
from paxos_des.report.snapshots import ABSENT, is_same, stored_name
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.story.slot_values import SlotValues
from paxos_des.report.value_text import first_lines
from paxos_des.sim.events import SendEvent

_OTHER_SLOTS_MAX = 4  # more would not fit on the line


class TrailWriter(StepWriter):
    """The built-in Paxos has its own sentences for what a leader counts."""

    def __init__(self, found: Findings, trail: VoteTrail, values: SlotValues | None) -> None:
        super().__init__(found.story, found, values)
        self._trail, self._reader = trail, found.story.reader

    def _received(self, call: HandlerCall) -> str:
        """Refer to a promise, which is spelled out where it is sent."""
        if call.source and call.source in self._trail.held and call.source.sender == call.node:
            return f"the {call.kind} of #{call.source.number}"
        return super()._received(call)

    def effects(self, call: HandlerCall) -> list[str]:
        trail = self._trail
        sent = [one for one in call.sent if trail.is_about_ballots(one)]
        if call not in trail.senders:
            sent = [one for one in call.sent if one.index in self._story.recorder.early]
        elif call in trail.held or not sent:
            sent = call.sent
        updates = [one for one in self._updates(call) if self._matters(call, one)]
        if call in trail.setters:
            updates += [one for one in call.updates if one.path[0] in trail.variables]
        return [
            *self._inbox(call, call.taken if call in trail.quorums else ()),
            *self._quotes(call),
            *(self._held_vote(call) if call in trail.held else ()),
            *self._changes(call, updates),
            *self._outputs(call, sent),
        ]

    def _leads_to_slot(self, call: HandlerCall, sent: SendEvent) -> bool:
        return super()._leads_to_slot(call, sent) or self._trail.is_about_ballots(sent)

    def _matters(self, call: HandlerCall, update: Update) -> bool:
        """Return whether a change is a loss, an unreported promise or vote, or a leader's number or
        flag that a later step reads.
        """
        trail = self._trail
        if call not in trail.calls or update.direction < 0:
            is_reset = call.kind == RESTART and not isinstance(update.old, list | dict | frozenset)
            return (is_reset or self._subject.is_loss(update)) and not is_in_queue(call, update)
        if call in trail.setters and call not in trail.votes:
            is_plain = not isinstance(update.new, list | dict | frozenset)
            read = *self._read_later(call), *(place.path for place in call.code.places())
            return is_plain and update.path in read
        if call in trail.votes or (call in trail.held and not self._reader.voters):
            if self._reader.acceptors:
                return False
            is_stored = update.is_stored or stored_name(update.path[0]) in call.after
            return is_stored or self._subject.is_about(update)
        is_flag = not (update.keys or call.learned) and isinstance(update.new, int | str)
        is_role = call in trail.first_election and isinstance(update.new, bool | str)
        return is_flag and (is_role or update.path in self._read_later(call))

    def _held_vote(self, promise: HandlerCall) -> Iterator[str]:
        """Yield what the sender of a promise has voted for: as it reports it, or else stores it."""
        vote, subject = self._trail.held[promise], self._subject
        if self._reader.acceptors:
            yield self._reported_votes(promise)
        elif vote and (update := next(filter(subject.is_about, vote.state_updates), None)):
            ends = (end for end, key in enumerate(update.path, 1) if key in subject.slots)
            path = update.path[: next(ends, None)]
            name, held = describe_path(path), value_at(promise.before, path)
            has = f"no longer has {name}" if held is ABSENT else f"has {name} = {self._value(held)}"
            is_unchanged = held is ABSENT or is_same(held, value_at(vote.after, path))
            yield f"{has}, {'set in' if is_unchanged else 'changed since'} #{vote.number}"

    def _reported_votes(self, promise: HandlerCall) -> str:
        story, latest = self._story, {}
        # A report waits until its vote is durable, so it can follow the promise in the trace.
        for entry in reports_before(story, "VoteCast", len(story.entries)):
            step = story.recorder.owner(entry["index"])
            is_earlier = step.number < promise.number if step else entry["index"] < promise.event
            if is_earlier and entry["node"] == promise.node:
                latest[describe_slot(entry["what"]["slot"])] = entry["what"], step
        slot = describe_slot(story.violated_slot)
        text = f"has not voted in {slot}"
        if slot in latest:
            vote, step = latest.pop(slot)
            value, ballot = self.words.values.label(vote["value"]), describe_ballot(vote["ballot"])
            text = f"has voted for {value} in {slot}, ballot {ballot}"
            *_, start = promise, *promise.earlier()
            if step and step.number < start.number:
                text += f", before its restart in #{start.number}"
        others = ", ".join(first_lines(list(latest), _OTHER_SLOTS_MAX))
        return f"{text}; has voted in {others}" if others else text
