"""Finds calls that have no effect, because their result is dropped: a `sleep` or `receive` that
nobody waits for, and a generator or coroutine that never runs.

Python tells nobody of a dropped generator, so this reads the source. It only leads to a warning.
"""

import ast
import linecache
from collections import deque
from functools import lru_cache
from inspect import getattr_static, iscoroutinefunction, isgeneratorfunction, isroutine
from logging import Logger
from pathlib import Path
from random import Random
from types import FunctionType, ModuleType
from typing import NamedTuple

from paxos_des.node import Node, Storage, StoredLog, StoredMap
from paxos_des.support.reachable_code import code_of, outer_value

_WAIT = "nobody waits for `{}` (a process has to yield or await it)"
_GENERATOR = "`{}` makes a generator that never runs (it needs yield from or start_process)"
_COROUTINE = "`{}` makes a coroutine that never runs (it needs await or start_process)"
_COMMON_TYPES = (list, dict, set, deque, str, Storage, StoredLog, StoredMap, Logger, Random)
"""An object whose class the source does not show may have one of these."""

_Definition = ast.FunctionDef | ast.AsyncFunctionDef


class DroppedCall(NamedTuple):
    """Where a call is, and why it has no effect."""

    file: str
    line: int
    why: str


@lru_cache(maxsize=256)
def dropped_calls(kind: type) -> tuple[DroppedCall, ...]:
    """Return the dropped calls in all code that the nodes of a class can reach."""
    code = code_of(kind)
    may_wait = code.may_use("sleep") or code.may_use("receive")
    if not (may_wait or any(map(_made_by, code.functions))):
        return ()
    found = set()
    for function in code.functions:
        body = _Body(kind, function)
        for call in body.calls:
            why = body.result_of(call, set())
            if why is not None and body.is_dropped(call, is_wait=why == _WAIT):
                file = Path(function.__code__.co_filename).name
                found.add(DroppedCall(file, call.lineno, why.format(ast.unparse(call))))
    return tuple(sorted(found))


def _made_by(function: object) -> str | None:
    """Return the sentence for the result of a function that does nothing until it is waited for."""
    if function is Node.sleep or function is Node.receive:
        return _WAIT
    if isgeneratorfunction(function):
        return _GENERATOR
    return _COROUTINE if iscoroutinefunction(function) else None


class _Body:
    """The syntax tree of a function that the nodes of a class can call; empty without a source."""

    def __init__(self, kind: type, function: FunctionType) -> None:
        self._kind, self._function = kind, function
        code = function.__code__
        source = "".join(linecache.getlines(code.co_filename, function.__globals__))
        tree = _definitions(source).get((code.co_name, code.co_firstlineno))
        self._parents: dict[ast.AST, ast.AST] = {}
        for parent in ast.walk(tree) if tree else ():
            self._parents |= dict.fromkeys(ast.iter_child_nodes(parent), parent)
        self.calls = [one for one in self._parents if isinstance(one, ast.Call)]

    def result_of(self, call: ast.AST | None, callers: set[object]) -> str | None:
        """Return the sentence for the result of a call, if all that it may call agree on it."""
        if not isinstance(call, ast.Call):
            return None
        results = set()
        for target in self._targets(call.func):
            function = getattr(target, "__func__", target)  # of a static or class method
            result = _made_by(function)
            if result is None and any(function is one for one in callers):
                continue  # the other calls decide
            is_users = any(function is one for one in code_of(self._kind).functions)
            if result is None and is_users and isinstance(function, FunctionType):
                result = _Body(self._kind, function).returned({*callers, function})
            results.add(result)
        return results.pop() if len(results) == 1 else None

    def returned(self, callers: set[object]) -> str | None:
        """Return the same for what this function returns."""
        values = (one.value for one in self._parents if isinstance(one, ast.Return))
        results = {self.result_of(value, callers) for value in values}
        return results.pop() if len(results) == 1 else None

    def _targets(self, callee: ast.expr) -> list[object]:
        match callee:
            case ast.Name(name):
                return [self._value_of(name)]
            case ast.Attribute(ast.Name(name), member) if owner := self._owner_named(name):
                return [getattr_static(owner, member, None)]
            case ast.Attribute(ast.Call(ast.Name(name)), member) if isinstance(
                kind := self._value_of(name), type
            ):
                return [getattr_static(kind, member, None)]
            case ast.Attribute(_, member):
                classes = (*code_of(self._kind).classes, Node, *_COMMON_TYPES)
                members = (getattr_static(one, member, None) for one in classes)
                return list(filter(isroutine, members))
        return []

    def _owner_named(self, name: str) -> object:
        """Return the class or module in which the members of a variable are, if that is known."""
        code = self._function.__code__
        if code.co_argcount and name == code.co_varnames[0]:
            for kind in (self._kind, *code_of(self._kind).classes):
                if any(vars(one).get(code.co_name) is self._function for one in kind.__mro__):
                    return kind
        value = self._value_of(name)
        return value if value is None or isinstance(value, type | ModuleType) else type(value)

    def _value_of(self, name: str) -> object:
        """Return the value of a global variable, or of one of an outer function."""
        function, code = self._function, self._function.__code__
        if name in code.co_freevars:
            return outer_value(function, name)
        is_local = name in (*code.co_varnames, *code.co_cellvars)
        return None if is_local else function.__globals__.get(name)

    def is_dropped(self, value: ast.AST, *, is_wait: bool) -> bool:
        """Return whether the value of an expression is never waited for, or passed on."""
        match parent := self._parents[value]:
            case ast.Expr() | ast.If() | ast.While() | ast.Assert() | ast.UnaryOp() | ast.Compare():
                return True
            case ast.IfExp() | ast.BoolOp() | ast.ListComp():
                return self.is_dropped(parent, is_wait=is_wait)
            case ast.Subscript() | ast.Assign([ast.Tuple()]):
                return is_wait  # as in `sender, message = self.receive()`: it is a pair itself
            case ast.Assign([ast.Name(name)]) if isinstance(value, ast.Call):
                code = self._function.__code__
                reads = (one for one in self._parents if _is_read_of(name, one))
                is_local = name in (*code.co_varnames, *code.co_cellvars)
                return is_local and all(self.is_dropped(one, is_wait=is_wait) for one in reads)
        return False


def _is_read_of(name: str, node: ast.AST) -> bool:
    return isinstance(node, ast.Name) and node.id == name and isinstance(node.ctx, ast.Load)


@lru_cache(maxsize=32)
def _definitions(source: str) -> dict[tuple[str, int], _Definition]:
    """Return the functions of a file, by their name and first line."""
    try:
        tree = ast.parse(source)
    except (SyntaxError, ValueError):  # the file has changed since it was imported
        return {}
    found = {}
    for node in ast.walk(tree):
        if isinstance(node, _Definition):
            first_line = min(one.lineno for one in (node, *node.decorator_list))
            found[node.name, first_line] = node
    return found
