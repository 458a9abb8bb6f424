"""Lists the steps that send, receive, store or learn something about one slot.

A record concerns the slot that its slot field names: see `SlotSteps`. Data without such a field,
such as a Raft entry, concerns the slots in which its value is learned or voted for.

Only the steps near the messages, writes and restarts that may concern the slot get snapshots.
"""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, describe_input, mismatch
from paxos_des.node.runtime.logs import as_slot, describe_slot, log_and_index, slot_from_json
from paxos_des.report.differences import Update
from paxos_des.report.explanation.opening import required, story_of_all_steps, text_of_calls
from paxos_des.report.explanation.slot_steps import SlotSteps
from paxos_des.report.explanation.step_text import StepWriter, is_in_queue
from paxos_des.report.explanation.subject import Subject
from paxos_des.report.explanation.watching import add_details, story_near
from paxos_des.report.snapshots import DEPTH_MAX, ObjectCopy, opened, parts_of, stored_name
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.reader import slot_order
from paxos_des.report.story.story import Story
from paxos_des.report.vote_words import report_in
from paxos_des.report.wording import Entry
from paxos_des.sim.link_words import join_names
from paxos_des.support.time_limit import TimeIsUp

_WITH_LINES_MAX = 300
"""The last steps that get line numbers. Each of their lines needs a snapshot of its node."""
_DROPS = "drops a value of this slot from"
_REPLACES = "replaces a value of this slot in"
_UNSTORES = "keeps a value of this slot only in memory, after removing it from"


def slot_text(run: Run, given: object, where: str) -> str:
    """Return the steps of a slot, with all their effects. `where` names the argument."""
    if isinstance(given, bool) or (slot := as_slot(given)) is None:
        raise InputError(mismatch(where, "a slot, such as 0", describe_input(given)))
    places = _places_about(run, slot)
    story = required(story_near(run, places), where) if places else story_of_all_steps(run, where)
    finder, calls = _Finder(story, slot), story.recorder.calls
    if not (finder.events or any(finder.is_in(it.message) for call in calls for it in call.sent)):
        known = sorted({*story.slots, *finder.learned}, key=slot_order)
        ends = " and ".join(map(describe_slot, known[:1] + known[1:][-1:]))
        hint = f"its slots lie between {ends}" if known[1:] else f"it has {ends or 'no slots'}"
        message = f"{where}: this run has no {describe_slot(slot)}; {hint}"
        raise InputError(message)
    listed = list(filter(finder.concerns, calls))
    with suppress(TimeIsUp):  # a list without line numbers is better than none
        add_details(run, listed[-_WITH_LINES_MAX:])
    return text_of_calls(story, listed, _SlotWriter(story, finder))


def _places_about(run: Run, slot: object) -> list[int]:
    """Return the places of the trace entries that have a slot or one of its values, and of the
    restarts, which may lose it. Return none if nothing is learned or reported in that slot.
    """
    try:
        entries = list(run.trace)
    except InputError:  # `required` says why
        return []
    reports = list(filter(None, (_report_about(slot, entry) for entry in entries)))
    values = [report["value"] for report in reports if report.get("value") is not None]
    values = [value for place, value in enumerate(values) if value not in values[:place]]

    def has_slot(data: object) -> bool:
        if data in values:
            return True
        if isinstance(data, dict):
            return slot_from_json(data.get("slot")) == slot or any(map(has_slot, data.values()))
        return isinstance(data, list) and any(map(has_slot, data))

    places = enumerate(entries if reports else ())
    return [place for place, entry in places if entry["event"] == "restart" or has_slot(entry)]


def _report_about(slot: object, entry: Entry) -> Entry | None:
    """Return what a node learns, votes or promises in a slot, if an entry says so."""
    report = entry if entry["event"] == "learn" else report_in(entry)
    return report if report and slot_from_json(report.get("slot")) == slot else None


