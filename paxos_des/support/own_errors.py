"""Tells an error of the simulator from a bug of the protocol.

An exception is the simulator's if the simulator's code has raised it, unless that code

- refuses something on purpose, with `refuse`;
- passes on an error of the simulated system to a hosted library, such as an OSError; or
- has failed on a value or a function of the user, as in `self.set_timer("retry", "soon")`.
"""

import ast
import gc
import sys
from collections.abc import Iterator
from functools import partial
from inspect import getargvalues
from types import FrameType, FunctionType, MethodType, TracebackType

from paxos_des.errors import (
    SimulatorError,
    describe_call,
    describe_exception,
    from_outside,
    raise_if_from_outside,
    refuse,
)
from paxos_des.names import is_of_package
from paxos_des.support.failed_code import failed_code, names_read, value_of

_DEPENDENCIES = ("simpy", "numpy", "msgspec", "greenlet")
_PROTOCOLS = ("paxos", "compat")
"""These folders have roles, whose exceptions are findings as those of a user's roles are."""
_DOORS = ("node", "hosting")
"""These folders take the user's values. Beyond them, only the type of an argument can be wrong."""
_NEVER_OURS = RecursionError, UnicodeEncodeError
"""They come from the user's calls or texts, wherever they are raised."""
_OF_SYSTEM = ImportError, SyntaxError, UnicodeError, Warning
_CONTAINERS = tuple, list, dict, set, frozenset
_DEPTH = 3
"""A part of an argument is so deep in it at most: `*arguments`, an address, its port."""


def raise_unless_users(error: BaseException) -> None:
    """Raise an exception again if it is from outside, or as a SimulatorError if it is ours. Each
    clause that blames the user's code for an exception calls this first.
    """
    raise_if_from_outside(error)
    if (own := own_error(error)) is not None:
        raise own


def own_error(error: BaseException) -> SimulatorError | None:
    """Return a SimulatorError if an exception is the simulator's own, or follows from one."""
    errors = [error]
    for one in errors:
        if isinstance(one, SimulatorError):
            return one
        if (call := _own_call(one)) is not None and from_outside(error) is None:
            where = describe_call(call.tb_frame.f_code, call.tb_lineno)
            text = describe_exception(one)[1]
            own = SimulatorError(
                f"internal error of paxos_des, not a bug of the protocol: {text} ({where})"
            )
            own.__cause__ = one
            return own
        errors += (other for other in _causes(one) if all(other is not it for it in errors))
    return None


def _causes(error: BaseException) -> Iterator[BaseException]:
    """Yield the members of a group, and an exception that the user's code has caught before."""
    if isinstance(error, BaseExceptionGroup):
        yield from error.exceptions
    for cause in (error.__cause__, error.__context__):
        if cause is not None and (calls := _calls(cause)) and _folder(calls[0].tb_frame) is None:
            yield cause


def _own_call(error: BaseException) -> TracebackType | None:
    """Return the call in which the simulator has failed; None if it has not."""
    if not isinstance(error, Exception) or isinstance(error, _NEVER_OURS):
        return None
    if is_of_package(type(error)):  # it is meant for one of our callers
        return None
    ours: list[TracebackType] = []  # since the user's last call
    is_called = False
    for call in _calls(error):
        if _folder(call.tb_frame) is None:
            ours, is_called = [], True
        else:
            ours.append(call)
    if not ours or ours[-1].tb_frame.f_code is refuse.__code__:
        return None
    return None if _is_users(error, ours[-1], ours[0].tb_frame if is_called else None) else ours[-1]


