"""How a library may end after an fsync has failed. That is correct behaviour, and no violation.

Under the default schedule (no random choices), `fsync-fails` raises no error; instead, the node
crashes at its next file modification.

The library may rewrite the data, or terminate through an exception, `sys.exit`, `os._exit` or
`os.abort`. Terminating because of this error counts as a crash, not a violation. If only one task
or thread terminates, the node keeps running.
"""

import errno
from typing import NoReturn

from paxos_des.errors import describe_exception
from paxos_des.hosting.callers import causes_of
from paxos_des.hosting.gaps import Abandoned, gap, os_error
from paxos_des.hosting.life import running_system

_MARK = "_is_failed_fsync"


def fsync_error() -> OSError:
    """Return a marked error. A list of them would keep their frames, and so files, open."""
    error = os_error(errno.EIO)
    setattr(error, _MARK, True)
    return error


def exit_process(function: str, *_: object) -> NoReturn:
    """Stand for `os._exit` and `os.abort`."""
    system = running_system()
    if not system.has_failed_fsync:
        gap(function)
    system.exit()
    raise Abandoned


def is_due_to_fsync(error: BaseException) -> bool:
    """Whether it is the error of an fsync, was raised while handling that, or is a later exit."""
    if not running_system().has_failed_fsync or not isinstance(error, Exception | SystemExit):
        return False
    return any(
        isinstance(one, SystemExit)
        or _MARK in vars(one)
        or vars(one).get("sqlite_errorname") == "SQLITE_IOERR_FSYNC"
        for one in causes_of(error)
    )


def ends_only_its_task(error: BaseException) -> bool:
    """Whether the process outlives such an error of a task or thread. It is taken to end if the
    library has passed the error on to its adapter.
    """
    is_exit = isinstance(error, SystemExit)
    return is_due_to_fsync(error) and not is_exit and describe_exception(error)[0] != "on_request"
