"""The words for the messages and outputs of steps, in the summary and in an opened step."""

# ruff: noqa: ANN401 - data of any protocol

import re
from collections import defaultdict
from collections.abc import Callable
from functools import cached_property
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.snapshots import ObjectCopy, opened
from paxos_des.report.steps.handler_calls import OF_PROCESS, OTHER, RESTART, START, HandlerCall
from paxos_des.report.steps.store_gets import UnclaimedItem
from paxos_des.report.story.slot_values import SlotValues
from paxos_des.report.story.story import Story, describe_timers
from paxos_des.report.value_text import (
    DATA_MAX,
    WHOLE,
    KnownTexts,
    describe_data,
    describe_name,
    message_type,
    words_of_violation,
)
from paxos_des.sim.events import ErrorEvent, LearnEvent, SendEvent

_CAUSES = {START: "starts", RESTART: "restarts", OTHER: "resumes"}
_REPEATED_SIZE, THE_MESSAGE = 30, "the message"
"""A longer message is spelled only in the first line of its step."""


class StepWords:
    """Describes the parts of a story's steps. Long collections keep each item that `matters`."""

    def __init__(
        self,
        story: Story,
        matters: Callable[[Any], bool] | None = None,
        values: SlotValues | None = None,
    ) -> None:
        self.story, self._matters = story, matters
        self.values = values or story.slot_values()
        self.evidence = self.values if story.is_about_slot or self.values.others else None
        self.has_programs = story.run.scenario.definition.declared.has_programs
        self._named = words_of_violation(story.run.first_violation)
        self._commands = {}
        for exchange in story.overview.exchanges:
            command = exchange.request["command"]
            self._commands[command[0], command[1]] = command
        self._texts: dict[tuple[int, int], tuple[str, object]] = {}  # each keeps its `id` in use
        self._parts = KnownTexts()
        self._losses = defaultdict[tuple[int, NodeId], list[str]](list)
        for row in story.rows:
            entry = row.entries[0]
            if entry["event"] == "drop":
                original = story.original_of(entry["message_id"])
                self._losses[original, entry["node"]].append(row.outcome)

    def value(self, value: Any, size: int) -> str:
        key = id(value), size
        if key not in self._texts:  # a page shows the same ballot in thousands of lines
            text = describe_data(
                value, size, self._matters, self._named, self._parts, evidence=self.evidence
            )
            self._texts[key] = text, value
        return self._texts[key][0]

    def value_in(self, call: HandlerCall, size: int, value: Any, old: Any = None) -> str:
        """Describe a value without repeating the step's message, unless it is the `old` value."""
        text = self.value(value, size)
        may_repeat = call.is_from_peer and len(text) > _REPEATED_SIZE and value is not old
        if may_repeat and text == self.value(call.message, size):
            is_same = self.value(value, WHOLE) == self.value(call.message, WHOLE)
            return THE_MESSAGE if is_same else text
        return text

    def is_mentioned(self, name: str, value: Any) -> bool:
        """Return whether the violation mentions the value of a record's field."""
        if self._matters is not None and self._matters(value):
            return True
        violation, text = self.story.run.first_violation, describe_name(value)
        if violation is None:
            return False
        if violation.line and text in self._named:
            return True
        if type(value) is int:  # built-in checks name their numbers, as in "slot 0"
            text = f"{name} {text}"
        return re.search(rf"(?<!\w){re.escape(text)}(?!\w)", violation.message) is not None

    def message(self, envelope: SendEvent, size: int) -> str:
        if type(envelope.message) is messages.Request:
            return self.value(envelope.message.command, size)
        if self.has_programs:  # the story has decoded its bytes
            return self.story.rows[0].wording.whole(self.story.entries[envelope.index]["message"])
        return self.value(envelope.message, size)

    def kind(self, envelope: SendEvent) -> str:
        """Return the type of a message. If one of its fields has several kinds of content in this
        run, it is a wrapper: add the kind, as in `Packet(Vote)`.
        """
        outer = message_type(self.story.entries[envelope.index]["message"])
        for name, inner in _inner_kinds(envelope.message).items():
            if len(self._kinds_of_fields[type(envelope.message), name]) > 1:
                return f"{outer}({inner})"
        return outer

    @cached_property
    def _kinds_of_fields(self) -> dict[tuple[type, str], set[str]]:
        kinds = defaultdict[tuple[type, str], set[str]](set)
        for sent in (one for call in self.story.recorder.calls for one in call.sent):
            for name, inner in _inner_kinds(sent.message).items():
                kinds[type(sent.message), name].add(inner)
        return kinds

    def cause(self, call: HandlerCall, message: str) -> str:
        """Return the node of a step and what it handles: `node-1 ← node-0  Vote(term=1)`."""
        if call.envelope is not None:
            return f"{call.node} ← {name_for(call, call.sender)}  {message}"
        if call.kind in _CAUSES:
            return f"{call.node} {_CAUSES[call.kind]}"
        if call.other_timers:
            return f"{call.node} {describe_timers(call)} fire"
        return f"{call.node} {timer_words(call.kind.removeprefix('timer '))}"

    def losses(self, sent: SendEvent, node: NodeId) -> list[str]:
        """Return why a node does not handle a message, for each of its copies that is lost."""
        return self._losses.get((sent.index, node), [])

    def learning(self, event: LearnEvent, size: int) -> str:
        value = self.story.recorder.learned_values.get(event.index, event.value)
        return f"learns {self.value(value, size)} in {describe_slot(event.slot)}"

    def answer(self, reply: SendEvent, size: int) -> str:
        asked = reply.to[0], reply.message.sequence
        request = self.value(self._commands.get(asked, asked), DATA_MAX)
        return f"replies to {request} with {self.value(reply.message.result, size)}"

    def unclaimed(self, taken: UnclaimedItem, size: int) -> str:
        item = self.value(taken.item, size)
        return f"{item} goes to the {taken.get}, which no process is waiting for"

    def error(self, event: ErrorEvent) -> str:
        if event.check in self.story.run.scenario.definition.declared.eventually_names:
            return f"last step before the deadline of {event.check}"
        if event.check == "no-exceptions":
            return f"raises {event.error}"
        return f"violates {event.check}"

    def remarks(self, call: HandlerCall) -> list[str]:
        """Return what a step does to the files and threads of a `Program`."""
        return self.story.remarks.get(call, [])


def _inner_kinds(message: Any) -> dict[str, str]:
    """Return by field of a message the class of a record, or the value of a `type` or a `kind`."""
    kinds = {}
    for name, value in opened(message).fields.items():
        items = value if type(value) is dict else {name: value}
        if type(record := opened(value)) is ObjectCopy:
            kinds[name] = record.name
        elif tags := [items[key] for key in ("type", "kind") if key in items]:
            kinds[name] = describe_name(tags[0])
    return kinds


def name_for(call: HandlerCall, node: NodeId) -> str:
    return "itself" if node == call.node else node


def timer_words(name: str) -> str:
    """Return what happens when a timer is due. That of a process ends a `sleep` or a `receive`."""
    if name.endswith(OF_PROCESS):
        return f"process {name.removesuffix(OF_PROCESS)} wakes up"
    return f"timer {name} fires"
