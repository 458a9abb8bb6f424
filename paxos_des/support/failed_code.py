"""Finds the code that has raised an exception, and the values that it has read.

The wording of an exception and the names of opcodes differ between versions of Python. This module
uses only the source, its positions and the variables of the call. It runs none of the user's code.
"""

import ast
import linecache
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from inspect import getattr_static
from itertools import islice
from types import FrameType, MemberDescriptorType, TracebackType

UNREADABLE = object()
"""Stands for a value that only a call could tell, or that does not exist."""


def failed_code(call: TracebackType) -> list[ast.AST]:
    """Return the statement that has failed in a call, and its parts down to the one that has.

    The list is empty if the source is not available.
    """
    frame = call.tb_frame
    positions = islice(frame.f_code.co_positions(), call.tb_lasti // 2, None)
    first, last, start, end = next(positions, (None,) * 4)
    source = "".join(linecache.getlines(frame.f_code.co_filename, frame.f_globals))
    if first is None or last is None or start is None or end is None:
        return []
    path: list[ast.AST] = []
    parts = list(ast.iter_child_nodes(_tree(source)))
    while parts:
        part = parts.pop()
        if not isinstance(part, ast.stmt | ast.expr):
            parts += ast.iter_child_nodes(part)
        elif (part.lineno, part.col_offset) <= (first, start) and (last, end) <= _end_of(part):
            path = [part] if isinstance(part, ast.stmt) else [*path, part]
            parts = list(ast.iter_child_nodes(part))
    return path


def _end_of(part: ast.stmt | ast.expr) -> tuple[int, int]:
    return part.end_lineno or 0, part.end_col_offset or 0


@lru_cache(maxsize=16)
def _tree(source: str) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError):  # the file has changed since it was imported
        return ast.Module([], [])


def names_read(code: ast.AST) -> Iterator[ast.expr]:
    """Yield the names that some code reads, such as `self.peers`; of `if` or `for`, in its head."""
    first = code
    while isinstance(first, ast.Attribute):
        first = first.value
    if isinstance(code, ast.Name | ast.Attribute) and isinstance(first, ast.Name):
        yield code
        return
    for part in ast.iter_child_nodes(code):
        if not isinstance(part, ast.stmt):
            yield from names_read(part)


def value_of(name: ast.expr, frame: FrameType) -> object:
    """Return the value of a name such as `self.peers` in a call, or `UNREADABLE`."""
    if isinstance(name, ast.Name):
        scopes = frame.f_locals, frame.f_globals, frame.f_builtins
        return next((scope[name.id] for scope in scopes if name.id in scope), UNREADABLE)
    if not isinstance(name, ast.Attribute) or (owner := value_of(name.value, frame)) is UNREADABLE:
        return UNREADABLE
    value = getattr_static(owner, name.attr, UNREADABLE)
    if type(value) is MemberDescriptorType:
        with suppress(AttributeError, TypeError):  # the slot is empty, or the owner is its class
            return value.__get__(owner)
    return UNREADABLE if type(value) in (property, MemberDescriptorType) else value
