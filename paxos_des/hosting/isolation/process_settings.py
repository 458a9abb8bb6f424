"""Settings of the process that nodes can change. They last until the run ends.

Like a real process, each node starts with its own environment variables, loggers and locale.
Invariants run outside the nodes, so they do not see these settings. Limits set through `sys` and
`gc`, such as the recursion limit, affect all nodes until the run ends.
"""

# ruff: noqa: ANN401 - a setting can have any value

import asyncio
import builtins
import csv
import decimal
import gc
import locale
import logging
import os
import socket
import sys
import tempfile
import threading
import time
import tracemalloc
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context, copy_context
from functools import partial
from types import ModuleType
from typing import Any

Values = dict[Any, Any]
"""By the name of a setting, by ("environ", name), or by a logger or handler."""
_Access = tuple[Callable[[], Any], Callable[[Any], object]]
_ABSENT = sentinel("_ABSENT")


def _variable(module: ModuleType, name: str) -> _Access:
    names = vars(module)

    def read() -> Any:
        value = names.get(name, _ABSENT)
        return value.copy() if type(value) in (list, dict) else value

    def write(value: Any) -> None:
        if value is _ABSENT:
            del names[name]
        elif type(value) is list and type(names.get(name)) is list:
            names[name][:] = value
        elif type(value) is dict:
            names[name].clear()
            names[name].update(value)
        else:
            names[name] = value
        if module is warnings:
            names["_filters_mutated"]()

    return read, write


_VARIABLES = {
    sys: "path meta_path path_hooks argv stdin stdout stderr excepthook displayhook unraisablehook "
    "breakpointhook dont_write_bytecode pycache_prefix tracebacklimit",
    builtins: "print input __import__",
    warnings: "filters showwarning formatwarning _showwarnmsg_impl",
    logging: "raiseExceptions lastResort _loggerClass _warnings_showwarning _handlerList "
    "_levelToName _nameToLevel logThreads logProcesses logMultiprocessing",
    threading: "excepthook _trace_hook _profile_hook",
    asyncio.events: "_event_loop_policy",
    tempfile: "tempdir",
    gc: "callbacks",
}
_OF_SYS = (
    *("recursionlimit", "switchinterval", "dlopenflags"),
    *("_int_max_str_digits", "_coroutine_origin_tracking_depth"),
)
_SETTINGS: dict[str, _Access] = {
    **{
        f"{module.__name__}.{name}": _variable(module, name)
        for module, names in _VARIABLES.items()
        for name in names.split()
    },
    **{
        name: (vars(sys)[f"get{name}"], vars(sys)[f"set{name}"])
        for name in _OF_SYS
        if f"get{name}" in vars(sys)
    },
    "asyncgen hooks": (sys.get_asyncgen_hooks, lambda hooks: sys.set_asyncgen_hooks(*hooks)),
    "gc threshold": (gc.get_threshold, lambda numbers: gc.set_threshold(*numbers)),
    "gc debug": (gc.get_debug, gc.set_debug),
    "socket timeout": (socket.getdefaulttimeout, socket.setdefaulttimeout),
    "locale": (partial(locale.setlocale, locale.LC_ALL),) * 2,
    "csv field size": (csv.field_size_limit, csv.field_size_limit),
    "logging disabled": (lambda: logging.root.manager.disable, logging.disable),
    "tracemalloc": (
        tracemalloc.is_tracing,
        lambda is_on: tracemalloc.start() if is_on else tracemalloc.stop(),
    ),
}
_ANNOUNCED: dict[str, _Access] = {
    "sys.settrace": (sys.gettrace, sys.settrace),
    "sys.setprofile": (sys.getprofile, sys.setprofile),
}
"""Like the environment, they are restored only if a node has changed them: see `will_change`."""
_OF_IMPORT_SYSTEM = ("sys.path", "sys.meta_path", "sys.path_hooks")
_REGISTERS = ("logging._levelToName", "logging._nameToLevel", "logging._handlerList")
_LIMITS = ("recursionlimit", "_int_max_str_digits")


def _read(key: Any) -> Any:
    match key:
        case str():
            return (_SETTINGS.get(key) or _ANNOUNCED[key])[0]()
        case logging.Logger():
            return key.level, (*key.filters,), (*key.handlers,), key.propagate, key.disabled
        case logging.Handler():
            return key.level, (*key.filters,), key.formatter
    return os.environ.get(key[1])


def _write(key: Any, value: Any) -> None:
    match key:
        case str():
            (_SETTINGS.get(key) or _ANNOUNCED[key])[1](value)
        case logging.Logger():
            level, key.filters[:], key.handlers[:], key.propagate, key.disabled = value
            key.setLevel(level)
        case logging.Handler():
            key.level, key.filters[:], key.formatter = value
        case _, name:
            with suppress(OSError, ValueError):  # the node could not set it either
                os.environ[name] = value or ""  # also after `os.putenv`
                if value is None:
                    del os.environ[name]
            if name == "TZ" and hasattr(time, "tzset"):
                time.tzset()


def access_to(key: Any) -> _Access:
    """Return the functions that read and write a setting."""
    return partial(_read, key), partial(_write, key)


def _read_all() -> Values:
    values: Values = {name: read() for name, (read, _) in _SETTINGS.items()}
    handlers = filter(None, (weak() for weak in vars(logging)["_handlerList"]))
    return values | {one: _read(one) for one in (logging.root, *handlers)}


class _Settings:
    """Nodes of one run share them, except for the changes in `own_state`."""

    def __init__(self) -> None:
        self._saved: Values = {}
        self._announced: Values = {}
        self._of_imports: Values = {}  # each with the value before the import, and after it

    def save(self, changed: Values) -> None:
        """Remember the settings, and then put in those that the run has changed so far."""
        self._saved = _read_all()
        imported = {key: new for key, (old, new) in self._of_imports.items() if _read(key) == old}
        for key, value in (imported | changed).items():
            if key not in self._saved:
                self.will_change(key)
            _write(key, value)

    def will_change(self, key: Any) -> None:
        self._announced.setdefault(key, _read(key))

    def restore(self) -> Values:
        """Put the saved settings back, and return those that they replace."""
        saved = self._saved
        changed = {key: now for key, value in saved.items() if (now := _read(key)) != value}
        changed |= {key: _read(key) for key in self._announced}
        saved |= self._announced
        self._saved, self._announced = {}, {}
        for key in changed:
            _write(key, saved[key])
        return changed

    @contextmanager
    def importing(self) -> Iterator[None]:
        """Keep what a shared module needs of its settings. It will not be imported again."""
        before, variables = _read_all(), dict(os.environ)
        try:
            yield
        finally:
            for key, value in _read_all().items():
                if value != before.get(key):
                    self._keep(key, before.get(key), value)
            for key in self._announced:
                if isinstance(key, tuple) and _read(key) != variables.get(key[1]):
                    self._of_imports[key] = self._announced[key], _read(key)

    def _keep(self, key: Any, before: Any, value: Any) -> None:
        if key in _LIMITS:
            self._of_imports[key] = self._saved[key], value
        elif key in _OF_IMPORT_SYSTEM and before != self._saved[key]:  # a node has changed it too
            self._saved[key] += [one for one in value if one not in before]
        elif key in (*_OF_IMPORT_SYSTEM, *_REGISTERS):
            self._saved[key] = value


def own_context() -> Context:
    """Return a copy of the context variables, for one node."""
    context = copy_context()
    for variable, value in list(context.items()):
        if isinstance(value, decimal.Context):
            context.run(variable.set, value.copy())
    return context


SETTINGS = _Settings()
