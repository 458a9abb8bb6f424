"""An opened step: its cause, the lines that it runs with their values, and what the node has.

The result of a built-in function is shown only if it is assigned. A comprehension shows the
collections it reads, not each item.

If the node holds a lot of data, later lines omit collections of more than 64 items.

If an invariant or an `eventually` function fails after the step, its lines are shown too.
"""

# ruff: noqa: ANN401 - data of any protocol

import ast
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

from msgspec import Struct
from simpy import Event

from paxos_des.errors import printable
from paxos_des.node.runtime import messages
from paxos_des.report.differences import Update, describe_path, describe_update, overlap
from paxos_des.report.explanation.step_words import THE_MESSAGE, StepWords, name_for, timer_words
from paxos_des.report.snapshots import ABSENT, ELSEWHERE, FieldName, ObjectCopy, ValuePath
from paxos_des.report.steps.handler_calls import (
    RESTART,
    START,
    HandlerCall,
    HeldOutput,
    TimerSetting,
)
from paxos_des.report.steps.lookups import StatePlace
from paxos_des.report.steps.statements import Function
from paxos_des.report.steps.tracer import FunctionCall, RanLine, Read
from paxos_des.report.timeline import describe_entry
from paxos_des.report.value_text import WHOLE, packed
from paxos_des.report.view import view_of
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import ErrorEvent, LearnEvent, SendEvent

Note = tuple[str | int, ...]
"""A text in parts. An integer is the number of a step."""
_Round = TypeVar("_Round")

_VALUE_SIZE = 400
_ROUNDS_AT_ENDS, _ROUNDS_MAX = 2, 6
"""Of a loop with more rounds, the first and last ones are shown, each that goes a new way, and
each that concerns the violated slot."""
_ITEMS_MAX, _LONG_NOTE = 30, 100
_NOTES_COLUMN, _COLUMNS = 64, 120


class Row(Struct, frozen=True):
    """A line of an opened step. `depth` counts the calls around it."""

    kind: Literal["heading", "text", "code", "unused"]
    text: Note
    notes: Sequence[Note] = ()
    depth: int = 0
    number: int | None = None  # in the file
    line: RanLine | None = None


@dataclass(frozen=True)
class Detail:
    """How much an opened step has: the lines that did not run, and all rounds and items."""

    has_unused: bool = False
    is_whole: bool = False


