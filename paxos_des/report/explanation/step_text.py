"""Says what happens in one call: its cause, its changes and outputs, and what the node has."""

# ruff: noqa: ANN401 - data of any protocol

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from paxos_des.names import NodeId, group_of
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.differences import (
    ABSENT,
    Update,
    describe_path,
    describe_update,
    overlap,
    updates_between,
    value_at,
)
from paxos_des.report.explanation.call_effects import MAIN, CallEffects
from paxos_des.report.explanation.dependencies import (
    earlier_answers,
    is_decision,
    keys_of,
    tally_of,
    used_updates,
)
from paxos_des.report.explanation.handler_calls import CHECK, OTHER, RESTART, START, HandlerCall
from paxos_des.report.explanation.oddities import REMARKABLE
from paxos_des.report.explanation.subject import RequestId
from paxos_des.report.snapshots import opened
from paxos_des.report.story.changes import whole_message
from paxos_des.report.value_text import describe_data
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import ErrorEvent, LearnEvent, RecoveredEvent, RecoveringEvent, SendEvent
from paxos_des.sim.link_words import join_names

_CAUSES = {START: "starts", RESTART: "restarts", OTHER: "goes on", CHECK: "is checked"}
_RECOVERY = {RecoveringEvent: "begins to recover", RecoveredEvent: "has recovered"}
_HELD_SIZE, _TAKEN_MAX = 44, 5

Weighted = Iterator[tuple[float, str]]


