"""Rewrites the code of a hosted package, so that the sets which it makes keep their order.

The name `set` stays the real class, because annotations and other libraries need that. Only a
call of it, under any name, makes a `StableSet`.
"""

# ruff: noqa: ANN401 - the helpers get any values

import ast
import builtins
import re
from copy import deepcopy
from functools import cache
from types import FrameType, FunctionType, GenericAlias
from typing import Any

import msgspec

from paxos_des.hosting.imports import assignments
from paxos_des.hosting.imports.real_sets import knowing_sets
from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.stable_set import OrderedSet, StableSet

_OTHER_BUILTINS = {
    name
    for name, one in vars(builtins).items()
    if getattr(one, "__module__", None) == "builtins" and getattr(one, "__name__", None) == name
} - {"set"}
"""Not those that other code has added: the result must be the same in each process."""
_CALLS_ITS_ARGUMENT = re.compile(
    r"(?i:default_?dict|\w*factory)|map|starmap|partial|__init__|converter"
)
"""Functions, keywords and attributes that take a class in order to call it."""
_DECORATORS = {"__del__": "__finalizer__", "find_class": "__knowing_sets__"}
_OF_CLASSES = ("__module__", "__qualname__", "__mro__", "__bases__")
_FIELD = type(msgspec.field())


def _to_call(function: Any) -> Any:
    is_set = function is set or (type(function) is GenericAlias and function.__origin__ is set)
    return StableSet if is_set else function


def _to_compare(value: Any) -> Any:
    return set if value is StableSet else value


def _to_inherit(base: Any) -> Any:
    if _to_call(base) is not StableSet:
        return base
    return GenericAlias(OrderedSet, base.__args__) if type(base) is GenericAlias else OrderedSet


@cache
def _method_of_sets(name: str) -> Any:
    def method(one: Any, /, *arguments: Any) -> Any:
        is_ordered = issubclass(one if name == "__new__" else type(one), OrderedSet)
        return getattr(OrderedSet if is_ordered else set, name)(one, *arguments)

    method.__name__ = name
    return method


def _member(kind: Any, name: str) -> Any:
    """Stand for `set.add` and the like. The real methods would not keep the order."""
    if kind is set and type(getattr(OrderedSet, name)) is FunctionType:
        return _method_of_sets(name)
    return getattr(kind, name)


def _default(value: Any, *bases: Any) -> Any:
    """Return the default of a field. msgspec gives each object a new set only for a real one."""
    is_field = type(value) is _FIELD
    default = value.default if is_field else value
    is_struct = any(isinstance(base, type) and issubclass(base, msgspec.Struct) for base in bases)
    if not is_struct or type(default) is not StableSet:
        return value
    name = value.name if is_field else None
    if default:  # msgspec refuses it
        return msgspec.field(default=set(default), name=name)
    return msgspec.field(default_factory=StableSet, name=name)


def _finalizer(function: Any) -> Any:
    system = RUNNING.system or RUNNING.importer
    return lambda one: function(one) if system is not None and system.is_running else None


HELPERS = {
    **assignments.HELPERS,
    "__finalizer__": _finalizer,
    "__real_set__": set,
    "__same_set__": set,
    "__stable_set__": StableSet,
    "__to_call__": _to_call,
    "__to_compare__": _to_compare,
    "__to_inherit__": _to_inherit,
    "__member__": _member,
    "__field_default__": _default,
    "__knowing_sets__": knowing_sets,
}
"""The built-in names that rewritten code needs, besides those of `stalls`."""


def _name(name: str) -> ast.Name:
    return ast.Name(name, ast.Load())


def _call(helper: str, place: ast.expr, *arguments: ast.expr) -> ast.expr:
    return ast.copy_location(ast.Call(_name(helper), list(arguments or [place]), []), place)


def _last_name(node: ast.AST) -> str:
    if isinstance(node, ast.Subscript):
        return _last_name(node.value)
    return str(getattr(node, "id", None) or getattr(node, "attr", ""))


def _as_factory(node: ast.expr) -> ast.expr:
    return _call("__to_call__", node) if _last_name(node) == "set" else node


def _stores_set(nodes: list[ast.AST]) -> bool:
    """Whether the class is assigned, passed or a default, and so may be called as an attribute."""
    values: list[Any] = []
    for node in nodes:
        if isinstance(node, ast.Assign | ast.AnnAssign | ast.keyword):
            values.append(node.value)
        elif isinstance(node, ast.arguments):
            values += node.defaults + node.kw_defaults
        elif isinstance(node, ast.Call) and (name := _last_name(node.func)) not in _OTHER_BUILTINS:
            values += node.args[1:] if _CALLS_ITS_ARGUMENT.fullmatch(name) else node.args
    return any(isinstance(value, ast.Name) and value.id == "set" for value in values)


def _annotations_as_text(nodes: list[ast.AST]) -> list[ast.AST]:
    """Return those that are not evaluated. Other libraries read their text."""
    futures = [one for one in nodes if getattr(one, "module", None) == "__future__"]
    if not any("annotations" in ast.unparse(one) for one in futures):
        return []
    parts = (getattr(one, key, None) for one in nodes for key in ("annotation", "returns"))
    return list(filter(None, parts))


