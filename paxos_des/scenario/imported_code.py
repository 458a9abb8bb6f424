"""Tells whether a file was edited after the user imported it, which Python does not record."""

import marshal
import sys
from contextlib import redirect_stdout, suppress
from importlib.util import cache_from_source
from pathlib import Path
from types import CodeType, FunctionType, ModuleType

from paxos_des.errors import ScenarioError
from paxos_des.scenario.project_layout import bytes_in
from paxos_des.support.nested_code import nested_code

_HEADER_BYTES = 16  # of a bytecode file; see PEP 552
_RUNNING: set[ModuleType] = set()


def is_edited(module: ModuleType, file: Path) -> bool:
    """Return whether a module was imported from other code than its file has now. What the user
    has assigned to the module since then is no edit.
    """
    try:
        code = compile(bytes_in(file), file, "exec", dont_inherit=True)
    except SyntaxError, ValueError:
        return True
    loaded = {one.__code__ for one in definitions(module) if isinstance(one, FunctionType)}
    if {one for one in loaded if one.co_filename == module.__file__} - {*nested_code(code)}:
        return True
    if not sys.dont_write_bytecode:
        with suppress(OSError, EOFError, ValueError):
            cached = Path(cache_from_source(file)).read_bytes()[_HEADER_BYTES:]
            return bool(marshal.loads(cached) != code)  # noqa: S302 - Python would run it
    if names := _changed_settings(module, code):  # without bytecode, a patch looks like an edit
        advice = "reload the module if you edited the file, or else pass the protocol's class"
        message = f"protocol: {module.__name__}.{names[0]} differs from {file}: {advice}"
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


def _changed_settings(module: ModuleType, code: CodeType) -> list[str]:
    """Return the plain variables that have other values if a module's file is run again."""
    if module in _RUNNING:  # the file names a protocol itself
        return []
    fresh = {key: vars(module).get(key) for key in ("__name__", "__file__", "__package__")}
    _RUNNING.add(module)
    try:
        with suppress(Exception, SystemExit), redirect_stdout(None):
            exec(code, fresh)  # noqa: S102 - the user has imported it
    finally:
        _RUNNING.remove(module)
    plain = {name: one for name, one in fresh.items() if isinstance(one, int | float | str)}
    return [name for name, one in plain.items() if repr(vars(module).get(name)) != repr(one)]
