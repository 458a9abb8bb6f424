"""Finds out whether a library can do without a module that it is importing."""

import ast
from functools import lru_cache
from importlib.machinery import SourceFileLoader
from traceback import walk_stack
from types import FrameType

from paxos_des.hosting.gaps import outside_node
from paxos_des.hosting.imports.rewriting import is_rewritten

_OF_IMPORTS = {"ImportError", "ModuleNotFoundError"}
_GENERAL = {"Exception", "BaseException"}


def _names_in(*nodes: ast.AST) -> set[str]:
    return {one.id for node in nodes for one in ast.walk(node) if isinstance(one, ast.Name)}


def _caught_by(node: ast.Try | ast.With) -> set[str]:
    """Return the names of the exceptions after which the code goes on."""
    if isinstance(node, ast.With):
        return _names_in(*(item for item in node.items if "suppress" in ast.unparse(item)))
    handlers = (one for one in node.handlers if not isinstance(one.body[-1], ast.Raise))
    return _names_in(*(handler.type or ast.Name("BaseException") for handler in handlers))


@lru_cache(maxsize=256)
def _optional_lines(file: str) -> frozenset[int]:
    lines: set[int] = set()
    for node in ast.walk(ast.parse(SourceFileLoader("", file).get_data(file))):
        if isinstance(node, ast.Try | ast.With):
            caught = _caught_by(node)
            for line in node.body:
                # A handler for all errors around other code is no way to do without the module.
                is_import = isinstance(line, ast.Import | ast.ImportFrom)
                if caught & _OF_IMPORTS or (is_import and caught & _GENERAL):
                    lines.update(range(line.lineno, (line.end_lineno or 0) + 1))
    return frozenset(lines)


def is_import_optional(frame: FrameType) -> bool:
    """Whether a hosted module among the callers catches the ImportError."""
    return any(
        is_rewritten(one)
        and one.f_code.co_filename == one.f_globals.get("__file__")
        and line in outside_node(_optional_lines, one.f_code.co_filename)
        for one, line in walk_stack(frame)
    )
