"""How the commands of this study end: with a one-line message and the project's exit codes."""

import os
import sys
from collections.abc import Callable

from experiments.arguments import run_until_interrupted
from paxos_des.errors import InputError, NotSimulatedError

OK, VIOLATED, REFUSED, UNKNOWN, CLOSED_PIPE = 0, 1, 2, 3, 141


def complain(message: str) -> None:
    sys.stderr.write(" ".join(message.split()) + "\n")


def exit_code_of(main: Callable[[], int]) -> int:  # noqa: PLR0911 - one for each way to end
    if sys.platform != "linux":
        complain("a real run needs Linux")
        return REFUSED
    try:
        return run_until_interrupted(main)
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # for the flush at exit
        return CLOSED_PIPE
    except (NotSimulatedError, ChildProcessError) as error:
        complain(f"unknown: {error}")
        return UNKNOWN
    except InputError as error:
        complain(str(error))
        return REFUSED
    except OSError as error:
        complain(f"cannot complete a real run: {error}")
        return REFUSED
    except Exception as error:  # noqa: BLE001 - Python's exit code would mean a violation
        complain(f"unknown: internal error, not a bug of the protocol: {error!r}")
        return UNKNOWN
