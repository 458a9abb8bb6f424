"""The values of a page. Each has one number and one letter, in all slots and all what-if runs.

The number decides the colour. There are only a few colours, and no two values share one, so the
values that a reader must compare are numbered first. The rest get an outline instead.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import count, product
from string import ascii_uppercase
from typing import Any

import msgspec

from paxos_des.node.values.requests import command_of
from paxos_des.report.explanation.explain import Explanation
from paxos_des.report.explanation.tables import CELL_MAX
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import ValueText, format_value

_PROMISE = "P"  # the table's letter for a promise


class PageValues:
    """Numbers values in the order in which it first sees them."""

    def __init__(self) -> None:
        self.texts: list[str] = []
        self._by_spelling: dict[bytes, int] = {}
        self._by_identity: dict[tuple[bytes, str], int] = {}
        self._names: dict[int, str] = {}  # the letters that the summary has given

    def number(self, value: object) -> int:
        """Return the number of a value. A request is the same value whether a trace has it as a
        list, as when a client sends it, or as a record, as when a node votes for it.
        """
        spelling = msgspec.json.encode(value)
        if spelling not in self._by_spelling:
            data = msgspec.json.decode(spelling)
            text = str(format_value(data))
            identity = msgspec.json.encode(command_of(data) or data, order="sorted"), text
            if identity not in self._by_identity:
                self._by_identity[identity] = len(self.texts)
                self.texts.append(text)
            self._by_spelling[spelling] = self._by_identity[identity]
        return self._by_spelling[spelling]

    def add_important(self, stories: Sequence[Story], told: Explanation | None) -> None:
        """Add the values of the violation and of its slot, and then those that compete for any
        other slot. The original run is the first story.
        """
        original = stories[0]
        slot = original.violated_slot if original.focus is None else original.focus
        violated = [*_values_of_slot(original, slot), *_values_of_violations(original)]
        for value in violated:
            self.number(value)
        for story in stories[1:]:
            for value in (*_values_of_slot(story, slot), *_values_of_violations(story)):
                self.number(value)
        for story in stories:
            for value in _competing_values(story):
                self.number(value)
        if told is not None and told.found is not None:
            named = original.slot_values(CELL_MAX, told.found.calls)
            for value in (*violated, *named.others.values()):
                if not isinstance(label := named.label(value), ValueText):
                    self._names[self.number(value)] = label

    def letters(self) -> list[str]:
        """Return a short name for each value: the summary's, or else A to Z, AA and so on."""
        taken = {_PROMISE, *self._names.values(), *self.texts}
        words = ("".join(it) for size in count(1) for it in product(ascii_uppercase, repeat=size))
        free = (word for word in words if word not in taken)
        return [self._names.get(number) or next(free) for number in range(len(self.texts))]


def _values_of_slot(story: Story, slot: object) -> Iterator[Any]:
    """Yield the values that are voted for or learned in a slot."""
    for table_slot, table in story.tables.items():
        for _, row_name, _, _, value in table.cells:
            is_of_slot = row_name == repr(slot) if table_slot is None else table_slot == slot
            if is_of_slot and value is not None:
                yield value


def _values_of_violations(story: Story) -> Iterator[Any]:
    for step in story.steps:
        if step.kind.endswith("broken"):
            yield from (part.value for part in step.text if isinstance(part, ValueText))


def _competing_values(story: Story) -> Iterator[Any]:
    """Yield the values of each slot that has several."""
    by_slot = defaultdict[object, dict[bytes, Any]](dict)
    for slot, table in story.tables.items():
        for _, row_name, _, _, value in table.cells:
            if value is not None:
                by_slot[row_name if slot is None else slot][msgspec.json.encode(value)] = value
    for values in by_slot.values():
        if len(values) > 1:
            yield from values.values()
