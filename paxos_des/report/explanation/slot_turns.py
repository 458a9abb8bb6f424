"""Finds which executions of a line concern the violated slot, if a step runs it several times."""

from collections import Counter
from collections.abc import Iterator

from paxos_des.report.explanation.subject import Subject
from paxos_des.report.steps.conditions import finished_lines
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.steps.statements import Statement
from paxos_des.report.steps.tracer import FunctionCall, RanLine

_FOR_VALUE, _FOR_NUMBER = 2, 1
"""A number is the weaker sign, because the indexes of a log may be offset from its slots."""


def slot_weights(call: HandlerCall, subject: Subject) -> Counter[RanLine]:
    """Give each line of a detailed step points if it produces one of the slot's values, and for
    each loop around it whose iteration does so, or has the slot as its variable.
    """
    weights = Counter[RanLine]()
    for owner, line in finished_lines(call.code.calls):
        weights[line] += _FOR_VALUE * _produces_value(line, subject)
        if line is not owner.lines[0]:
            continue
        for iteration in _iterations(owner):
            lines = [*iteration]
            for outer in iteration:
                lines += (inner for callee in outer.calls for inner in callee.all_lines())
            numbers = (it.new for it in iteration[0].variables if type(it.new) is int)
            if any(_produces_value(one, subject) for one in lines):
                weights.update(dict.fromkeys(lines, _FOR_VALUE))
            elif not subject.slots.isdisjoint(numbers):
                weights.update(dict.fromkeys(lines, _FOR_NUMBER))
    return weights


def _produces_value(line: RanLine, subject: Subject) -> bool:
    changes = (*line.variables, *line.updates)
    moved = (subject.gained(update) | subject.removed(update) for update in changes)
    return any(not subject.tokens.isdisjoint(tokens) for tokens in moved)


def _iterations(call: FunctionCall) -> Iterator[list[RanLine]]:
    """Yield the lines of each iteration, except in loops that wait: those iterate over messages."""
    running: dict[Statement, list[RanLine]] = {}
    for line in call.lines:
        for loop in list(running):
            if loop.contains(line.statement):
                running[loop].append(line)
            else:
                yield running.pop(loop)
        if line.statement.is_loop and not line.statement.waits:
            running[line.statement] = [line]
    yield from running.values()
