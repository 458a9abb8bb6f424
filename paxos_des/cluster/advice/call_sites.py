"""What the source of a file does with the result of each call. It does not tell what is called."""

import ast
from enum import IntEnum
from functools import lru_cache

import msgspec

_Function = ast.FunctionDef | ast.AsyncFunctionDef


class Use(IntEnum):
    """What happens to a value. Of several uses of a variable, the highest counts."""

    DROPPED = 0
    TAKEN_APART = 1  # as in `sender, message = value`: that runs a generator, but it is no wait
    RETURNED = 2
    PASSED_ON = 3


class CallSite(msgspec.Struct, frozen=True):
    """A call in the source. `name` is the last name of the callee; None in `table[key]()`."""

    line: int
    text: str
    name: str | None
    use: Use
    use_after_waiting: Use  # of the value of `await call()` or `yield from call()`
    is_indirect: bool  # the callee may be a local variable, or an attribute with a computed name


class SourceFile:
    """The calls of a file.

    Attributes
    ----------
    sites
        The calls whose value may get lost, by the line and column at which they end.
    variables
        The attributes and global names that may stand for anything, unlike that of a plain `def`.
    """

    def __init__(self, source: str) -> None:
        try:
            self._nodes = list(ast.walk(ast.parse(source)))
        except SyntaxError, ValueError:  # the file has changed since it was imported
            self._nodes = []
        self._parents: dict[ast.AST, ast.AST] = {}
        for parent in self._nodes:
            self._parents |= dict.fromkeys(ast.iter_child_nodes(parent), parent)
        self.variables: set[str] = set()
        self._locals: set[str] = set()
        self._sets_any_attribute = False
        for node in self._nodes:
            self._add_variable(node)
        self.sites: dict[tuple[int | None, int | None], CallSite] = {}
        for call in self._nodes:
            if isinstance(call, ast.Call):
                self._add(call)

    def _add_variable(self, node: ast.AST) -> None:
        match node:
            case ast.keyword(str(name)):  # it may set a field
                self.variables.add(name)
            case ast.Name(name, ast.Store()) | ast.MatchAs(_, str(name)) | ast.arg(name):
                is_local = isinstance(self._scope_of(node), _Function)
                (self._locals if is_local else self.variables).add(name)
            case ast.Attribute(_, name, ast.Store()) | ast.alias(_, str(name)):
                self.variables.add(name)
            case ast.Call(ast.Name("setattr"), [_, ast.Constant(str(name)), _]):
                self.variables.add(name)
            case ast.Call(ast.Name("setattr" | "vars")) | ast.Attribute(attr="__dict__"):
                self._sets_any_attribute = True
            case ast.Global(names):
                self.variables.update(names)

    def _add(self, call: ast.Call) -> None:
        parent = self._parents[call]
        is_awaited = isinstance(parent, ast.Await | ast.YieldFrom)
        uses = self._use_of(call), self._use_of(parent) if is_awaited else Use.PASSED_ON
        if min(uses) < Use.PASSED_ON:
            name = getattr(call.func, "attr", None) or getattr(call.func, "id", None)
            is_attribute = isinstance(call.func, ast.Attribute)
            is_indirect = self._sets_any_attribute if is_attribute else name in self._locals
            site = CallSite(call.lineno, ast.unparse(call), name, *uses, is_indirect)
            self.sites[call.end_lineno, call.end_col_offset] = site

    def _use_of(self, value: ast.AST) -> Use:
        use = Use.PASSED_ON
        match parent := self._parents[value]:
            case ast.Expr() | ast.If() | ast.While() | ast.Assert() | ast.UnaryOp():
                use = Use.DROPPED
            case ast.Compare(ops=operators):
                is_search = any(isinstance(one, ast.In | ast.NotIn) for one in operators)
                use = Use.TAKEN_APART if is_search else Use.DROPPED
            case ast.Subscript() | ast.Match() | ast.Assign([ast.Tuple() | ast.List()]):
                use = Use.TAKEN_APART
            case ast.Attribute(attr=name) if not name.startswith("_"):  # `_replace` makes a wait
                # A SimPy event that gets a callback, or is polled, needs no `yield`.
                use = Use.PASSED_ON if name in ("callbacks", "processed") else Use.TAKEN_APART
            case ast.Return() | ast.Lambda():
                use = Use.RETURNED
            case ast.IfExp() | ast.BoolOp():
                use = self._use_of(parent)
            case ast.ListComp() if self._use_of(parent) is Use.DROPPED:
                use = Use.DROPPED
            case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)):
                if isinstance(value, ast.Call | ast.Await | ast.YieldFrom):
                    use = self._use_of_variable(name, parent)
        return use

    def _scope_of(self, node: ast.AST) -> ast.AST:
        while not isinstance(node, _Function | ast.ClassDef | ast.Module):
            node = self._parents[node]
        return node

    def _use_of_variable(self, name: str, assignment: ast.AST) -> Use:
        scope = self._scope_of(assignment)
        if not isinstance(scope, _Function):
            return Use.PASSED_ON
        use = Use.DROPPED
        for node in ast.walk(scope):
            if isinstance(node, ast.Global | ast.Nonlocal) and name in node.names:
                return Use.PASSED_ON
            if isinstance(node, ast.Name) and node.id == name and isinstance(node.ctx, ast.Load):
                use = max(use, self._use_of(node))
        return use


source_file = lru_cache(maxsize=32)(SourceFile)