class StepWriter:
    """Writes a step whose values have about `size` characters at most."""

    def __init__(self, effects: CallEffects, size: int) -> None:
        self._effects, self._call, self._found = effects, effects.call, effects.found
        self._size = size

    def cause(self) -> str:
        call, found = self._call, self._found
        odd = [one for one in found.oddities[call] if one.weight >= REMARKABLE]
        remarks = [one.remark for one in odd if one.update is None and one.remark][:1]
        if call in found.repeated:
            remarks = [f"the last of {found.repeated[call]:,} without progress"]
        if call is found.progress:
            remarks.append("the last progress")
        if call.envelope is None:
            text = _CAUSES.get(call.kind, f"on {call.kind}")
        else:
            text = f"gets {self._received(call)}"
        return f"{call.node} {text}" + "".join(f" ({one})" for one in remarks)

    def answers(self) -> Iterator[str]:
        """Yield the earlier answers that a decision rests on."""
        call, found = self._call, self._found
        if not call.outputs or found.has_programs or call in found.sentences:
            return
        answers = [(one.sender, one.message) for one in earlier_answers(call)]
        for _, update in self._effects.counted[:1]:  # also those of another type, and its own
            tally = value_at(call.before, tally_of(call, update))
            if isinstance(tally, dict) and found.message_types >= set(map(type, tally.values())):
                answers = [one for one in tally.items() if one[0] != call.sender]
        senders = defaultdict[str, list[str]](list)
        for node, one in answers:
            is_same = type(one) is type(call.message) and one == call.message
            senders["the same" if is_same else self._message(one)].append(self._name(node))
        yield from (f"after {text} from {join_names(names)}" for text, names in senders.items())

    def effects(self) -> tuple[list[str], list[str]]:
        """Return what the call does, the most telling first: the main part, and the rest."""
        updates = ((self._effects.weight_of(it), self._update(it)) for it in self._effects.updates)
        ranked = sorted((*self._outputs(), *self._sends(), *updates), key=lambda one: -one[0])
        call = self._call
        if call.is_watched and not (ranked or call.updates or self._found.has_programs):
            return ["changes no value, and sends nothing"], []
        main = [text for weight, text in ranked if weight >= MAIN]
        return main, [text for _, text in ranked[len(main) :]]

    def context(self) -> list[str]:
        """Return values that the call leaves as they are: first those that its lines name. Other
        numbers and texts follow, because a bug may be that it does not look at one.
        """
        call, found, line = self._call, self._found, self._effects.line
        names = call.names | (found.names if call in found.proof else frozenset())
        plain = {name for name, one in call.after.items() if isinstance(one, int | str | tuple)}
        plain = set() if found.story.reader.voters or found.has_programs else plain
        ranks: dict[tuple[Any, ...], tuple[Any, ...]] = {}
        for _, update in used_updates(call, names | plain, found.subject):
            path = update.path if keys_of(call).issuperset(update.keys) else update.container
            value, is_named = value_at(call.after, path), names.issuperset(update.words)
            is_in_line = line is not None and line.words.issuperset(update.words)
            is_state = update.fields in found.varying and (is_named or path[0] in plain)
            is_told = any(overlap(path, one) for one in (*ranks, *(it.path for it in call.updates)))
            is_copy = update.is_stored and any(it[-1] == update.words[0] for it in ranks)
            if (is_in_line or (is_state and value != {})) and not (
                is_told or is_copy or value is ABSENT
            ):
                text = describe_data(value, _HELD_SIZE, found.subject.is_in)
                ranks[path] = (
                    not is_in_line,
                    not found.subject.is_in(value),
                    not is_named,
                    len(text),
                    text,
                )
        return [
            f"{describe_path(it)} = {ranks[it][-1]}" for it in sorted(ranks, key=ranks.__getitem__)
        ]

    def code(self) -> str:
        line = self._effects.line
        if line is None:
            return ""
        source, remark = line.source.partition("  #")[0], ""
        if not all(outcomes := line.outcomes_in(self._call.lines)):
            remark = f"  # {', then '.join(map(str, outcomes)).lower()}"
        elif source.startswith(("return", "pass")):
            remark = f"  # in {line.function}"
        if (resumed := self._effects.resumed) and resumed != line:
            where = f"line {resumed.number}" if resumed.file == line.file else resumed
            remark += f"{';' if remark else '  #'} resumed at {where}"
        return f"{line}  {source}{remark}"

    def _received(self, call: HandlerCall) -> str:
        assert call.envelope is not None, call.kind
        if type(call.message) is messages.Request:
            return self._value(call.message.command)
        return f"{self._sent(call.envelope)} from {self._name(call.sender)}"

    def _sent(self, envelope: SendEvent) -> str:
        story = self._found.story
        if self._found.has_programs:  # the story has decoded its bytes
            return whole_message(story.entries[envelope.index]["message"], story.rows[0])
        return self._message(envelope.message)

    def _message(self, message: Any) -> str:
        fields = opened(message).fields
        if isinstance(message, messages.Message):
            fields = {name: one for name, one in fields.items() if one is not None}
        said = ", ".join(f"{name} {self._value(one)}" for name, one in fields.items())
        return f"{type(message).__name__}({said})"

    def _name(self, node: NodeId) -> str:
        return "itself" if node == self._call.node else str(node)

    def _value(self, value: Any) -> str:
        return describe_data(value, self._size, self._found.subject.is_in)

    def _update(self, update: Update) -> str:
        """Return a change. Long values keep the items in which they differ."""
        call, subject = self._call, self._found.subject
        differing = subject.gained(update) | subject.removed(update)
        tokens = differing & subject.tokens or differing

        def describe(value: Any) -> str:
            if value is call.message and call.is_from_peer:
                return "this message"
            return describe_data(value, self._size, lambda it: bool(tokens & subject.tokens_in(it)))

        is_hidden = describe(update.rests[0]) == describe(update.rests[1])
        remarks = (it.remark for it in self._found.oddities[call] if it.update is update)
        text = describe_update(update, describe_data if is_hidden else describe)
        return ": ".join((*filter(None, remarks), text))

    def _outputs(self) -> Weighted:
        call, evidence, subject = self._call, self._found.evidence, self._found.subject
        for one in call.outputs:
            if type(one) is ErrorEvent and one.index in evidence:
                is_raised = one.check == "no-exceptions"
                yield (
                    5,
                    f"raises {one.error}" if is_raised else f"{one.check} fails after this step",
                )
        yield from ((2, _RECOVERY[type(one)]) for one in call.outputs if type(one) in _RECOVERY)
        sentences = self._found.sentences.get(call, [])
        yield from ((4, text) for text in sentences)
        learned = sorted(
            call.learned, key=lambda it: (it.index in evidence, subject.is_in(it.value))
        )
        for one in () if sentences else learned:
            weight = 3 if one.index in evidence else 1 if one is learned[-1] else 0.35
            yield weight, f"learns {self._value(one.value)} in {describe_slot(one.slot)}"
            yield from ((weight, text) for text in self._hidden_difference(one))
        for one in call.replies:
            request, result = RequestId(one.to[0], one.message.sequence), one.message.result
            weight = 3 if one.index in evidence else 0.65 if subject.is_in(request) else 0.3
            yield weight, f"answers {subject.spelled(request)} with {self._value(result)}"
        if call.loses_output and not self._found.has_programs:
            yield MAIN, "some output waits for its disk, and is lost in its next crash"
        if call.kept:
            yield 2, f"keeps it in the inbox ({call.kept:,} of this type): no process waits for it"
        for place, kept in enumerate(call.taken[:_TAKEN_MAX]):
            since = format_duration(kept.at_us)
            yield 0.5 if place else 2, f"takes {self._received(kept)}, in its inbox since {since}"
        if call.takes_lead:
            yield 0.5, "believes that it leads"
        story = self._found.story
        change = (story.differences or {}).get(story.row_of(call.event))
        yield from ((0.5, text) for text in (change.remarks if change else ()))

    def _hidden_difference(self, learned: LearnEvent) -> Iterator[str]:
        """Yield where a value differs from an earlier one of its slot that reads the same."""
        for one in (it for call in self._found.calls for it in call.learned):
            is_earlier = one.index < learned.index and one.slot == learned.slot
            if is_earlier and self._value(one.value) == self._value(learned.value):
                for update in updates_between({"value": one.value}, {"value": learned.value})[:1]:
                    yield f"unlike {one.node}, in {describe_update(update)}"

    def _sends(self) -> Weighted:
        """Yield the messages. One that only passes a value on leaves its fields to a later step."""
        found, alike = self._found, defaultdict[str, list[SendEvent]](list)
        for one in self._call.sent:
            if one not in self._call.replies:
                alike[self._sent(one)].append(one)
        arrivals = [one.envelope for one in found.calls if not found.has_programs]
        for place, (text, sent) in enumerate(alike.items()):
            is_telling = (
                sent[0].to == (self._call.sender,) or is_decision(self._call) or len(alike) > 1
            )
            if any(one in arrivals for one in sent) and not (
                is_telling and len(text) <= self._size
            ):
                yield 0.9, f"sends {type(sent[0].message).__name__} to {self._targets(sent)}"
            else:
                yield 0.1 if place else MAIN, f"sends {text} to {self._targets(sent)}"

    def _targets(self, sent: list[SendEvent]) -> str:
        story, nodes = self._found.story, [to for one in sent for to in one.to]
        text = join_names(list(map(self._name, dict.fromkeys(nodes))))
        if set(nodes) == set(story.reader.voters):
            text = f"all {group_of(nodes[0])}s"
        elif nodes[1:] and {self._call.node, *nodes} == set(story.overview.nodes):
            text = "all" if self._call.node in nodes else "all others"
        for word, copies in (("lost", self._found.lost), ("delayed", self._found.delayed)):
            if some := [to for one in sent for to in one.to if (one.index, to) in copies]:
                text += f" ({word})" if some == nodes else f" ({word} to {join_names(some)})"
        return text