def _is_users(error: Exception, call: TracebackType, entry: FrameType | None) -> bool:
    """Whether our code has failed because of the user's, which has called `entry`."""
    frame, folder = call.tb_frame, _folder(call.tb_frame)
    if folder == "hosting" and isinstance(error, OSError):
        return True
    if not (path := failed_code(call)):
        return entry is not None
    statement, part = path[0], path[-1]
    if isinstance(statement, ast.Raise | ast.Assert | ast.Import | ast.ImportFrom):
        return False
    if isinstance(part, ast.Call) and _is_of_protocol(part.func, frame):
        return True  # a handler has other parameters, for example
    if folder == "hosting" and (isinstance(error, _OF_SYSTEM) or not _is_built_in(type(error))):
        return True
    is_door = folder in _DOORS or (entry is not None and folder == _folder(entry))
    values, given = _with_parts(_read(error, path, frame)), _with_parts(_arguments(entry))
    is_given = not set(map(id, given)).isdisjoint(map(id, values))
    is_users = is_given or any(map(_is_of_user, values))
    return is_users if is_door else is_given and isinstance(error, TypeError)


def _is_of_protocol(function: ast.expr, frame: FrameType) -> bool:
    """Whether some code names a function of the user, or a method of a role that is None."""
    value = value_of(function, frame)
    if isinstance(function, ast.Attribute) and value is None:
        return _folder_of(type(value_of(function.value, frame)).__module__) is None
    return _is_of_user(value)


def _read(error: Exception, path: list[ast.AST], frame: FrameType) -> list[object]:
    """Return the values on which some code may have failed."""
    if isinstance(error, NameError):
        return []
    if isinstance(error, AttributeError) and error.name is not None:
        return [error.name] if is_of_package(type(error.obj)) else [error.obj]
    # In `host, port = address`, Python points at the target.
    is_target = isinstance(getattr(path[-1], "ctx", None), ast.Store)
    code = path[0] if is_target else path[-1]
    names = [*names_read(code)]
    for call in (one for one in ast.walk(code) if isinstance(one, ast.Call)):
        if isinstance(call.func, ast.Attribute):
            names.append(call.func.value)
        if isinstance(call.func, ast.Name) and call.func.id == "super":
            names += map(ast.Name, frame.f_code.co_varnames[:1])
    return [value_of(name, frame) for name in names]


def _arguments(frame: FrameType | None) -> list[object]:
    if frame is None:
        return []
    found = getargvalues(frame)
    names = (*found.args, found.varargs, found.keywords)
    return [found.locals[name] for name in names if name in found.locals]


def _with_parts(values: list[object]) -> list[object]:
    found, parts = [*values], values
    for _ in range(_DEPTH):
        parts = gc.get_referents(*(one for one in parts if issubclass(type(one), _CONTAINERS)))
        found += parts
    return found


def _calls(error: BaseException) -> list[TracebackType]:
    """Return the calls of a traceback, without those in Python and in our dependencies."""
    calls, call = [], error.__traceback__
    while call is not None:
        if not _is_library(str(call.tb_frame.f_globals.get("__name__"))):
            calls.append(call)
        call = call.tb_next
    return calls


def _folder(frame: FrameType) -> str | None:
    """Return the folder of the simulator that has a function; None if it is of a protocol."""
    return _folder_of(str(frame.f_globals.get("__name__")))


def _folder_of(module: str) -> str | None:
    folder = f"{module}.".split(".")[1]
    return folder if is_of_package(module) and folder not in _PROTOCOLS else None


def _is_library(module: str) -> bool:
    package = module.partition(".")[0]
    return package in _DEPENDENCIES or package in sys.stdlib_module_names


def _is_built_in(kind: type) -> bool:
    return kind.__module__ == "builtins"


def _is_of_user(value: object) -> bool:
    """Whether the user's code defines a function, a class, or the class of an object."""
    if type(value) is memoryview:  # the simulator makes none of its own data
        return True
    while type(value) in (partial, MethodType, staticmethod, classmethod):
        value = value.func if isinstance(value, partial) else value.__func__  # type: ignore[attr-defined]
    is_code = type(value) is FunctionType or issubclass(type(value), type)
    module = str((value if is_code else type(value)).__module__)
    return not (is_of_package(module) or _is_library(module))
