"""Proves from its source that a user's model treats each key as an object of its own.

Calls of a model cannot prove that: its keys may interact in just one state that was not tried. So
the source has to show that the state is a dict of which an operation reads and changes only the
entry `operation[1]`, and that all other entries are passed on. Any use of the state that is not
listed here ends the proof. Such a model cannot tell a first state of None from an empty dict.

For key independence to be detected, the model must be a plain function without `try`, `with`,
imports or nested functions. The model may copy the state, as in `dict(state or {})`, but must not
pass it to your other functions.
"""

import ast
import re
from collections import Counter
from collections.abc import Callable, Iterator
from inspect import getsource, iscode, isfunction
from textwrap import dedent
from typing import Any

_NOT_FOLLOWED = (
    ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Global, ast.alias, ast.Try,
    ast.TryStar, ast.With, ast.YieldFrom,
)  # fmt: skip
_REFLECTION = {"locals", "vars", "eval", "exec", "f_locals"}
_SPELLINGS = {
    r"if (?:(\w+) is None|not (\w+)):\n +(\1|\2) = \{\}(?=\n {4}(?!el)\w)": r"\3 = \3 or {}",
    r"(\w+) = \{\} if (\w+) is None else (dict\()?\2(\)?)": r"\1 = \3\2 or {}\4",
    r"(\w+) = (dict\()?(\w+)(\)?) if \3(?: is not None)? else \{\}": r"\1 = \2\3 or {}\4",
}
"""Statements that are other ways to write `state or {}`."""


def has_independent_keys(model: Callable[..., Any]) -> bool:
    """Whether the proof succeeds. It holds for operations that are tuples."""
    function = _definition(model)
    return function is not None and _Proof(function).holds()


def _definition(model: Callable[..., Any]) -> ast.FunctionDef | None:
    """Return the source of a plain function, if it still is that of the running code."""
    if not isfunction(model) or "dict" in (*model.__globals__, *model.__code__.co_varnames):
        return None
    code = model.__code__
    try:
        tree = ast.parse(dedent(getsource(code)))
        compiled = filter(iscode, compile(tree, "", "exec").co_consts)
    except OSError, SyntaxError:
        return None
    is_same = any((it.co_code, it.co_names) == (code.co_code, code.co_names) for it in compiled)
    if not is_same or _REFLECTION.intersection(code.co_names):
        return None
    source = ast.unparse(tree)
    for pattern, usual in _SPELLINGS.items():
        source = re.sub(f"(?m)^    {pattern}$", f"    {usual}", source)
    match ast.parse(source).body:
        case [ast.FunctionDef(args=ast.arguments(posonlyargs=[], args=[_, _, *_])) as function]:
            return function
    return None


class _Proof:
    """A *table* is the state, or a dict that differs from it at most in the operation's entry."""

    def __init__(self, function: ast.FunctionDef) -> None:
        self._body = function.body
        self._nodes = list(ast.walk(function))[1:]
        self._state, self._operation = (one.arg for one in function.args.args[:2])
        self._bindings = Counter(filter(None, map(_bound_name, self._nodes)))
        keys = Counter(_bound_name(it) for node in self._nodes for it in self._key_targets(node))
        self._keys = {
            name for name, count in keys.items() if name and count == self._bindings[name]
        }
        self._keys.add(f"{self._operation}[1]")
        self._tables = Counter([self._state])  # how often each name is bound to a table
        self._allowed: set[ast.Name | None] = set()  # the harmless reads of these names

    def holds(self) -> bool:
        if not all(map(self._follow, self._nodes)) or self._bindings[self._operation] > 1:
            return False
        return all(
            self._bindings[name] == count and self._reads(name) <= self._allowed
            for name, count in self._tables.items()
        )

    def _reads(self, name: str) -> set[ast.Name]:
        names = (it for it in self._nodes if isinstance(it, ast.Name))
        return {it for it in names if it.id == name and isinstance(it.ctx, ast.Load)}

    def _key_targets(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield the targets and patterns that a statement binds to `operation[1]`."""
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                if not any(isinstance(it, ast.Starred) for it in (*targets, *values)):
                    for target, value in zip(targets, values, strict=False):
                        yield from self._key_targets(ast.Assign([target], value))
            case ast.Assign([ast.Tuple([ast.Name(), target, *_])], value):
                if ast.unparse(value) in (self._operation, f"{self._operation}[:2]"):
                    yield target
            case ast.Assign([target], value) if ast.unparse(value) == f"{self._operation}[1]":
                yield target
            case ast.Match(ast.Name(self._operation), cases):
                yield from filter(None, (_second_capture(one.pattern) for one in cases))

    def _follow(self, node: ast.AST) -> bool:
        """Note a harmless use of a table. Return False if the proof fails here."""
        match node:
            case ast.Return(ast.Tuple([table, _])) | ast.Yield(table):
                self._allowed.add(origin := self._origin(table))
                return origin is not None
            case ast.Return(value):
                return value is None
            case ast.Assign([ast.Name(name)], value) if origin := self._origin(value):
                self._tables[name] += 1
                self._allowed.add(origin)
                # After `new = old or {}`, a change of `new` shows in `old` unless that was empty.
                is_copy = not isinstance(value, ast.Name | ast.BoolOp)
                is_last_use = node in self._body and self._reads(origin.id) == {origin}
                return is_copy or is_last_use or name == origin.id
            case (
                ast.Subscript(ast.Name() as table, key)
                | ast.Call(ast.Attribute(ast.Name() as table, "pop" | "setdefault"), [key, *_])
                | ast.Call(ast.Attribute(table, "get"), [key, *_])
                | ast.Compare(key, [ast.In() | ast.NotIn()], [table])
            ) if ast.unparse(key) in self._keys:
                self._allowed.add(self._origin(table))
        return not isinstance(node, _NOT_FOLLOWED)

    def _origin(self, node: ast.AST | None) -> ast.Name | None:
        """If an expression is a table, return the name from which it has the other entries."""
        match node:
            case ast.Name(name) if name in self._tables:
                return node
            case (
                ast.BoolOp(ast.Or(), [table, ast.Dict([])])
                | ast.Call(ast.Name("dict"), [table], [])
                | ast.Call(ast.Attribute(table, "copy"), [], [])
            ):
                return self._origin(table)
            case ast.Dict([None, key], [table, _]) | ast.BinOp(
                table, ast.BitOr(), ast.Dict([key])
            ) if key and ast.unparse(key) in self._keys:
                return self._origin(table)
        return None


def _second_capture(pattern: ast.pattern) -> ast.MatchAs | None:
    match pattern:
        case ast.MatchSequence([first, ast.MatchAs() as second, *_]):
            return None if isinstance(first, ast.MatchStar) else second
    return None


def _bound_name(node: ast.AST) -> str | None:
    match node:
        case (
            ast.Name(name, ast.Store())
            | ast.arg(name)
            | ast.MatchAs(name=str(name))
            | ast.MatchStar(str(name))
            | ast.MatchMapping(rest=str(name))
        ):
            return name
    return None
