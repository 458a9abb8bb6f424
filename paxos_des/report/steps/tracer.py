"""Follows the code of one step: its calls and lines, and what each line reads and decides."""

# ruff: noqa: ANN401 - data of any protocol

import ast
import gc
import sys
from collections.abc import Container, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from inspect import CO_COROUTINE, CO_GENERATOR
from pathlib import Path
from types import CodeType, FrameType, GeneratorType, ModuleType
from typing import Any, Protocol

from msgspec import Struct
from simpy import Environment, Event

from paxos_des.cluster.eventually_watch import EventuallyWatch
from paxos_des.node import Node, run_loop_once, wake_loop
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.storage import Storage
from paxos_des.node.values import fields_of
from paxos_des.node.values.classes import SCALARS
from paxos_des.report.differences import Update, updates_between
from paxos_des.report.snapshots import TOO_LARGE, ValuePath, built_in_base
from paxos_des.report.steps.lookups import METHOD, Found, Lookup, StatePlace, UnknownValueError
from paxos_des.report.steps.protocol_code import ProtocolCode
from paxos_des.report.steps.statements import Expression, Function, Instruction, Statement

LINES_MAX, INSTRUCTIONS_MAX, CALL_DEPTH_MAX = 2_000, 100_000, 40
"""Where the record of a step ends. A handler may never return, and tracing makes it much slower."""
LISTED_MAX = 4
"""For `len(votes)`, a line shows so many items, and else their number."""
INVARIANTS = Roster.check_invariants.__code__
EVENTUALLY = EventuallyWatch._call_functions.__code__
CHECKS = (INVARIANTS, EVENTUALLY)
_PACKAGE = str(Path(__file__).parents[2])
_RUN_PROTOCOL_CODE = frozenset(
    one.__code__ for one in (Node.start_process, Node.interrupt_process, wake_loop, run_loop_once)
)
_ENDS_OF_LOOPS = (StopIteration, StopAsyncIteration, GeneratorExit)


class Read(Struct, frozen=True):
    """An expression, a snapshot of its value, and where a node holds that."""

    expression: Expression
    value: Any
    place: StatePlace | None
    is_changed: bool = False  # by an earlier line of the step


@dataclass(eq=False, slots=True)
class RanLine:
    """One execution of a statement. It has values only if its step is recorded in detail."""

    statement: Statement
    is_resumed: bool = False  # a process has waited here
    reads: list[Read] = field(default_factory=list)
    outcome: bool | None = None  # of a condition
    calls: "list[FunctionCall]" = field(default_factory=list)
    variables: list[Update] = field(default_factory=list)
    updates: list[Update] = field(default_factory=list)  # of the node
    outputs: list[Any] = field(default_factory=list)  # see `Observer.note_effects`
    error: tuple[str, Any] | None = None  # the class and the arguments of an exception


@dataclass(eq=False, slots=True)
class FunctionCall:
    """The lines that a function runs until it `ends`: it "returns", "yields" or "raises"."""

    function: Function
    is_check: bool
    frame_id: int  # a generator keeps it from one step to the next
    lines: list[RanLine] = field(default_factory=list)
    ends: str = ""  # empty if the record has ended before
    result: Any = None

    def all_lines(self) -> Iterator[RanLine]:
        for line in self.lines:
            yield line
            for call in line.calls:
                yield from call.all_lines()


class Observer(Protocol):
    """What a tracer needs to know about the nodes."""

    is_detailed: bool
    waiting: RanLine | None
    """The last line in which a process has begun to wait. The tracer sets it."""

    def place_of(self, value: object) -> StatePlace | None: ...
    def place_of_variable(self, frame: FrameType, name: str) -> StatePlace | None: ...
    def has_changed(self, place: StatePlace, *, may_be_new: bool) -> bool | None:
        """Return whether the step has changed a value; None if that is not known. It `may_be_new`
        since the line has begun.
        """

    def is_attribute(self, value: object) -> bool:
        """Return whether an object is a part of a node, so that `note_effects` has its changes."""

    def snapshot(self, value: object) -> Any:
        """Return a copy of a value, or None if the step is not recorded in detail."""

    def note_effects(self, line: RanLine | None) -> bool:
        """Add to a line what the node has done since the last call. Return whether to go on."""


