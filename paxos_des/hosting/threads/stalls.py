"""Rewrites the code of a hosted package with threads, so that a thread can lose the processor.

`if LINE in __stalling__: __stall__(LINE)` comes before each statement, and `__spin__(COST)` into
each loop that may wait for another thread. This is the same on all versions of Python, and leaves
tracing to debuggers.

Each run picks up to ten lines per module at which to stall.
"""

import ast
from collections.abc import Iterator

from paxos_des.hosting.threads.threads import ROUND_COST, STEP_COST

_IDLE = (
    ast.Pass, ast.Break, ast.Continue, ast.Global, ast.Nonlocal, ast.Try, ast.Import,
    ast.ImportFrom, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef,
)  # fmt: skip
_IMPLICIT = ("__repr__", "__str__", "__format__", "__del__", "__hash__", "__eq__", "__lt__")
"""Whether these run depends on the level of `logging` or on hashes, or they run inside a dict."""
_ENDLESS = ("count", "cycle", "repeat", "iter")


class _Preemptive(ast.NodeTransformer):
    def __init__(self, file: str) -> None:
        self._file, self._function = file, ""
        self.lines: dict[str, None] = {}

    def generic_visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, ast.expr):
            return node
        outer, cost = self._function, _cost_of_round(node)
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            self._function = node.name
        super().generic_visit(node)
        has_statements = not isinstance(node, ast.Module | ast.ClassDef)
        for field in ("body", "orelse", "finalbody") if has_statements else ():
            if isinstance(body := getattr(node, field, None), list):
                setattr(node, field, [new for old in body for new in self._checked(old)])
        if cost and isinstance(node, ast.While | ast.For):
            node.body.insert(0, _statement(f"__spin__({cost})", node))
        self._function = outer
        return node

    def _checked(self, node: ast.stmt) -> Iterator[ast.stmt]:
        if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
            line = f"{self._file}:{node.lineno}"
            yield _statement(f"if {line!r} in __stalling__: __stall__({line!r})", node)
            if self._function not in _IMPLICIT and not isinstance(node, _IDLE):
                self.lines[line] = None
        yield node


def _cost_of_round(loop: ast.AST) -> int:
    """Return 0 for what ends by itself. A loop that computes its own condition probably does."""
    if isinstance(loop, ast.For):
        called = getattr(loop.iter, "func", None)
        return ROUND_COST * (getattr(called, "attr", getattr(called, "id", "")) in _ENDLESS)
    if not isinstance(loop, ast.While):
        return 0
    tested = {one.id for one in ast.walk(loop.test) if isinstance(one, ast.Name)}
    for one in ast.walk(loop):
        changed: list[ast.AST] = []
        if isinstance(one, ast.AugAssign):
            changed = [one.target]
        elif isinstance(one, ast.Assign) and isinstance(one.value, ast.BinOp):
            changed = [*one.targets]
        elif isinstance(one, ast.Attribute) and one.attr in ("pop", "popleft", "append"):
            changed = [one.value]
        if any(isinstance(name, ast.Name) and name.id in tested for name in changed):
            return STEP_COST
    return ROUND_COST


def _statement(source: str, place: ast.AST) -> ast.stmt:
    statement = ast.parse(source).body[0]
    for node in ast.walk(statement):
        ast.copy_location(node, place)
    return statement


def add_stalls(tree: ast.Module, file: str) -> tuple[str, ...]:
    """Change a module, and return the lines at which a stall is worth trying."""
    rewriter = _Preemptive(file)
    rewriter.visit(tree)
    return tuple(rewriter.lines)


class EveryLine:
    """Stands for `__stalling__` while threads unwind."""

    def __contains__(self, _: object) -> bool:
        return True
