"""Worker processes that end when their parent ends, and leave Ctrl-C to it."""

import os
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from multiprocessing import parent_process, resource_tracker


@contextmanager
def ignore_sigint_in_children() -> Iterator[None]:
    """Start processes in this context to make them ignore interrupts (SIGINT).

    Ctrl-C in a terminal interrupts all processes, but only the parent should react, and end the
    others. If an interrupt arrives in this context, a KeyboardInterrupt is raised at its end.

    Children inherit the blocked signal. In this process, another thread may still receive it, so a
    handler records it. Only the main thread can set handlers; in other threads, this context does
    nothing. Nor does it on Windows, which cannot block signals.
    """
    if threading.current_thread() is not threading.main_thread() or not hasattr(
        signal, "pthread_sigmask"
    ):
        yield
        return
    resource_tracker.ensure_running()  # starting it later would unblock interrupts
    received: list[int] = []
    handler = signal.signal(signal.SIGINT, lambda number, _: received.append(number))
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
        signal.signal(signal.SIGINT, handler)
    if received:
        raise KeyboardInterrupt


@contextmanager
def process_pool(jobs: int) -> Iterator[ProcessPoolExecutor]:
    """Start a pool of `jobs` processes. They end with this process, whatever ends it, and print
    nothing when they are interrupted.
    """
    with ProcessPoolExecutor(jobs, initializer=_initialize) as pool:
        with ignore_sigint_in_children():
            for started in [pool.submit(int) for _ in range(jobs)]:  # each may start a process
                started.result()
        try:
            yield pool
        except BaseException:
            for process in tuple(pool._processes.values()):
                process.terminate()  # a task may take a minute, and its result is not needed
            manager = vars(pool).get("_executor_manager_thread")
            pool.shutdown(wait=False, cancel_futures=True)
            if manager is not None:
                manager.join(5)  # else Python's exit may write to a pipe that this thread closes
            raise


def _initialize() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    threading.Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    """Wait for the parent process to end, even if it is killed, and then end this one at once."""
    parent = parent_process()
    assert parent is not None, "this process has no parent"
    parent.join()
    os._exit(1)