def _deferred(nodes: list[ast.AST]) -> list[ast.expr]:
    """Return the annotations and the like that rewriting may change."""
    keys = ("annotation", "returns", "bound", "default_value")
    holders = (ast.arg, ast.AnnAssign, ast.FunctionDef, ast.AsyncFunctionDef, ast.type_param)
    parts = [getattr(one, key, None) for one in nodes if isinstance(one, holders) for key in keys]
    parts += [one.value for one in nodes if isinstance(one, ast.TypeAlias)]
    return [
        part.value if isinstance(part, ast.Starred) else part
        for part in filter(None, parts)
        if any(isinstance(one, ast.Set | ast.SetComp | ast.Call) for one in ast.walk(part))
    ]


def _with_text(value: ast.expr, original: ast.expr) -> ast.expr:
    """For `Format.STRING`, Python evaluates an annotation with a separate dummy for each name."""
    is_real = ast.Compare(_name("__real_set__"), [ast.Is()], [_name("__same_set__")])
    return ast.copy_location(ast.IfExp(is_real, value, original), original)


class _Rewriter(ast.NodeTransformer):
    """Also lets `__del__` run only while its own node runs, and gives `id` its `StableIds`."""

    def __init__(self, nodes: list[ast.AST], *, has_threads: bool) -> None:
        self._has_threads = has_threads
        self._stores_set = _stores_set(nodes)
        self._texts = set(map(id, _annotations_as_text(nodes)))
        self._originals = {} if self._texts else {one: deepcopy(one) for one in _deferred(nodes)}

    def visit(self, node: ast.AST) -> Any:
        if id(node) in self._texts or isinstance(node, ast.pattern):
            return node
        if isinstance(node, ast.expr) and node in self._originals:
            return _with_text(super().visit(node), self._originals[node])
        return super().visit(node)

    def visit_Name(self, node: ast.Name) -> ast.AST:
        if not (node.id == "id" and self._has_threads and isinstance(node.ctx, ast.Load)):
            return node
        helper = ast.Attribute(_name("__ids__"), "instead_of", ast.Load())
        return ast.copy_location(ast.Call(helper, [node], []), node)

    def visit_Set(self, node: ast.Set) -> ast.AST:
        return _call("__stable_set__", node, self.visit(ast.List(node.elts, ast.Load())))

    def visit_SetComp(self, node: ast.SetComp) -> ast.AST:
        return _call("__stable_set__", node, self.visit(ast.ListComp(node.elt, node.generators)))

    def visit_Call(self, node: ast.Call) -> ast.AST:
        self.generic_visit(node)
        function = node.func
        if _CALLS_ITS_ARGUMENT.fullmatch(_last_name(function)):
            node.args[:1] = map(_as_factory, node.args[:1])
        for keyword in node.keywords:
            if _CALLS_ITS_ARGUMENT.fullmatch(keyword.arg or ""):
                keyword.value = _as_factory(keyword.value)
        if isinstance(function, ast.Name):
            if function.id not in _OTHER_BUILTINS:  # a call of a helper would take longer
                is_set = ast.Compare(function, [ast.Is()], [_name("__real_set__")])
                chosen = ast.IfExp(is_set, _name("__stable_set__"), function)
                node.func = ast.copy_location(chosen, function)
        elif self._stores_set or not isinstance(function, ast.Attribute):
            node.func = _call("__to_call__", function)
        return node

    def visit_Assign(self, node: ast.Assign) -> ast.AST:
        self.generic_visit(node)
        if _last_name(node.targets[0]) == "default_factory":
            node.value = _as_factory(node.value)
        return node

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        is_read = isinstance(node.ctx, ast.Load) and hasattr(set, node.attr)
        if is_read and isinstance(node.value, ast.Name) and node.value.id == "set":
            return _call("__member__", node, node.value, ast.Constant(node.attr))
        self.generic_visit(node)
        if node.attr in _OF_CLASSES:
            node.value = _call("__to_compare__", node.value)
        return node

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        self.generic_visit(node)
        sides = [node.left, *node.comparators]
        is_identity = any(isinstance(one, ast.Is | ast.IsNot) for one in node.ops)
        if is_identity and sum(not isinstance(side, ast.Constant) for side in sides) > 1:
            node.left, *node.comparators = (_call("__to_compare__", side) for side in sides)
        return node

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        named = [base for base in node.bases if isinstance(base, ast.Name | ast.Attribute)]
        fields = [
            line
            for line in node.body
            if isinstance(line, ast.AnnAssign)
            and any(_last_name(one) == "set" for one in ast.walk(line.value or ast.Pass()))
        ]
        self.generic_visit(node)
        for field in fields:
            if named and field.value:
                field.value = _call("__field_default__", field.value, field.value, *named)
        node.bases = [
            base if isinstance(base, ast.Starred) else _call("__to_inherit__", base)
            for base in node.bases
        ]
        return node

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        if node.name in _DECORATORS:
            index = 0 if node.name == "__del__" else len(node.decorator_list)
            node.decorator_list.insert(index, _name(_DECORATORS[node.name]))
        return self.generic_visit(node)


def rewritten(tree: ast.Module, *, has_threads: bool = False) -> ast.Module:
    nodes = list(ast.walk(tree))
    rewriter = _Rewriter(nodes, has_threads=has_threads)
    assignments.announce_changes(nodes)
    rewriter.visit(tree)
    return ast.fix_missing_locations(tree)


def is_rewritten(frame: FrameType) -> bool:
    return "__ids__" in frame.f_globals
