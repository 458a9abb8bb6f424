"""Notices when learned dataclasses are equal only because an attribute is not one of their fields.

Such an attribute is usually local bookkeeping. If it is meant to be part of the value, though, the
checks would miss a disagreement, so the run warns about it.
"""

from collections import defaultdict
from typing import Any

from paxos_des.node.values.equality import ANY_OBJECT, ValueRecorder, recorded, recorded_key
from paxos_des.node.values.objects import LAYOUTS, undeclared_attributes

_Attribute = tuple[str, str]
"""The names of a class and of an attribute."""
_Contents = dict[_Attribute, set[bytes]]


class IgnoredAttributes(ValueRecorder):
    """Records the learned values of one run, and compares the public attributes that it omits."""

    def __init__(self) -> None:
        self.differing: dict[_Attribute, None] = {}
        self._omitted: _Contents = defaultdict(set)  # from the value that is being recorded
        self._omitted_before: dict[object, _Contents] = {}  # by slot

    def attributes(self, value: Any) -> dict[str, Any]:  # noqa: ANN401 - of any class
        attributes = undeclared_attributes(value)
        if not (attributes and LAYOUTS[type(value)].is_defined_by_fields):
            return attributes
        for name, part in attributes.items():
            # A private attribute is not a cache if it holds an argument, such as an `InitVar`.
            if not name.startswith("_") or name.lstrip("_") in value.__dataclass_fields__:
                content = recorded_key(recorded(part, ANY_OBJECT))
                self._omitted[type(value).__name__, name].add(content)
        return {}

    def record_learned(self, slot: object, value: object, earlier: object) -> object:
        """Record a value. `earlier` is the last record for the same slot, or None."""
        form = self.record(value)
        if self._omitted or self._omitted_before:
            omitted, before = dict(self._omitted), self._omitted_before.get(slot, {})
            self._omitted.clear()
            self._omitted_before[slot] = omitted
            for attribute in omitted | before if form == earlier else ():
                if omitted.get(attribute) != before.get(attribute):
                    self.differing[attribute] = None
        return form