@dataclass(slots=True)
class _Running:
    """A frame that is followed."""

    frame: FrameType
    call: FunctionCall
    lookup: Lookup
    is_resumed: bool
    instruction: Instruction | None = None
    ends: str = "raises"  # if it ends after its last instruction
    passed: set[ValuePath] = field(default_factory=set)  # attributes that its line may have changed
    assigned: dict[str, None] = field(default_factory=dict)  # by the present line
    mutable: dict[str, Any] = field(default_factory=dict)  # snapshots of the variables it has read


class CodeTracer:
    """A function for `sys.settrace`, for one step.

    It follows the `code` of the protocol. Of the `checks`, which are `INVARIANTS` and
    `EVENTUALLY`, it keeps the calls that fail.
    """

    def __init__(self, code: ProtocolCode, observer: Observer, checks: Container[CodeType]) -> None:
        self.calls: list[FunctionCall] = []
        self.is_complete = True
        self.without_source: dict[str, None] = {}  # names of functions
        self._code, self._observer, self._checks = code, observer, checks
        self._stack: list[_Running] = []
        self._hidden: FrameType | None = None  # nothing that this frame calls is followed
        self._is_checking = False
        self._lines = self._instructions = 0

    def __call__(self, frame: FrameType, _: str, __: object) -> Any:
        if self._hidden is not None:
            return None
        code = frame.f_code
        if self._code.has(frame):
            return self._enter(frame)
        if code is INVARIANTS or code is EVENTUALLY:  # `in` would compare all their instructions
            self._is_checking = True
            return None if code in self._checks else self._hide(frame)
        is_called = self._stack and frame.f_back is self._stack[-1].frame
        if not is_called or code in _RUN_PROTOCOL_CODE:
            return None
        if code.co_filename.startswith(_PACKAGE):
            return self._hide(frame)  # `send` calls checks, and constructors to copy a message
        frame.f_trace_lines = False
        return self._in_library

    def _hide(self, frame: FrameType) -> Any:
        self._hidden, frame.f_trace_lines = frame, False
        return self._in_library

    def _in_library(self, frame: FrameType, event: str, result: Any) -> Any:
        """Note what a function returns whose lines are not shown, such as that of `self.now`."""
        if event != "return":
            return self._in_library
        if frame is self._hidden:
            self._hidden = None
        frame.f_trace, frame.f_trace_lines = None, True
        running = self._stack[-1] if self._stack else None
        is_plain = not frame.f_code.co_flags & (CO_GENERATOR | CO_COROUTINE)
        if running and running.instruction and frame.f_back is running.frame and is_plain:
            for expression in running.instruction.reads[-1:]:
                called = getattr(expression.node, "func", expression.node)
                name = getattr(called, "attr", None) or getattr(called, "id", None)
                if name == frame.f_code.co_name and result is not None:
                    self._add_read(
                        running, expression, Found(result, self._observer.place_of(result))
                    )
        return None

    def _enter(self, frame: FrameType) -> Any:
        code, caller = frame.f_code, self._stack[-1] if self._stack else None
        if caller is None and is_called_by_simulator(frame):
            return self._hide(frame)
        function = self._code.function(frame)
        if function is None:
            if _has_node(frame):  # and it is no method that `dataclass` has generated
                self.without_source[code.co_qualname] = None
            return None
        if len(self._stack) >= CALL_DEPTH_MAX:
            return self._stop()
        line = caller.call.lines[-1] if caller and caller.call.lines else None
        call = FunctionCall(function, self._is_checking, id(frame))
        if code.co_name.startswith("<") and line and _is_part_of(function, line.statement):
            call.lines.append(line)  # a comprehension adds what it reads to the line that has it
        elif code.co_name == "<genexpr>":
            return None
        else:
            self._note_effects(line)
            (self.calls if line is None else line.calls).append(call)
        lookup = Lookup(frame, self._observer.place_of, self._observer.place_of_variable)
        self._stack.append(_Running(frame, call, lookup, _is_resumed(frame, function)))
        frame.f_trace = self._in_protocol
        frame.f_trace_opcodes = True
        return self._in_protocol

    def _in_protocol(self, frame: FrameType, event: str, argument: Any) -> Any:
        running = self._stack[-1] if self._stack else None
        if running is None or running.frame is not frame:
            return None
        if event == "opcode":
            self._on_instruction(running)
        elif event == "exception":
            self._on_exception(running, argument[1])
        elif event == "return":
            self._on_return(running, argument)
            frame.f_trace = None  # a process goes on in a later step
            return None
        return self._in_protocol

    def _on_instruction(self, running: _Running) -> None:
        function, lines = running.call.function, running.call.lines
        offset = running.frame.f_lasti
        running.ends = function.endings.get(offset, "raises")
        instruction = running.instruction = function.instructions.get(offset)
        self._instructions += 1
        if self._instructions > INSTRUCTIONS_MAX or self._lines > LINES_MAX:
            self._stop()
        elif instruction is not None:
            statement = instruction.statement
            if not lines or lines[-1].statement is not statement:
                if lines and _leaves_with(statement, lines[-1].statement):
                    return
                self._end_line(running, statement)
                lines.append(RanLine(statement, is_resumed=running.is_resumed and not lines))
                self._lines += 1
            for expression in instruction.reads:
                self._read(running, expression)
            if instruction.is_call:  # it may change all that was read for it
                running.passed.update(one.place.path[:1] for one in lines[-1].reads if one.place)
            for name in instruction.assigns:
                running.assigned[name] = None
                if not isinstance(statement.node, ast.AugAssign):
                    running.lookup.replaced.add(name)

    def _read(self, running: _Running, expression: Expression) -> None:
        try:
            found = running.lookup.find(expression.node)
        except UnknownValueError:
            return
        name, value = expression.text, found.value
        if name == "self" and issubclass(type(value), Node):
            return  # the most common read, and one that is never shown
        is_variable = type(expression.node) is ast.Name and name not in running.mutable
        is_object = is_variable and not expression.is_varying and type(value) not in SCALARS
        if is_object and not self._observer.is_attribute(value) and _is_data(value):
            running.mutable[name] = self._observer.snapshot(value)
        self._add_read(running, expression, found)
        line = running.call.lines[-1]
        if key := line.statement.sought.get(expression.node):
            with suppress(UnknownValueError):
                place = running.lookup.missing_member(found, key)
                line.reads.append(Read(expression._replace(is_shown=False), None, place))

    def _add_read(self, running: _Running, expression: Expression, found: Found) -> None:
        """Add a value. It replaces the one that it is a part of: `log[3]` replaces `log`."""
        reads = running.call.lines[-1].reads
        whole = _whole_of(expression.node)
        index = None
        for at in reversed(range(len(reads))) if reads and whole is not None else ():
            if _is(reads[at], whole):
                index = at
                break
        if index is not None:
            if _keeps_whole(running.lookup, expression, found):
                return
            if expression.is_shown or not reads[index].expression.is_shown:
                del reads[index]
        if _is_data(found.value) and expression.text != "self":
            value = self._observer.snapshot(found.value) if expression.is_shown else None
            is_changed = found.place is not None and self._observer.has_changed(
                found.place, may_be_new=found.place.path[:1] in running.passed
            )
            place = None if is_changed is None else found.place
            if value is not TOO_LARGE:
                reads.append(Read(expression, value, place, bool(is_changed)))

    def _end_line(self, running: _Running, following: Statement | None) -> None:
        if not running.call.lines:
            return
        line = running.call.lines[-1]
        statement = line.statement
        if statement.is_condition and line.error is None:
            if following is not None and statement.has_in_body(following):
                line.outcome = True
            elif running.ends != "yields" and running.call.function.has_outcome(statement):
                line.outcome = False
        if self._observer.is_detailed and (running.assigned or running.mutable):
            line.variables += self._variable_updates(running)
        running.assigned.clear()
        running.passed.clear()
        running.mutable.clear()
        self._note_effects(line)

    def _variable_updates(self, running: _Running) -> list[Update]:
        variables, before, after = running.frame.f_locals, {}, {}
        for name in (*running.assigned, *running.mutable):
            if name in variables and _is_data(variables[name]):
                after[name] = self._observer.snapshot(variables[name])
                if name not in running.assigned:
                    before[name] = running.mutable[name]
        return updates_between(before, after)

    def _on_exception(self, running: _Running, error: BaseException) -> None:
        running.ends = "raises"
        if not isinstance(error, _ENDS_OF_LOOPS):
            lines, offset = running.call.lines, running.frame.f_lasti
            if not lines and (instruction := running.call.function.instructions.get(offset)):
                lines.append(RanLine(instruction.statement, is_resumed=True))  # an interrupt
            if lines:
                lines[-1].error = type(error).__name__, self._observer.snapshot(error.args)
        reads = running.instruction.reads[-1:] if running.instruction else ()
        for expression in reads if type(error) is KeyError and error.args else ():
            if isinstance(expression.node, ast.Subscript):
                with suppress(UnknownValueError):
                    found = running.lookup.missing_item(expression.node, error.args[0])
                    self._add_read(running, expression._replace(is_shown=True), found)

    def _on_return(self, running: _Running, result: Any) -> None:
        call = running.call
        self._stack.pop()
        caller = self._stack[-1].call if self._stack else None
        if caller and caller.lines and call.lines and caller.lines[-1] is call.lines[0]:
            return  # a comprehension
        self._end_line(running, None)
        call.ends = running.ends
        if type(result).__name__ == "async_generator_wrapped_value":
            (result,) = gc.get_referents(result)  # Python offers no other way to this value
        if call.ends == "yields" and call.lines:
            inner = call.lines[-1].calls[-1:]
            if not (inner and inner[0].ends == "yields"):
                self._observer.waiting = call.lines[-1]
        call.result = (
            result
            if call.ends == "yields" and issubclass(type(result), Event)
            else self._observer.snapshot(result)
        )
        if caller is None and call.is_check and call.ends == "returns" and result is None:
            self.calls.remove(call)  # it holds

    def _note_effects(self, line: RanLine | None) -> None:
        if not self._observer.note_effects(line):
            self._stop()

    def _stop(self) -> None:
        sys.settrace(None)
        self.is_complete = False
        for running in self._stack:
            running.frame.f_trace = None
        self._stack.clear()


