"""The handlers of `logging` that a node has made. All nodes share the loggers that have them."""

import logging
import sys
from copy import copy
from functools import partial
from weakref import ref

from paxos_des.errors import UNLABELLED
from paxos_des.hosting.gaps import RUNNING, running_system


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


def call_own_handlers(logger: logging.Logger | None, labelled: logging.LogRecord) -> None:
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
