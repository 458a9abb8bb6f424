"""Looks up the value of an expression in a frame, without running any code of the protocol.

It knows names, plain attributes, items of built-in collections, `len`, `get`, and sums of integers.
A property, a `__getattr__` or the factory of a `defaultdict` is never called.

To avoid side effects, `show` never calls a value's `__repr__` or `__eq__` either. It calls only
`__hash__`, on keys.
"""

# ruff: noqa: ANN401 - data of any protocol

import ast
import re
from collections import OrderedDict, deque
from collections.abc import Callable, Mapping
from types import FrameType, FunctionType, MappingProxyType, MemberDescriptorType, ModuleType
from typing import Any

from msgspec import Struct

from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.node.storage import Storage
from paxos_des.node.values.classes import MAPPINGS, SCALARS
from paxos_des.node.values.copies import IS_CONSTANT
from paxos_des.report.snapshots import (
    ABSENT,
    FieldName,
    ValuePath,
    built_in_base,
    plain_attributes,
    readable_name,
    stored_name,
)
from paxos_des.report.steps.statements import Expression


class StatePlace(Struct, frozen=True):
    """Where a value is in the state of a cluster."""

    node: NodeId
    path: ValuePath


class Found(Struct, frozen=True):
    """A value, and its place if a node holds it. The value of a missing key is `ABSENT`."""

    value: Any
    place: StatePlace | None = None


class UnknownValueError(Exception):
    """Only running code would tell the value of an expression."""


METHOD = sentinel("METHOD")
"""The value of an attribute that is a method."""
_FIELD_GETTERS = (MemberDescriptorType, type(Expression.node))  # of slots, and of named tuples
_MAPPINGS = (*MAPPINGS, OrderedDict, MappingProxyType)


class Lookup:
    """Looks up expressions at one moment of a frame.

    `place_of` knows where nodes keep objects that can change. `place_of_variable` does so for the
    variables of a process.
    """

    def __init__(
        self,
        frame: FrameType,
        place_of: Callable[[object], StatePlace | None],
        place_of_variable: Callable[[FrameType, str], StatePlace | None],
    ) -> None:
        self._frame, self._place_of, self._place_of_variable = frame, place_of, place_of_variable
        code = frame.f_code
        self._local_names = {*code.co_varnames, *code.co_freevars, *code.co_cellvars}
        self.replaced: set[str] = set()  # variables that this step has assigned

    def find(self, node: ast.expr) -> Found:
        """Return the value of an expression, or raise an `UnknownValueError`."""
        if type(node) is ast.Name:
            found = self._variable(node.id)
        elif type(node) is ast.Attribute:
            found = _attribute(self._present(node.value), self._mangled(node.attr))
        else:
            found = self._find_item(node)
        value = found.value
        if type(value) in SCALARS or value is METHOD:
            return found
        if issubclass(type(value), Node) and "name" in vars(value):
            return Found(value, StatePlace(value.name, ()))
        place = self._place_of(value)
        return found if place is None else Found(value, place)

    def missing_item(self, node: ast.Subscript, key: object) -> Found:
        """Return the place of the key for which an expression has raised a KeyError."""
        return _item(self._present(node.value), key, "__getitem__")

    def missing_member(self, items: Found, key: ast.expr) -> StatePlace | None:
        """Return the place of a key that a dict or a set lacks."""
        found = _item(items, self._present(key).value, "__contains__")
        return found.place if found.value is ABSENT else None

    def _find_item(self, node: ast.expr) -> Found:
        match node:
            case ast.Subscript(owner, key):
                return _item(self._present(owner), self._present(key).value, "__getitem__")
            case ast.Call(ast.Attribute(owner, "get" | "pop" as method), [key, *defaults], []):
                return self._get(self._present(owner), method, key, defaults)
            case ast.Call(ast.Name("len"), [argument], []) if self._variable("len").value is len:
                found = self._present(argument)
                return Found(_built_in(found.value, "__len__").__len__(found.value), found.place)
        return Found(self._key(node))

    def _mangled(self, name: str) -> str:
        """Return the name that the code uses. Python adds that of the class to a private one."""
        if not name.startswith("__") or name.endswith("__"):
            return name
        used = self._frame.f_code.co_names
        return next((one for one in used if re.fullmatch(rf"_[^_]\w*{name}", one)), name)

    def _key(self, node: ast.expr) -> Any:
        """Return the value of an expression that is commonly an index or a key."""
        match node:
            case ast.Constant(value):
                return value
            case ast.Tuple(items):
                return tuple(self._present(item).value for item in items)
            case ast.Slice(lower, upper, None):
                return slice(lower and self._integer(lower), upper and self._integer(upper))
            case ast.UnaryOp(ast.USub(), operand):
                return -self._integer(operand)
            case ast.BinOp(left, ast.Add(), right):
                return self._integer(left) + self._integer(right)
            case ast.BinOp(left, ast.Sub(), right):
                return self._integer(left) - self._integer(right)
        raise UnknownValueError

    def _present(self, node: ast.expr) -> Found:
        found = self.find(node)
        has_changed = isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "pop"
        if found.value is ABSENT or found.value is METHOD or has_changed:
            raise UnknownValueError
        return found

    def _integer(self, node: ast.expr) -> int:
        value = self._present(node).value
        if type(value) is not int:
            raise UnknownValueError
        return value

    def _variable(self, name: str) -> Found:
        frame = self._frame
        scope: Mapping[str, Any] = frame.f_builtins
        if name in self._local_names:
            scope = frame.f_locals
        elif name in frame.f_globals:
            scope = frame.f_globals
        try:
            value = scope[name]
        except KeyError:
            raise UnknownValueError from None
        has_place = name not in self.replaced and not issubclass(type(value), Node)
        return Found(value, self._place_of_variable(frame, name) if has_place else None)

    def _get(self, owner: Found, method: str, key: ast.expr, defaults: list[ast.expr]) -> Found:
        if _built_in(owner.value, method) not in _MAPPINGS:
            raise UnknownValueError
        found = _item(owner, self._present(key).value, method)
        if found.value is not ABSENT or (method == "pop" and not defaults):
            return found
        try:
            return Found(self._present(defaults[0]).value if defaults else None, found.place)
        except UnknownValueError:
            return found