class Listing:
    """Makes the rows of one step, which was recorded in detail."""

    def __init__(self, call: HandlerCall, words: StepWords, detail: Detail) -> None:
        self._call, self._words, self._detail = call, words, detail
        self._story, self._origins = words.story, words.story.origins
        self._size = WHOLE if detail.is_whole else _VALUE_SIZE
        self._last_texts: dict[str, str] = {}  # of each expression
        self._told: set[int] = set()  # the indexes of the outputs that a line has
        self._in_this_step: Note = (f"{'set' if call.kind == RESTART else 'changed'} in this step",)

    def rows(self) -> Iterator[Row]:
        call = self._call
        yield Row("heading", self._cause())
        for function in call.code.calls:
            if not function.is_check:
                yield from self._function(function, 0)
        yield from self._section("Not shown:", self._gaps())
        title = "Other effects:" if call.code.calls else "Effects:"
        yield from self._section(title, self._other_effects())
        title = f"Net changes to {call.node}:"
        if call.kind == RESTART:
            title = f"Compared with {call.node} before its crash:"
        yield from self._section(title, self._changes())
        for function in call.code.calls:
            if function.is_check:
                yield from self._function(function, 0)
        yield from self._section(f"Other state of {call.node} after the step:", self._others())
        yield Row("heading", self._neighbours())

    # The text around the code.

    def _cause(self) -> Note:
        call = self._call
        message = self._words.message(call.envelope, WHOLE) if call.envelope else ""
        cause = self._words.cause(call, message)
        note: Note = (call.number, f"  {format_duration(call.at_us)}  {cause}")
        if call.source is not None and call.message_id is not None:
            sent_us = self._story.entries[call.message_id]["time_us"]
            note += (", sent in ", call.source.number, f" at {format_duration(sent_us)}")
        for other in self._origins.receivers(call.message_id, call.node):
            if other is not call:
                note += (". Another copy is handled in ", other.number)
        if call.timer is not None:
            note += (f", {'the first ' if call.other_timers else ''}as set in ", call.timer.set_in)
        return note

    def _section(self, title: str, notes: Iterable[Note]) -> Iterator[Row]:
        items = list(notes)
        if len(items) > _ITEMS_MAX + 1 and not self._detail.is_whole:
            items[_ITEMS_MAX:] = [(f"and {len(items) - _ITEMS_MAX:,} more",)]
        if items:
            yield Row("heading", (title,))
            yield from (Row("text", item) for item in items)

    def _gaps(self) -> Iterator[Note]:
        call = self._call
        if call.is_of_client:
            return
        if self._words.has_programs:
            yield ("the lines of a Program, because a library may notice that it is traced",)
        for name in call.code.without_source:
            yield (f"{name}, whose source is missing, or has changed since it was imported",)
        if call.code.lacks_large_values:
            yield ("large collections in the last lines: see the net changes",)
        if not call.code.is_complete:
            yield ("the remaining lines of this step, which is very long",)

    def _other_effects(self) -> Iterator[Note]:
        call = self._call
        for event in call.outputs:
            if event.index not in self._told:
                yield from self._output(event)
        if call.lost_output_us is not None and not call.code.calls:
            yield from self._output(HeldOutput(call, lost_us=call.lost_output_us))
        if call.kept:
            yield ("queues the message in the inbox",)
        if call.received_by:
            yield (f"{call.received_by} receives the message, but keeps waiting",)
        for kept in call.taken:
            yield ("takes the message received in ", kept.number, " from its inbox")
        for taken in call.unclaimed:
            yield (self._words.unclaimed(taken, self._size),)
        for remark in self._words.remarks(call):
            yield (remark,)

    def _changes(self) -> Iterator[Note]:
        call = self._call
        for update in call.updates if call.kind == RESTART else call.lasting_updates:
            note: Note = (self._update(update),)
            if update.old is not ABSENT and not (update.is_growth and type(update.new) is list):
                origin = self._origin(StatePlace(call.node, update.path), call.number)
                note += (" (before that, ", *origin, ")") if origin else ()
            yield note

    def _others(self) -> Iterator[Note]:
        """Yield the values that a step does not replace. A bug may be that it ignores one."""
        call = self._call
        replaced = {update.path for update in call.updates if not update.is_growth}
        changed = {path[0] for path in replaced}
        undone = self._undone_paths()
        for path, value in _flattened((), call.after):
            is_replaced = path[0] in changed and any(path[: len(it)] == it for it in replaced)
            if value is ELSEWHERE or is_replaced:
                continue
            place = StatePlace(call.node, path)
            if self._detail.is_whole or not self._is_setting(place, value):
                origin = self._origin(place, call.number + 1)
                if path in undone:
                    origin = ("changed and restored in this step",)
                text = f"{describe_path(path)} = {self._value(value)}"
                yield (text, " (", *origin, ")") if origin else (text,)

    def _undone_paths(self) -> set[ValuePath]:
        """Return the values that a line changes although the whole step does not, such as the
        items of a store that hands a new item to a `get()`.
        """
        call = self._call
        paths = set()
        for line in call.code.lines() if call.kind != RESTART else ():
            for update in line.updates:
                if not any(overlap(update.path, net.path) for net in call.updates):
                    paths.add(update.path)
        return paths

    def _is_setting(self, place: StatePlace, value: Any) -> bool:
        """Return whether a value is as the constructor of a role of Paxos has made it, and is no
        collection. A library has hundreds, so there, all counts that no step has changed since.
        """
        origin = self._origins.setter(place, self._call.number + 1)
        if self._words.has_programs:
            return origin is None or origin.call.kind in (START, RESTART)
        return origin is None and not isinstance(value, list | dict | frozenset)

    def _neighbours(self) -> Note:
        call = self._call
        own = self._origins.of_node[call.node]
        following = next((one for one in own if one.number > call.number), None)
        note: Note = (f"This is the first step of {call.node}",)
        if call.previous is not None:
            note = (f"The previous step of {call.node} is ", call.previous.number)
        return (*note, ". Its next is ", following.number, ".") if following else (*note, ".")

    # The code.

    def _function(self, call: FunctionCall, depth: int) -> Iterator[Row]:
        function = call.function
        title = f"{function.file_name}, {function.name}{self._ending(call)}"
        if call.is_check and not depth:
            title = f"After this step, a check does not hold: {function.file_name}, {function.name}"
        yield Row("heading", (title,), depth=depth)
        source = _Source(function, call.lines, depth, has_unused=self._detail.has_unused)
        for line in self._folded(call.lines):
            if isinstance(line, int):
                yield Row("text", (f"… {line:,} more iterations",), depth=depth)
                continue
            yield from source.rows_of(line, list(self._notes(line, is_check=call.is_check)))
            for called in self._some(line.calls, lambda one: one.lines):
                if isinstance(called, int):
                    yield Row("text", (f"… {called:,} more calls",), depth=depth + 1)
                else:
                    yield from self._function(called, depth + 1)
        yield from source.unused_before(function.last + 1)

    def _ending(self, call: FunctionCall) -> str:
        result = call.result
        if isinstance(result, Event) and call.ends == "yields":
            return ", waits"
        if call.ends in ("returns", "yields") and (result is not None or _has_return(call)):
            return f", {call.ends} {self._value(result)}"
        return ""

    def _folded(self, lines: Sequence[RanLine]) -> Iterator[RanLine | int]:
        """Yield the lines that are shown, and the number of rounds that each gap stands for."""
        start = 0
        while start < len(lines):
            rounds = _rounds_from(lines, start)
            start += sum(map(len, rounds))
            for one in self._some(rounds, list):
                if isinstance(one, int):
                    yield one
                    continue
                if one is rounds[0] or not _is_end_of_for(one):
                    yield one[0]
                yield from self._folded(one[1:])

    def _some(
        self, rounds: Sequence[_Round], lines_in: Callable[[_Round], Sequence[RanLine]]
    ) -> Iterator[_Round | int]:
        is_short = len(rounds) <= _ROUNDS_MAX or self._detail.is_whole
        ways, left_out = set(), 0
        for index, one in enumerate(rounds):
            is_at_end = not _ROUNDS_AT_ENDS <= index < len(rounds) - _ROUNDS_AT_ENDS
            way = None if is_short else _way_of(lines_in(one))
            if is_short or is_at_end or way not in ways or self._is_evidence(lines_in(one)):
                if left_out:
                    yield left_out
                yield one
                left_out = 0
            else:
                left_out += 1
            ways.add(way)

    def _is_evidence(self, lines: Sequence[RanLine]) -> bool:
        """Return whether some lines assign the violated slot, or one of its values."""
        evidence = self._words.evidence
        for line in lines if evidence else ():
            for update in (*line.variables, *line.updates):
                keys = (update.new,) if line.statement.is_loop else update.keys
                if evidence and (any(map(evidence.is_slot, keys)) or evidence.concerns(update.new)):
                    return True
            if any(self._is_evidence(call.lines) for call in line.calls):
                return True
        return False

    def _notes(self, line: RanLine, *, is_check: bool) -> Iterator[Note]:
        if line.is_resumed:
            yield ("resumes here",)
        if line.outcome is not None:
            is_case = isinstance(line.statement.node, ast.match_case)
            yield (("no match", "matches")[line.outcome] if is_case else str(line.outcome).lower(),)
        reads: dict[str, Read] = {}
        target = getattr(line.statement.node, "target", None)  # `count += 1` shows as a change
        for read in line.reads:
            is_told = read.expression.node is target and (line.variables or line.updates)
            if read.expression.is_shown and not is_told:
                reads.setdefault(self._text_of(read), read)
        reads.pop(f"message = {THE_MESSAGE}", None)  # it would say nothing
        for text, read in reads.items():
            yield self._read(read, text, is_check=is_check)
        for update in (*line.variables, *line.updates):
            yield (self._update(update),)
        for output in line.outputs:
            yield from self._output(output)
        if line.error is not None:
            name, arguments = line.error
            yield (f"raises {name}({', '.join(map(self._value, arguments or ()))})",)

    def _text_of(self, read: Read) -> str:
        name = read.expression.text
        return (
            f"{name} is missing" if read.value is ABSENT else f"{name} = {self._value(read.value)}"
        )

    def _read(self, read: Read, text: str, *, is_check: bool) -> Note:
        call, name = self._call, read.expression.text
        is_repeated, self._last_texts[name] = self._last_texts.get(name) == text, text
        if is_repeated and len(text) > _LONG_NOTE and not self._detail.is_whole:
            text = f"{name} = as above"
        if read.place is None or not read.place.path:
            return (text,)
        if is_check:
            origin = self._origin(read.place, call.number + 1)
        elif read.is_changed:
            origin = self._in_this_step
        elif call.kind == RESTART and any(overlap(read.place.path, it.path) for it in call.updates):
            origin = ()  # the crash has changed it
        else:
            origin = self._origin(read.place, call.number)
        return (text, " (", *origin, ")") if origin else (text,)

    def _origin(self, place: StatePlace, number: int) -> Note:
        origin = self._origins.setter(place, number)
        if origin is None:
            return ()
        if origin.is_exact and origin.call is self._call:
            return self._in_this_step
        return f"last changed {'in' if origin.is_exact else 'before'} ", origin.call.number

    def _update(self, update: Update) -> str:
        return describe_update(update, lambda it: self._value(it, update.old), sets="becomes")

    def _value(self, value: Any, old: Any = None) -> str:
        return self._words.value_in(self._call, self._size, value, old)

    # Outputs.

    def _output(self, output: Any) -> Iterator[Note]:
        if type(output) is TimerSetting:
            yield _timer_note(output, self._story.recorder.end)
        elif type(output) is HeldOutput and output.event is None:
            end = self._story.recorder.end
            if output.lost_us is not None:
                end = f"the crash at {format_duration(output.lost_us)}, and is lost"
            yield (f"an output waits for the disk until {end}",)
        else:
            event = output.event if type(output) is HeldOutput else output
            self._told.add(event.index)
            when = ""
            if event.time_us > self._call.at_us and type(event) is not ErrorEvent:
                when = f"waits for the disk until {format_duration(event.time_us)}, and "
            elif event.index in self._story.recorder.early:
                when = "before its writes are durable, it "
            yield (when, *self._event(event)) if when else self._event(event)

    def _event(self, event: Any) -> Note:
        words = self._words
        if type(event) is SendEvent and type(event.message) is messages.Reply:
            return f"{words.answer(event, self._size)} (", *self._fate(event, event.to[0]), ")"
        if type(event) is SendEvent:
            note: Note = (f"sends {words.message(event, self._size)}",)
            for index, node in enumerate(event.to):
                target = f"{',' if index else ''} to {name_for(self._call, node)} ("
                note += (target, *self._fate(event, node), ")")
            return note
        if type(event) is LearnEvent:
            return (words.learning(event, self._size),)
        if type(event) is ErrorEvent:
            detail = "" if event.check == "no-exceptions" else f": {event.error}"
            where = () if self._call.code.calls else event.traceback
            return ("; ".join((words.error(event) + detail, *where)),)
        wording = view_of(self._story.run.scenario).wording
        return (describe_entry(self._story.entries[event.index], wording),)

    def _fate(self, sent: SendEvent, node: str) -> Note:
        note: Note = ()
        for receiver in self._origins.receivers(sent.index, node):
            note += (" and " if note else "handled in ", receiver.number)
        for loss in self._words.losses(sent, node):
            note += (f"; a copy is {loss}" if note else loss,)
        return note or (f"not handled by {self._story.recorder.end}",)


