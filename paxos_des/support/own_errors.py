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
from pathlib import Path
from types import FrameType, FunctionType, MethodDescriptorType, MethodType, TracebackType

from paxos_des.errors import (
    SimulatorError,
    describe_call,
    describe_exception,
    from_outside,
    raise_if_from_outside,
    refuse,
)
from paxos_des.names import is_of_package
from paxos_des.program_hooks import program_hooks
from paxos_des.support.failed_code import failed_code, names_read, value_of

_PYTHON = str(Path(ast.__file__).parent)
_DEPENDENCIES = ("simpy", "numpy", "msgspec", "greenlet")
_OF_THREADS = ("threading", "concurrent.futures.thread")
"""Their `run` makes a call that the user has put together, so it counts as the user's code."""
_PROTOCOLS = ("paxos", "compat")
"""These folders have roles, whose exceptions are findings as those of a user's roles are."""
_OF_SYSTEM = ImportError, SyntaxError, Warning
_SIMULATED = ("sqlite3", "asyncio", "concurrent", "queue", "_queue")
"""A hosted library gets these classes, and those of these modules, as it would from Python."""
_ENDLESS = 100
"""So many calls of ours in a row are an endless recursion, unless they follow a user's value."""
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
    # One of our own classes is meant for our callers. A text that cannot be encoded is the user's.
    is_meant = is_of_package(type(error)) or isinstance(error, UnicodeEncodeError)
    if is_meant or not isinstance(error, Exception):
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
    if isinstance(error, RecursionError):
        is_ours = len(ours) > _ENDLESS and _folder(ours[-_ENDLESS].tb_frame) != "node"
        return ours[-1] if is_ours else None
    return None if _is_users(error, ours[-1], ours[0].tb_frame if is_called else None) else ours[-1]


def _is_users(error: Exception, call: TracebackType, entry: FrameType | None) -> bool:  # noqa: PLR0911 - one for each rule
    """Whether our code has failed because of the user's, which has called `entry`."""
    frame, folder = call.tb_frame, _folder(call.tb_frame)
    is_system = folder in program_hooks().folders
    if is_system and isinstance(error, OSError):
        return True
    if not (path := failed_code(call)):
        return entry is not None
    if isinstance(path[0], ast.Raise | ast.Assert | ast.Import | ast.ImportFrom):
        return False
    if isinstance(path[-1], ast.Call) and (found := _is_users_call(path[-1], frame)) is not None:
        return found
    home = type(error).__module__.partition(".")[0]
    if is_system and (isinstance(error, _OF_SYSTEM) or home in _SIMULATED):
        return True
    if isinstance(error, AttributeError) and entry is None and _is_self(error.obj, frame):
        return False  # our method of a user's node
    # These folders take the user's values. Beyond them, only the type of an argument can be wrong.
    is_door = is_system or folder == "node" or (entry is not None and folder == _folder(entry))
    values, given = _with_parts(_read(error, path, frame)), _with_parts(_arguments(entry))
    is_given = not set(map(id, given)).isdisjoint(map(id, values))
    is_users = is_given or any(map(_is_of_user, values))
    return is_users if is_door else is_given and isinstance(error, TypeError)


def _is_users_call(call: ast.Call, frame: FrameType) -> bool | None:
    """Tell by the function alone whether the user has made a call fail; None if that is open."""
    function = value_of(call.func, frame)
    if _is_of_user(function):
        return True  # a handler has other parameters, for example
    if isinstance(call.func, ast.Attribute):
        owner = value_of(call.func.value, frame)
        if function is None:
            return _folder_of(type(owner).__module__) is None  # a method of a role is replaced
        if type(function) is MethodDescriptorType and _is_self(owner, frame):
            return True  # the real base of a simulated class refuses, as for a closed file
    is_passed_on = any(isinstance(one, ast.Starred) for one in call.args)
    is_passed_on |= any(one.arg is None for one in call.keywords)
    if type(function) is FunctionType and is_of_package(function) and not is_passed_on:
        return False  # the call does not fit our own function
    return None


def _is_self(value: object, frame: FrameType) -> bool:
    return frame.f_locals.get("self", frame) is value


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
        module, file = map(call.tb_frame.f_globals.get, ("__name__", "__file__"))
        is_thread = module in _OF_THREADS and call.tb_frame.f_code.co_name == "run"
        if is_thread or not _is_library(module, file):
            calls.append(call)
        call = call.tb_next
    return calls


def _folder(frame: FrameType) -> str | None:
    """Return the folder of the simulator that has a function; None if it is of a protocol."""
    return _folder_of(str(frame.f_globals.get("__name__")))


def _folder_of(module: str) -> str | None:
    folder = f"{module}.".split(".")[1]
    return folder if is_of_package(module) and folder not in _PROTOCOLS else None


def _is_library(module: object, file: object = None) -> bool:
    """Whether a module is of Python or a dependency. A user's `token.py` has only such a name."""
    package = str(module).partition(".")[0]
    is_of_python = package in sys.stdlib_module_names and str(file or _PYTHON).startswith(_PYTHON)
    return is_of_python or package in _DEPENDENCIES


def _is_of_user(value: object) -> bool:
    """Whether the user's code defines a function, a class, or the class of an object."""
    if type(value) is memoryview:  # the simulator makes none of its own data
        return True
    while type(value) in (partial, MethodType, staticmethod, classmethod):
        value = value.func if isinstance(value, partial) else value.__func__  # type: ignore[attr-defined]
    is_code = type(value) is FunctionType or issubclass(type(value), type)
    module = str((value if is_code else type(value)).__module__)
    return not (is_of_package(module) or _is_library(module))
