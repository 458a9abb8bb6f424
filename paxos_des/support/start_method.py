"""Chooses how worker processes start.

A forked worker is a copy of this process, so it costs little and has the same code and state. But
it has no other threads, so a lock that one of them held would never be released.

We never use Python's fork server, whose children get the environment and the signal mask that it
had when it started.
"""

import re
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Literal
lazy import multiprocessing

type StartMethod = Literal["fork", "spawn"]

OWN_THREAD = "paxos-des"
"""The names of our threads start with this. A forked worker needs none of their locks."""
_ALLOCATOR_THREAD = "jemalloc"
_OPENMP = re.compile(rb"/lib[gi]?omp[-.\d]")


def start_method() -> StartMethod:
    """Return `fork` on Linux if the process has no threads but ours, and otherwise `spawn`. A
    program can choose either with `multiprocessing.set_start_method`.
    """
    chosen = multiprocessing.get_start_method(allow_none=True)
    if chosen == "fork":
        return "fork"
    if chosen == "spawn" or sys.platform != "linux":
        return "spawn"
    return "spawn" if _has_other_python_threads() or _has_other_native_threads() else "fork"


def _has_other_python_threads() -> bool:
    ours = {one.ident for one in threading.enumerate() if one.name.startswith(OWN_THREAD)}
    return bool(sys._current_frames().keys() - ours - {threading.get_ident()})


def _has_other_native_threads() -> bool:
    """Return whether a library such as Polars or gRPC has started threads.

    Those of our dependencies do not count, because OpenBLAS, Arrow and jemalloc all prepare for a
    fork. The first two give their threads no names, so these have the name of the process.
    OpenMP's have none either, and it hangs after a fork, so it counts as soon as it is loaded.
    """
    with suppress(OSError):
        if _OPENMP.search(Path("/proc/self/maps").read_bytes()):
            return True
    names = set()
    for file in Path("/proc/self/task").glob("*/comm"):
        with suppress(OSError):  # the thread has just ended
            names.add(file.read_text(encoding="utf-8", errors="replace"))
    others = [name for name in names if not name.startswith((OWN_THREAD, _ALLOCATOR_THREAD))]
    return len(others) > 1
