"""The module `logging` in a node. All nodes share the loggers, but each has its own handlers.

The exceptions that a library logs or prints are counted, whatever the settings of `logging` are. A
library that catches all exceptions of its tasks would else hide its failed assertions.
"""

# ruff: noqa: ANN401 - arguments are passed on

import logging
import sys
import traceback
from collections.abc import Iterator
from contextlib import suppress
from copy import copy
from functools import partial
from itertools import takewhile
from types import FrameType
from typing import Any
from weakref import ref

from paxos_des.errors import UNLABELLED
from paxos_des.hosting.callers import callers, first_foreign, module_of
from paxos_des.hosting.gaps import RUNNING, running_system

_OF_LOGGING = vars(logging)
_OF_ADAPTER = logging.LoggerAdapter.isEnabledFor.__code__
_PARSE = (vars(traceback)["_parse_value_tb"],)  # no function in a tuple is replaced


def add_log_handler(handler: logging.Handler) -> None:
    running_system().log_handlers.append(handler)
    handler.addFilter(partial(_takes, ref(handler)))


def _is_output(handler: object) -> bool:
    """Whether it only shows records. Other handlers are a part of the library."""
    is_standard = getattr(handler, "stream", handler) in (sys.stdout, sys.stderr)
    return is_standard or isinstance(handler, logging.FileHandler | logging.NullHandler)


def _takes(weak: "ref[logging.Handler]", record: logging.LogRecord) -> bool:
    if (system := RUNNING.system) is None:  # there, its files would be real
        return False
    handler, own = weak(), system.log_handlers
    if not _is_output(handler):
        return handler in own and UNLABELLED not in vars(record)
    # After `basicConfig` in one node, the others add no handler.
    return handler in own or type(handler) not in map(type, own)


def _call_own_handlers(logger: logging.Logger | None, labelled: logging.LogRecord) -> None:
    """Give the library's handlers a record as it was made, also if output is not wanted."""
    own = [one for one in running_system().log_handlers if not _is_output(one)]
    if not own or UNLABELLED not in vars(labelled):
        return
    record = copy(labelled)
    record.msg, record.levelno = vars(record).pop(UNLABELLED)
    while logger is not None:
        for handler in logger.handlers:
            if handler in own and record.levelno >= handler.level:
                handler.handle(record)
        logger = logger.parent if logger.propagate else None


def note_logged(error: object) -> None:
    """Report an exception of the running node, with the line that has raised or else logged it."""
    system = RUNNING.system
    if system is None or not system.is_running or system.refusal:
        return
    if not isinstance(error, BaseException):
        return
    system.logged_count += 1
    _, where = first_foreign((frame, frame.f_lineno) for frame in _calls_in_node())
    system.report(error, where, is_logged=True)


def _calls_in_node() -> Iterator[FrameType]:
    return takewhile(lambda frame: module_of(frame) != "paxos_des.hosting.program", callers())


def parse_traceback(*arguments: Any) -> Any:
    """Stand for the first step of `traceback.print_exc`, `format_exc` and the like."""
    error, calls = _PARSE[0](*arguments)
    # Whether a handler formats a record depends on the level, and the record is counted already.
    if not any(frame.f_globals is _OF_LOGGING for frame in _calls_in_node()):
        note_logged(error)
    return error, calls


def _exception_of(call: FrameType, level: int) -> object:
    """Return the exception that a call such as `Logger.error` is about, if there is one."""
    names = call.f_locals
    given = names.get("kwargs", {}).get("exc_info")
    if isinstance(given, BaseException):
        return given
    if given:
        return given[1] if isinstance(given, tuple) and len(given) > 1 else sys.exception()
    if level < logging.WARNING or "msg" not in names:
        return None
    for one in (names["msg"], *names.get("args", ())):
        if isinstance(one, BaseException):
            return one
    # The text may name the exception that its `except` clause handles.
    error, caller = sys.exception(), call.f_back
    while caller is not None and caller.f_globals is _OF_LOGGING:
        caller = caller.f_back
    is_handled = getattr(getattr(error, "__traceback__", None), "tb_frame", None) is caller
    return error if is_handled and level >= logging.ERROR else None


def _keep_only_text(record: logging.LogRecord) -> None:
    """Let a record hold no objects of a node. They would be closed later at some levels only."""
    with suppress(Exception):  # the handler will report it
        record.msg, record.args = record.getMessage(), ()
    if record.exc_info:
        record.exc_text = record.exc_text or logging.Formatter().formatException(record.exc_info)
        record.exc_info = None


class _LogWatch:
    """Replaces the method that each call of a logger asks first, even if nothing is written, and
    the one that writes.
    """

    def start(self) -> None:
        real, call_real = self._real = logging.Logger.isEnabledFor, logging.Logger.callHandlers

        def call_handlers(logger: logging.Logger, record: logging.LogRecord) -> None:
            if RUNNING.system is not None:
                _call_own_handlers(logger, record)
            references = sys.getrefcount(record)
            call_real(logger, record)
            if RUNNING.system is not None and sys.getrefcount(record) > references:  # as by pytest
                _keep_only_text(record)

        def is_enabled_for(logger: logging.Logger, level: int) -> bool:
            is_enabled, system = real(logger, level), RUNNING.system
            if system is None:
                return is_enabled
            if not system.is_running or system.refusal:  # a killed process logs nothing
                return False
            call: Any = sys._getframe(1)
            if call.f_code is _OF_ADAPTER and not is_enabled:  # it will not call its logger
                call = call.f_back
            if call.f_globals is _OF_LOGGING:
                note_logged(_exception_of(call, level))
            return is_enabled

        logging.Logger.isEnabledFor = is_enabled_for  # type: ignore[method-assign,assignment]
        logging.Logger.callHandlers = call_handlers  # type: ignore[method-assign,assignment]

    def stop(self) -> None:
        logging.Logger.isEnabledFor, logging.Logger.callHandlers = self._real  # type: ignore[method-assign]


LOG_WATCH = _LogWatch()