class _Source:
    """Makes the rows for the lines of one call of a function."""

    def __init__(
        self, function: Function, lines: Sequence[RanLine], depth: int, *, has_unused: bool
    ) -> None:
        self._function, self._depth = function, depth
        self._next = function.first if has_unused else function.last + 1  # no row has it yet
        self._ran = {number for line in lines for number in _numbers_of(line)}
        statements = (one.statement.first for one in function.instructions.values())
        shown = [function.first] if has_unused else statements
        self._indent = min((_indent_of(function.source[number - 1]) for number in shown), default=0)

    def rows_of(self, line: RanLine, notes: list[Note]) -> Iterator[Row]:
        numbers = _numbers_of(line)
        yield from self.unused_before(numbers[0])
        for number in numbers:
            yield self._row(number, notes if number == numbers[-1] else [], line)

    def unused_before(self, end: int) -> Iterator[Row]:
        for number in range(self._next, end):
            if number not in self._ran:
                yield self._row(number, [], None)
        self._next = max(self._next, end)

    def _row(self, number: int, notes: list[Note], ran: RanLine | None) -> Row:
        text = self._function.source[number - 1].expandtabs(4).rstrip()
        text = text[min(self._indent, _indent_of(text)) :]
        return Row("code" if ran else "unused", (text,), notes, self._depth, number, ran)


