"""Reads values whose classes do not declare all their parts, without calling the user's methods.

Such a value consists of attributes and, if its class extends a built-in one, of built-in content.

Checks and traces see only a dataclass's fields, so learned values that differ in another attribute
get a warning. Caches are exempt: a `cached_property`, or a private attribute that is unset, `None`
or empty and isn't named after an `InitVar`.
"""

# ruff: noqa: ANN401 - data of any protocol

import re
import sys
from collections import OrderedDict, deque
from contextlib import suppress
from dataclasses import is_dataclass
from enum import Enum
from functools import cached_property, lru_cache
from pathlib import Path
from types import BuiltinFunctionType, MemberDescriptorType, SimpleNamespace
from typing import Any

from simpy import Environment, Event
from simpy.resources.base import BaseResource

from paxos_des.names import is_of_package
from paxos_des.node.values.classes import FactsByClass, fields_of

CONTAINERS = (OrderedDict, dict, list, set, deque)
IMMUTABLE_BASES = (tuple, frozenset, frozendict, str, int, float, bytes)
_PRINTED = frozenset(("builtins.complex", "builtins.range", "fractions.Fraction"))
_PLAIN_MODULES = frozenset(("builtins", "collections", "argparse", "abc", "types"))
"""Classes of other standard modules, such as loggers and queues, are not data."""
_PYTHON = str(Path(re.__file__).parents[1])
_HEAP_TYPE = 1 << 9
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")


@lru_cache(maxsize=1024)
def part_of_simulation(kind: Any) -> str | None:
    """Return a description, such as "a node", if a class's objects cannot leave their node."""
    if issubclass(kind, Environment):
        return "a SimPy environment"
    if issubclass(kind, Event):
        return "a SimPy event"
    if issubclass(kind, BaseResource):
        return "a SimPy store or resource"
    is_node = any(base.__name__ == "Node" and is_of_package(base) for base in kind.__mro__)
    return "a node" if is_node else None


@lru_cache(maxsize=1024)
def is_plain_class(kind: Any) -> bool:
    """Return whether a class declares no fields, and its objects hold nothing but attributes."""
    if issubclass(kind, SimpleNamespace):
        return True
    if kind is object or issubclass(kind, Enum) or fields_of(kind)[0] is not None:
        return False
    for base in kind.__mro__[:-1]:
        has_native_state = isinstance(vars(base).get("__new__"), BuiltinFunctionType)
        if has_native_state or not base.__flags__ & _HEAP_TYPE or is_of_package(base):
            return False
    if kind.__module__.partition(".")[0] in sys.stdlib_module_names - _PLAIN_MODULES:
        file = getattr(sys.modules.get(kind.__module__), "__file__", None) or _PYTHON
        if file.startswith(_PYTHON):  # a user's `token.py` only has a standard name
            return False
    return part_of_simulation(kind) is None


def is_printed_class(kind: type) -> bool:
    """Return whether a class's objects are immutable, and `str` shows all of their content."""
    return f"{kind.__module__}.{kind.__name__}" in _PRINTED


def is_numpy_scalar(kind: type) -> bool:
    numpy = sys.modules.get("numpy")
    return numpy is not None and issubclass(kind, (numpy.number, numpy.bool_, numpy.character))


def is_array(kind: type) -> bool:
    return kind is bytearray or (kind.__module__, kind.__name__) == ("numpy", "ndarray")


def built_in_scalar(value: Any) -> Any:
    """Return the built-in form of a NumPy scalar, or of a subclass of `str`, `int`, `float` or
    `bytes`. Return None for any other value.
    """
    if is_numpy_scalar(type(value)):
        item = value.item()
        return str(item) if type(item) is type(value) else item  # a long double has no such form
    for base in (str, int, float, bytes):
        if issubclass(type(value), base):
            return base.__getnewargs__(value)[0]
    return None


