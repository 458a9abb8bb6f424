"""Finds the source line behind each message, vote and decision in a summary."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from paxos_des.report.steps.conditions import output_indexes
from paxos_des.report.steps.statements import Statement
from paxos_des.report.steps.tracer import FunctionCall
from paxos_des.report.story.story import Story
from paxos_des.report.view import view_of

_Stack = tuple[Statement, ...]
"""The statements that are running, innermost first."""


class SourceLines:
    """Locates the outputs of traced steps, except for those of the built-in Paxos roles."""

    def __init__(self, story: Story) -> None:
        roles = view_of(story.run.scenario).roles
        self._stacks: dict[int, _Stack] = {}  # by trace index
        for call in story.recorder.calls:
            for index, stack in _outputs_of(call.code.calls, ()):
                if stack[0].file not in roles:
                    self._stacks[index] = tuple(one for one in stack if one.file not in roles)
        self._distinct = set(self._stacks.values())

    def suffix(self, *indexes: int) -> str:
        """Return `  (file:line)` for some trace entries, or nothing if their lines are unknown."""
        stacks = filter(None, map(self._stacks.get, indexes))
        places = ", ".join(dict.fromkeys(map(self._describe, stacks)))
        return places and f"  ({places})"

    def _describe(self, stack: _Stack) -> str:
        """Name the line and, if the run reaches it in several ways, the caller that differs."""
        inner = stack[0]
        others = [other for other in self._distinct if other[0] is inner]
        for depth, caller in enumerate(stack):
            if any(other[depth:] and other[depth] is not caller for other in others):
                origin = f"line {caller.first}" if caller.file == inner.file else place_of(caller)
                return f"{place_of(inner)} from {origin}"
        return place_of(inner)


def place_of(statement: Statement) -> str:
    return f"{Path(statement.file).name}:{statement.first}"


def _outputs_of(calls: Sequence[FunctionCall], callers: _Stack) -> Iterator[tuple[int, _Stack]]:
    for call in calls:
        for line in call.lines:
            stack = line.statement, *callers
            yield from ((index, stack) for index in output_indexes(line))
            yield from _outputs_of(line.calls, stack)