def _indent_of(text: str) -> int:
    text = text.expandtabs(4)
    return len(text) - len(text.lstrip())


def _numbers_of(line: RanLine) -> list[int]:
    statement = line.statement
    keyword = [] if statement.keyword is None else [statement.keyword]
    return [*keyword, *range(statement.first, statement.last + 1)]


def _rounds_from(lines: Sequence[RanLine], start: int) -> list[list[RanLine]]:
    """Return the rounds of the loop that begins at a line; for any other line, only that."""
    head, rounds = lines[start].statement, [[lines[start]]]
    for line in lines[start + 1 :] if head.is_loop else ():
        if line.statement is head:
            rounds.append([line])
        elif head.has_in_body(line.statement):
            rounds[-1].append(line)
        else:
            break
    return rounds


def _is_end_of_for(lines: Sequence[RanLine]) -> bool:
    head = lines[0]
    is_empty = not (lines[1:] or head.variables or head.calls or head.error)
    return is_empty and not isinstance(head.statement.node, ast.While)


def _way_of(lines: Sequence[RanLine]) -> Hashable:
    """Return which statements have run, also in the functions that they call."""
    inner = (_way_of(call.lines) for line in lines for call in line.calls)
    return frozenset((*(line.statement for line in lines), *inner))


def _has_return(call: FunctionCall) -> bool:
    node = call.lines[-1].statement.node if call.lines else None
    return isinstance(node, ast.Return) and node.value is not None


