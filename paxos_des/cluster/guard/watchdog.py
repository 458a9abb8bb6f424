"""A thread that looks at the threads that simulate, and can raise an exception in them.

It needs no signals, so it works on any system and for any thread.
"""

import ctypes
import os
import threading
import time
from collections.abc import Callable

from paxos_des.support.start_method import OWN_THREAD

Look = Callable[[float], bool]
"""Gets the CPU seconds of a thread. Returns whether to look again soon."""

INTERVAL_S, SHORT_INTERVAL_S = 0.1, 0.01


class Watchdog:
    """Its thread starts when it is needed, and ends after an interval with nothing to watch. It
    mostly wakes between two runs, when Python lets other threads work, and must outlast that.
    """

    def __init__(self) -> None:
        self._reset()
        if hasattr(os, "register_at_fork"):  # a process with threads cannot fork safely
            os.register_at_fork(
                before=self._stop, after_in_parent=self._start, after_in_child=self._reset
            )

    def _reset(self) -> None:
        self._watched: dict[int, Look] = {}
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._must_stop = threading.Event()
        self._was_needed = False  # since the thread woke last

    def watch(self, look: Look | None) -> None:
        """Set what looks at the present thread."""
        with self._lock:
            if look is None:
                self._watched.pop(threading.get_ident(), None)
                return
            self._watched[threading.get_ident()], self._was_needed = look, True
        if self._thread is None:
            self._start()

    def _start(self) -> None:
        with self._lock:
            if self._thread is None and self._watched:
                self._must_stop.clear()
                name = f"{OWN_THREAD} watchdog"
                self._thread = threading.Thread(target=self._run, name=name, daemon=True)
                self._thread.start()

    def _stop(self) -> None:
        with self._lock:
            thread = self._thread
            self._must_stop.set()
        if thread is not None:
            thread.join()

    def _run(self) -> None:
        interval_s = SHORT_INTERVAL_S
        while True:
            must_stop = self._must_stop.wait(interval_s)
            with self._lock:
                if must_stop or not (self._watched or self._was_needed):
                    self._thread = None
                    return
                self._was_needed = False
                answers = [look(self._cpu_s(one)) for one, look in self._watched.items()]
            if answers:
                interval_s = SHORT_INTERVAL_S if any(answers) else INTERVAL_S

    @staticmethod
    def _cpu_s(thread: int) -> float:
        if hasattr(time, "pthread_getcpuclockid"):
            return time.clock_gettime(time.pthread_getcpuclockid(thread))
        return time.process_time() - time.thread_time()  # of all threads but this one


def raise_in(thread: int, error: type[BaseException]) -> None:
    """Make a thread create and raise an exception as soon as it runs Python code."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(error))


WATCHDOG = Watchdog()