def is_called_by_simulator(frame: FrameType) -> bool:
    """Return whether a step's outermost frame only serves to copy or compare a value."""
    return frame.f_code.co_name.startswith("__") and not _has_node(frame)


def _has_node(frame: FrameType) -> bool:
    return any(issubclass(type(one), Node) for one in frame.f_locals.values())


def _is_part_of(function: Function, statement: Statement) -> bool:
    return any(one.statement is statement for one in function.instructions.values())


def _is_resumed(frame: FrameType, function: Function) -> bool:
    return frame.f_lasti > min(function.instructions, default=frame.f_lasti)


def _leaves_with(statement: Statement, earlier: Statement) -> bool:
    """Return whether Python is back at the head of a block only to end that block."""
    is_block = isinstance(statement.node, ast.With | ast.AsyncWith | ast.Try | ast.ExceptHandler)
    return (is_block or isinstance(statement.node, ast.Match)) and statement.contains(earlier)


def _whole_of(node: ast.expr) -> ast.expr | None:
    """Return the `log` of `log[3]`, `log.term`, `log.get(3)` and `len(log)`."""
    if isinstance(node, (ast.Attribute, ast.Subscript)):
        return node.value
    match node:
        case ast.Call(ast.Attribute(whole)) | ast.Call(ast.Name("len"), [whole]):
            return whole
    return None


def _is(read: Read, node: ast.expr | None) -> bool:
    return read.expression.node is node or (
        isinstance(node, ast.Name) and read.expression.text == node.id
    )


def _keeps_whole(lookup: Lookup, expression: Expression, found: Found) -> bool:
    """Return whether a collection says more than this part: a method, or a small length."""
    node = expression.node
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
        return bool(found.value <= LISTED_MAX)
    if found.value is not METHOD or not isinstance(node, ast.Attribute):
        return False
    kind: Any = type(lookup.find(node.value).value)
    return (built_in_base(kind) is not None and kind is not Storage) or fields_of(kind)[1]


def _is_data(value: object) -> bool:
    """Return False for functions, classes and the parts of the simulator."""
    kind: Any = type(value)
    return not (value is METHOD or callable(value) or _is_machinery(kind))


@lru_cache(maxsize=1024)
def _is_machinery(kind: Any) -> bool:
    classes = ModuleType, Runtime, GeneratorType, Environment, Event
    return issubclass(kind, classes) or kind.__module__ == "random"