def _timer_note(timer: TimerSetting, end: str) -> Note:
    if timer.fires_in is None:
        return (f"sets timer {timer.name} (not fired by {end})",)
    return f"{timer_words(timer.name)} in ", timer.fires_in


def _flattened(path: ValuePath, values: dict[str, Any]) -> Iterator[tuple[ValuePath, Any]]:
    """Yield the attributes of a node, with those of its helper objects in place of these."""
    for name, value in values.items():
        if type(value) is ObjectCopy and value.fields:
            yield from _flattened((*path, FieldName(name)), value.fields)
        else:
            yield (*path, FieldName(name)), value


def text_of(note: Note) -> str:
    return printable("".join(f"#{part}" if type(part) is int else str(part) for part in note))


def lines_of(rows: Iterable[Row]) -> Iterator[str]:
    """Yield the rows for a terminal. Notes stand beside their line if they fit, and else below."""
    for index, row in enumerate(rows):
        text = text_of(row.text)
        if row.kind == "heading" and not row.depth:
            yield from ("", text) if index else (text,)
            continue
        if row.kind == "text" and not row.depth:
            yield f"  {text}"
            continue
        bars = "│ " * row.depth
        mark = "-" if row.kind == "unused" else " "
        line = f"{row.number or '':>5}{mark} {bars}{text}".rstrip()
        notes = [text_of(note) for note in row.notes]
        beside = f"{line:{_NOTES_COLUMN - 2}}  {'; '.join(notes)}".rstrip()
        if len(beside) <= _COLUMNS and len(line) <= _NOTES_COLUMN - 2:
            yield beside
        else:
            yield line
            margin = f"{'':7}{bars}{'':{_indent_of(text) + 4}}· "
            yield from (margin + some for some in packed(notes, _COLUMNS - len(margin)))
