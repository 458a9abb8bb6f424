"""Finds the types of message that a protocol defines, and that no run sends.

A user's file does not say which of its classes are messages. Others are entries of a log, or parts
of a message. So a class is named only if no run has any object of it.
"""

from collections.abc import Collection
from inspect import isfunction
from types import FunctionType

from paxos_des.cluster.advice.unused_functions import FirstCalls
from paxos_des.names import is_of_package
from paxos_des.node.values.copies import IS_CONSTANT
from paxos_des.node.values.limits import CONSTANT_SIZE
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.user_code import user_modules


class UnsentTypes(FirstCalls):
    """The types that no run has sent. It also notices the calls of their constructors."""

    def __init__(self, scenario: Scenario) -> None:
        kinds = _message_types(scenario)
        self._constructors = {kind: _constructor_of(kind) for kind in kinds}
        super().__init__(filter(None, self._constructors.values()))

    def note_sent(self, kinds: Collection[type]) -> None:
        for kind in kinds:
            self._constructors.pop(kind, None)

    @property
    def names(self) -> list[str]:
        return sorted({kind.__name__ for kind in self._constructors if not self._is_used(kind)})

    def _is_used(self, kind: type) -> bool:
        if is_of_package(kind):
            return False
        constructor = self._constructors[kind]
        # These tables have met each type that was stored, or was a part of a message.
        is_met = kind in IS_CONSTANT or kind in CONSTANT_SIZE
        return is_met or bool(constructor and constructor not in self.uncalled)


def _message_types(scenario: Scenario) -> list[type]:
    """Return the possible types of message, without base classes and those of libraries."""
    if scenario.definition.declared.has_programs:  # they send bytes
        return []
    kinds = scenario.definition.message_types
    bases = {base for kind in kinds for base in kind.__mro__[1:]}
    users = {module.__name__ for module in user_modules(scenario.protocol).values()}
    return [
        kind
        for kind in kinds
        if kind not in bases and (is_of_package(kind) or kind.__module__ in users)
    ]


def _constructor_of(kind: type) -> FunctionType | None:
    """Return the function that makes each object of a user's named tuple or dataclass."""
    constructor = getattr(kind, "__new__" if issubclass(kind, tuple) else "__init__")
    return constructor if isfunction(constructor) and not is_of_package(kind) else None