def _is_durable(call: HandlerCall, name: str) -> bool:
    """Return whether a snapshot's item is in the storage, or is stored under its own name."""
    return name.startswith("storage[") or stored_name(name) in call.after


class _Finder:
    def __init__(self, story: Story, slot: object) -> None:
        self._slot, (self._log, self._index) = slot, log_and_index(slot)
        self._fields = SlotSteps(slot, story.recorder.calls, story.reader.decided).slot_fields
        self.learned = {slot_from_json(where) for where, _ in story.reader.decided}
        self.events = {entry["index"] for entry in story.entries if _report_about(slot, entry)}
        self._subject = Subject([story.entries[index] for index in self.events])

    def concerns(self, call: HandlerCall) -> bool:
        messages = [call.message if call.is_from_peer else None, *(it.message for it in call.sent)]
        has_event = any(event.index in self.events for event in call.outputs)
        updates = (update for update in call.state_updates if not is_in_queue(call, update))
        is_about = has_event or self.is_in(messages) or any(map(self._is_changed_by, updates))
        return is_about and not call.is_of_client

    def losses(self, call: HandlerCall) -> Iterator[tuple[str, Update]]:
        """Yield the changes that lose one of the slot's values, each with the words for its mark.

        A value is not lost if the node still holds it, unless only a volatile copy remains of a
        stored one. A step that learns or answers a value may take it off a list of pending work.
        """
        subject = self._subject
        stored = {stored_name(update.path[0]) for update in call.state_updates}
        for update in call.state_updates:
            removed = (subject.removed(update) & subject.tokens) - subject.decided_by(call)
            is_copy = update.path[0] in stored or is_in_queue(call, update)
            if not removed or is_copy or not self._is_changed_by(update):
                continue
            if removed - subject.held_after(call):
                yield _REPLACES if subject.gained(update) else _DROPS, update
            elif _is_durable(call, update.path[0]):
                durable = [one for name, one in call.after.items() if _is_durable(call, name)]
                if removed - subject.tokens_in(durable):
                    yield _REPLACES if subject.gained(update) else _UNSTORES, update

    def _is_changed_by(self, update: Update) -> bool:
        """Prefer values to keys, because the indexes of a log may be offset from its slots."""
        if self._subject.gained(update) or self._subject.removed(update):
            return self.is_in(update.rests)
        return self._index in update.keys and self._log in (None, *update.keys)

    def is_in(self, value: object, depth: int = DEPTH_MAX, *, is_placed: bool = False) -> bool:
        """`is_placed` says that the value is part of a record for another slot."""
        record, parts = opened(value), list(parts_of(value) if depth else ())
        if type(record) is ObjectCopy and (names := self._fields & record.fields.keys()):
            named = {as_slot(record.fields[name]) for name in names}
            if self._slot in named or (self._index in named and self._log in parts):
                return True
            is_placed = named != {None}
        elif self._subject.is_in(value) and not any(map(self._subject.is_in, parts)):
            return not is_placed
        elif any(type(part) is int and part == self._index for part in parts):
            is_placed = is_placed and type(record) is ObjectCopy  # as in `{slot: vote}`
        return any(self.is_in(part, depth - 1, is_placed=is_placed) for part in parts)


class _SlotWriter(StepWriter):
    """Cites the line of each change, and marks the steps that drop or replace a value."""

    def __init__(self, story: Story, finder: _Finder) -> None:
        super().__init__(story, None)
        self._finder = finder

    def effects(self, call: HandlerCall) -> list[str]:
        attributes = defaultdict[str, dict[str, None]](dict)
        for words, update in self._finder.losses(call):
            attributes[words][update.attribute] = None
        marks = [f"! {words} {join_names(attributes[words])}" for words in sorted(attributes)]
        return [*marks, *super().effects(call)]

    def _line_of(self, call: HandlerCall, update: Update) -> str:
        places = ", ".join(self._places(call, update.path))
        return places and f"  ({places})"