def without_address(value: object) -> str:
    return _ADDRESS.sub("", repr(value))


class Layout:
    """Where the objects of a class keep attributes other than their declared fields."""

    def __init__(self, kind: Any) -> None:
        names = fields_of(kind)[0]
        self.declared = frozenset(names or ())
        self.slots: dict[str, Any] = {}
        self.cached: set[str] = set()
        self.has_dict = False
        extends_built_in = issubclass(kind, CONTAINERS + IMMUTABLE_BASES)
        self.has_content = bool(names) or extends_built_in
        is_data = names is not None or extends_built_in or is_plain_class(kind)
        if is_data and not (issubclass(kind, Enum) or hasattr(kind, "COPIED_AS")):
            self.has_dict = bool(kind.__dictoffset__)
            for base in reversed(kind.__mro__):
                self._add_members(base)
        self.is_open = self.has_dict or bool(self.slots)
        self.is_defined_by_fields = _has_generated_init(kind)

    def _add_members(self, base: type) -> None:
        is_ours = is_of_package(base) or "COPY_BASE" in vars(base)
        has_slots = "__slots__" in vars(base) and not is_ours
        for name, member in vars(base).items():
            if isinstance(member, cached_property):
                self.cached.add(name)
            elif has_slots and type(member) is MemberDescriptorType and name not in self.declared:
                self.slots[name] = member

    def read(self, value: object) -> dict[str, Any]:
        """Return all undeclared attributes of an object, including caches."""
        found = {}
        # A dict can be its own `__dict__`, to offer its items as attributes.
        if self.has_dict and (own := value.__dict__) is not value:
            found = {name: part for name, part in own.items() if name not in self.declared}
        for name, slot in self.slots.items():
            with suppress(AttributeError):  # it has no value yet
                found[name] = slot.__get__(value)
        return found

    def write(self, value: object, name: str, part: object) -> None:
        if name in self.slots:
            self.slots[name].__set__(value, part)
        else:
            value.__dict__[name] = part


def _has_generated_init(kind: Any) -> bool:
    """Return whether `dataclass` has written a class's `__init__`, in a function of this name."""
    code = getattr(kind.__init__, "__code__", None)
    return is_dataclass(kind) and code is not None and code.co_qualname.startswith("__create_fn__.")


LAYOUTS = FactsByClass(Layout)


def undeclared_attributes(value: object) -> dict[str, Any]:
    """Return the attributes that belong to a value besides its declared fields.

    The result of a `cached_property` does not belong to it, because reading a value must not change
    it. Neither does Python's own bookkeeping, such as `__orig_class__`.
    """
    layout = LAYOUTS[type(value)]
    if not layout.is_open or (not layout.slots and layout.declared.issuperset(value.__dict__)):
        return {}
    return {
        name: part
        for name, part in layout.read(value).items()
        if name not in layout.cached and not name[:2] == name[-2:] == "__"
    }


def compared_attributes(value: object) -> dict[str, Any]:
    """Return the undeclared attributes that count in a learned value or a result."""
    return {} if LAYOUTS[type(value)].is_defined_by_fields else undeclared_attributes(value)


def traced_attributes(value: object) -> dict[str, Any]:
    """Return the undeclared attributes that count in a message or a stored value.

    Omit the private attributes of a value that has declared fields or built-in content. They are
    usually caches, which change on reading or differ between processes.
    """
    attributes = compared_attributes(value)
    if attributes and LAYOUTS[type(value)].has_content:
        return {name: part for name, part in attributes.items() if not name.startswith("_")}
    return attributes


def declared_fields(value: object) -> dict[str, Any]:
    kind: Any = type(value)
    return {name: getattr(value, name) for name in fields_of(kind)[0] or ()}


def all_attributes(value: object) -> dict[str, Any]:
    """Return the declared fields of a value, followed by its other attributes."""
    return declared_fields(value) | undeclared_attributes(value)
