"""Plants a fault in the source of a function of the package, for one test."""

import ast
import inspect
import linecache
from types import CodeType


def plant(monkeypatch, function, statement):
    """Let a function begin with a statement, as if its file had been edited."""
    code = function.__code__
    tree = ast.parse(inspect.getsource(inspect.getmodule(function)))
    (found,) = (
        one
        for one in ast.walk(tree)
        if isinstance(one, ast.FunctionDef)
        and min(part.lineno for part in (one, *one.decorator_list)) == code.co_firstlineno
    )
    found.body[:0] = ast.parse(statement).body
    source, file = ast.unparse(tree), code.co_filename
    lines = source.splitlines(keepends=True)
    monkeypatch.setitem(linecache.cache, file, (len(source), None, lines, file))
    codes = [compile(source, file, "exec")]
    for one in codes:
        codes += (part for part in one.co_consts if isinstance(part, CodeType))
    planted = next(one for one in codes if one.co_qualname == code.co_qualname)
    monkeypatch.setattr(function, "__code__", planted)
