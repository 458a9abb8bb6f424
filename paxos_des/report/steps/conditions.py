"""The conditions that a step has tested, with their values and where each value comes from.

All of this is read from the record of a step. Nothing here says that a condition is wrong.
"""

from collections.abc import Container, Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.report.differences import describe_path, value_at
from paxos_des.report.snapshots import ObjectCopy, is_same, is_variable, parts_of, snapshot_of
from paxos_des.report.steps.handler_calls import HandlerCall, HeldOutput
from paxos_des.report.steps.lookups import StatePlace
from paxos_des.report.steps.statements import Function, Statement
from paxos_des.report.steps.tracer import FunctionCall, RanLine, Read

_EVENT_FLAGS = (".processed", ".triggered", ".is_alive")


class Operand(NamedTuple):
    """A value in a condition. If it is a variable that this step has assigned, `assignment` is that
    line, and `copied` is the part of the node's state that it has copied, if any.
    """

    read: Read
    assignment: RanLine | None = None
    copied: Read | None = None


class Condition(NamedTuple):
    """The last test of an `if`, a `while` or a `case` in a step."""

    line: RanLine
    operands: list[Operand]


def conditions_of(call: HandlerCall, outputs: Container[int] = ()) -> list[Condition]:
    """Return the conditions of a step that was recorded in detail, in the order of their last test.

    They end at the last line with one of these `outputs`, which are indexes in the trace. Those
    that only find out which message, timer or event has woken the node are omitted. So is a test
    of a method's result, if that method has conditions of its own.
    """
    lines = list(finished_lines([one for one in call.code.calls if not one.is_check]))
    ends = [at for at, (_, line) in enumerate(lines) if _has_output(line, outputs)]
    end = max(ends, default=len(lines))
    skipped = _earlier_iterations(lines, end)
    causes = snapshot_of(call.message), call.kind.removeprefix("timer ")
    assignments: dict[tuple[Function, object], tuple[RanLine, object]] = {}
    found: dict[object, Condition] = {}
    for at, (owner, line) in enumerate(lines[:end]):
        function = owner.function
        if line.outcome is not None and at not in skipped and not _delegates(line, found):
            reads = _data_in(call, line)
            if not all(any(is_same(read.value, one) for one in causes if one) for read in reads):
                operands = [
                    _operand(read, *assignments.get((function, read.expression.text), (None, None)))
                    for read in reads
                ]
                found.pop(line.statement, None)
                found[line.statement] = Condition(line, operands)
        for update in line.variables:
            assignments[function, update.path[0]] = line, update.new
    return list(found.values())


def _earlier_iterations(lines: Sequence[tuple[FunctionCall, RanLine]], end: int) -> set[int]:
    """Return the positions of the lines in the completed iterations of the loops around a line."""
    running = {owner: line.statement for owner, line in reversed(lines[end:])}
    skipped, heads = set[int](), dict[tuple[FunctionCall, Statement], int]()
    for at, (owner, line) in enumerate(lines[:end]):
        loop = line.statement
        if loop.is_loop and owner in running and loop.contains(running[owner]):
            skipped.update(range(heads.get((owner, loop), at), at))
            heads = {key: start for key, start in heads.items() if not loop.contains(key[1])}
            heads[owner, loop] = at
    return skipped


def _delegates(line: RanLine, tested: Container[object]) -> bool:
    """Return whether a condition is just a call of a function that has `tested` something."""
    inner = (one.statement for call in line.calls for one in call.all_lines())
    return line.statement.tests_call and any(statement in tested for statement in inner)


def place_of_output(call: HandlerCall, index: int, value: object) -> StatePlace | None:
    """Return the item of a node's state in which a step last read the value of an output."""
    lines = [line for _, line in finished_lines(call.code.calls)]
    end = next((at + 1 for at, line in enumerate(lines) if _has_output(line, [index])), 0)
    wanted = snapshot_of(value)
    for place in (read.place for line in reversed(lines[:end]) for read in line.reads):
        if place and place.path[1:]:
            held = value_at(call.before, place.path)
            if any(is_same(part, wanted) for part in (held, *parts_of(held))):
                return place
    return None


def tested_before_waiting(call: HandlerCall) -> dict[HandlerCall, set[Statement]]:
    """Return the earlier steps in which the functions that a step resumes last tested conditions on
    the way to their `yield`, each with those conditions, unless the step tests them again.
    """
    found: dict[HandlerCall, set[Statement]] = {}
    for function_call, line in finished_lines(call.code.calls):
        if line.is_resumed:
            tests = _tests_leading_to(line.statement, function_call.frame_id, call)
            new = [(step, test) for step, test in tests if test not in call.statements]
            for step, test in new:
                if step is new[0][0]:
                    found.setdefault(step, set()).add(test)
    return found


def _tests_leading_to(
    wait: Statement, frame_id: int, call: HandlerCall
) -> Iterator[tuple[HandlerCall, Statement]]:
    """Walk back through a generator's lines, skipping earlier iterations of its loops. The walk
    ends at the first line, or at a `while True`, whose iterations are separate jobs.
    """
    position = wait.start
    for step in takewhile(lambda one: one.is_watched, call.earlier()):
        for function_call, line in reversed(list(finished_lines(step.code.calls))):
            statement = line.statement
            if function_call.frame_id != frame_id:
                continue
            if statement.start < position:
                position = statement.start
                if line.outcome is not None and _data_in(step, line):
                    yield step, statement
            is_first = line is function_call.lines[0] and not line.is_resumed
            if is_first or (statement.is_endless and statement.contains(wait)):
                return


def finished_lines(calls: Sequence[FunctionCall]) -> Iterator[tuple[FunctionCall, RanLine]]:
    """Yield each line after those of the functions that it calls."""
    for call in calls:
        for line in call.lines:
            yield from finished_lines(line.calls)
            yield call, line


def _has_output(line: RanLine, indexes: Container[int]) -> bool:
    events = (one.event if type(one) is HeldOutput else one for one in line.outputs)
    return any(getattr(event, "index", None) in indexes for event in events)


def _data_in(call: HandlerCall, line: RanLine) -> list[Read]:
    """Return what a line reads, and what the functions that it calls read of the node's state."""
    inner = (read for called in line.calls for one in called.all_lines() for read in one.reads)
    reads: dict[str, Read] = {}
    for read in (*line.reads, *filter(None, (_for_caller(call, one) for one in inner))):
        is_event = type(read.value) is ObjectCopy and read.value.name == "ConditionValue"
        is_flag = read.place is None and read.expression.text.endswith(_EVENT_FLAGS)
        if read.expression.is_shown and not (is_event or is_flag):
            reads.setdefault(read.expression.text, read)
    return list(reads.values())


def _for_caller(call: HandlerCall, read: Read) -> Read | None:
    """Name an attribute without the variables of the function that reads it, or else omit it."""
    path = read.place.path if read.place else ()
    if not path or is_variable(path[0]):
        return None
    if any(is_same(value_at(state, path), read.value) for state in (call.before, call.after)):
        return replace(
            read, expression=read.expression._replace(text=f"self.{describe_path(path)}")
        )
    return read if read.expression.variables <= {"self", "len"} else None


def _operand(read: Read, assignment: RanLine | None, value: object) -> Operand:
    if assignment is None or not is_same(value, read.value):
        return Operand(read)
    state = (one for one in assignment.reads if one.place and one.expression.is_shown)
    state = (one for one in state if assignment.statement.copies(one.expression))
    return Operand(read, assignment, next((it for it in state if is_same(it.value, value)), None))
