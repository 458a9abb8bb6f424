"""Tells whether a file was edited after the user imported it, which Python does not record."""

import ast
import marshal
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib.util import cache_from_source
from pathlib import Path
from types import CodeType, FunctionType, ModuleType

from paxos_des.errors import ScenarioError
from paxos_des.scenario.project_layout import bytes_in

_HEADER_BYTES = 16  # of a bytecode file; see PEP 552


def is_edited(module: ModuleType, file: Path) -> bool:
    """Return whether a module was imported from other code than its file has now. What the user
    has assigned to the module since then is no edit.
    """
    try:
        code = compile(source := bytes_in(file), file, "exec", dont_inherit=True)
    except (SyntaxError, ValueError):
        return True
    loaded = {one.__code__ for one in definitions(module) if isinstance(one, FunctionType)}
    if {one for one in loaded if one.co_filename == module.__file__} - {*_nested(code)}:
        return True
    if not sys.dont_write_bytecode:
        with suppress(OSError, EOFError, ValueError):
            cached = Path(cache_from_source(file)).read_bytes()[_HEADER_BYTES:]
            return bool(marshal.loads(cached) != code)  # noqa: S302 - Python would run it
    for name, value in _constants(source).items():
        if repr(vars(module).get(name)) != repr(value):
            advice = "reload the module if you edited the file, or else pass the protocol's class"
            message = f"protocol: {module.__name__}.{name} differs from {file}: {advice}"
            raise ScenarioError(message)
    return False


def definitions(module: ModuleType) -> list[type | FunctionType]:
    """Return the classes and functions that a module defines, with those inside its classes."""
    values, found = list(vars(module).values()), {}
    for value in values:
        is_definition = issubclass(type(value), type | FunctionType)
        if is_definition and value.__module__ == module.__name__ and id(value) not in found:
            found[id(value)] = value
            values.extend(vars(value).values())
    return list(found.values())


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from (constant, *_nested(constant))


def _constants(source: bytes) -> dict[str, object]:
    constants: dict[str, object] = {}
    for statement in ast.parse(source).body:
        match statement:
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant(value=value))
                | ast.AnnAssign(target=ast.Name(id=name), value=ast.Constant(value=value))
            ) if value is not None:
                constants[name] = value
    return constants