def _attribute(owner: Found, name: str) -> Found:
    value, kind = owner.value, type(owner.value)
    shown = readable_name(name, plain_attributes(value)) if "__" in name else name
    place = _below(owner.place, FieldName(shown))
    if type(kind.__getattribute__) is FunctionType:
        raise UnknownValueError
    if issubclass(kind, type):
        return Found(_plain(_of_class(value, name)))
    of_class = _of_class(kind, name)
    if type(of_class) in _FIELD_GETTERS:
        try:
            return Found(of_class.__get__(value), place)
        except AttributeError:
            raise UnknownValueError from None
    if kind.__dictoffset__ and not hasattr(type(of_class), "__set__"):
        own = vars(value) if kind is ModuleType else object.__getattribute__(value, "__dict__")
        if name in own:
            return Found(own[name], place)
    return Found(_plain(of_class))


def _of_class(kind: type, name: str) -> Any:
    for base in kind.__mro__:
        if name in base.__dict__:
            return base.__dict__[name]
    return ABSENT


def _plain(of_class: Any) -> Any:
    """Return the value of an attribute of a class, unless code computes it."""
    if callable(of_class) or type(of_class) is classmethod:
        return METHOD
    if of_class is ABSENT or hasattr(type(of_class), "__get__"):
        raise UnknownValueError
    return of_class


def _item(owner: Found, key: Any, method: str) -> Found:
    value = owner.value
    base = _built_in(value, method)
    if base in (*_MAPPINGS, set, frozenset):
        if not (type(key) in SCALARS or IS_CONSTANT[type(key)](key)):
            raise UnknownValueError
        place = _below(owner.place, key)
        if type(value) is Storage and owner.place is not None:
            place = StatePlace(owner.place.node, (FieldName(stored_name(key)),))
        if base not in _MAPPINGS:
            return Found(key if base.__contains__(value, key) else ABSENT, place)
        return Found(base.get(value, key, ABSENT), place)
    if type(key) is slice and base in (list, tuple):
        return Found(base.__getitem__(value, key), owner.place)
    if base not in (list, tuple, deque) or type(key) is not int:
        raise UnknownValueError
    size = base.__len__(value)
    if not -size <= key < size:
        raise UnknownValueError
    # What `log[-1]` is depends on the whole list.
    return Found(base.__getitem__(value, key), owner.place if key < 0 else _below(owner.place, key))


def _built_in(value: Any, method: str) -> Any:
    """Return the built-in class of a collection, unless a user's class overrides this method."""
    kind: Any = type(value)
    base, found = built_in_base(kind), _of_class(kind, method)
    is_overridden = type(found) is FunctionType and found.__module__ != Storage.__module__
    if base in (None, int, float) or is_overridden:
        raise UnknownValueError
    return base


def _below(place: StatePlace | None, part: Any) -> StatePlace | None:
    return None if place is None else StatePlace(place.node, (*place.path, part))
