"""What stands for `Thread`, and for the functions of `threading` and `concurrent.futures`."""

# ruff: noqa: ANN401 - the signatures are those of `threading`

import os
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from queue import Queue
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting.callers import module_of
from paxos_des.hosting.gaps import do_nothing, gap, gap_function, in_node
from paxos_des.hosting.life import RUNNING, outside_node, running_system
from paxos_des.hosting.threads.locks import LOCK_METHODS, MAKE_IT_IN_MAIN, Locks, Waiter, is_own
from paxos_des.hosting.threads.threads import ADVICE, ROUND_COST, Threads

PROCESSORS = 4
"""The size of a pool must not depend on the machine."""
_POOLS = ThreadPoolExecutor.__module__


def _start(thread: Any) -> None:
    threads = running_system().owned[Threads]
    is_of_pool = getattr(getattr(thread, "_target", None), "__module__", None) == _POOLS
    if not (threads.is_enabled or is_of_pool):
        gap("a thread", ADVICE)
    if not thread._initialized:
        message = "thread.__init__() not called"
        refuse(RuntimeError(message))
    if thread._started.is_set():
        message = "threads can only be started once"
        refuse(RuntimeError(message))
    threads.start(thread)


def _join(thread: Any, timeout: float | None = None) -> None:
    system, strand = running_system(), vars(thread).get("_strand")
    if strand is None and thread._started.is_set():
        gap("a wait for a real thread")
    if strand is None or strand is system.owned[Threads].current:
        which = "thread before it is started" if strand is None else "current thread"
        message = f"cannot join {which}"
        refuse(RuntimeError(message))
    if timeout is not None and timeout <= 0:
        system.owned[Threads].spin()
        return
    deadline_us = system.owned[Threads].deadline_us(timeout)
    while not strand.is_done and system.owned[Locks].wait_for(strand, strand.joiners, deadline_us):
        pass


def _is_alive(thread: Any, real: Any = threading.Thread.is_alive) -> bool:
    """Also answer for a simulated thread outside of its node, as in an invariant."""
    system, strand = RUNNING.system, vars(thread).get("_strand")
    if system is not None and thread is system.owned[Threads].main:
        return True  # a node goes on after `main` has returned
    if strand is None:
        return bool(outside_node(real, thread))
    if system is not None and sys._getframe(1).f_globals is not vars(threading):
        system.owned[Threads].spin(ROUND_COST)
    return not strand.is_done


def _current_thread() -> Any:
    threads = running_system().owned[Threads]
    return threads.main_thread() if threads.current is None else threads.current.thread


def get_ident() -> int:
    strand = None if RUNNING.system is None else RUNNING.system.owned[Threads].current
    return 1 if strand is None else strand.ident


def _all_threads() -> list[Any]:
    threads = running_system().owned[Threads]
    return [*dict.fromkeys([threads.main_thread(), *(one.thread for one in threads.alive)])]


def _start_new_thread(function: Any, arguments: Any, options: Any = None) -> int | None:
    thread = threading.Thread(target=function, args=arguments, kwargs=options, daemon=True)
    thread.start()
    return thread.ident


def _processors(name: str) -> Callable[[], Any]:
    def count() -> Any:
        is_for_pool = module_of(sys._getframe(1)) == _POOLS
        is_fixed = is_for_pool or running_system().owned[Threads].is_enabled
        return PROCESSORS if is_fixed else outside_node(vars(os)[name])

    return count


def _new_future(future: Any, real: Any = Future.__init__) -> None:
    """Give a future a number. `wait` returns sets, whose order must not depend on addresses."""
    if RUNNING.system is not None:
        future._number_in_node = next(RUNNING.system.owned[Threads].hashes)
    real(future)


def _submit(pool: Any, /, *arguments: Any, **options: Any) -> Any:
    if RUNNING.system is not None and not is_own(pool._idle_semaphore._cond):
        gap("a pool of threads that all nodes share", MAKE_IT_IN_MAIN)
    return _SUBMIT(pool, *arguments, **options)


def _polling(real: Callable[[Any], bool], goes_on: bool) -> Callable[[Any], bool]:  # noqa: FBT001
    """Return a method that counts as work, so that time passes in a loop which calls it."""

    def method(one: Any) -> bool:
        found = real(one)
        if found == goes_on and RUNNING.system is not None:
            RUNNING.system.owned[Threads].spin(ROUND_COST)
        return found

    return method


_SUBMIT = ThreadPoolExecutor.submit
_NEXT_POOL = vars(ThreadPoolExecutor)["_counter"]
THREAD_METHODS: dict[type, dict[str, Any]] = {
    **LOCK_METHODS,
    threading.Thread: {
        "start": in_node(threading.Thread.start, _start),
        "join": in_node(threading.Thread.join, _join),
        "is_alive": _is_alive,
    },
    threading.Event: {"is_set": _polling(threading.Event.is_set, goes_on=False)},
    Queue: {"empty": _polling(Queue.empty, goes_on=True)},
    ThreadPoolExecutor: {
        "submit": _submit,
        "_counter": staticmethod(
            in_node(_NEXT_POOL, lambda: next(running_system().owned[Threads].pool_numbers))
        ),
    },
    Future: {
        "__init__": _new_future,
        "done": _polling(Future.done, goes_on=False),
        "__hash__": lambda one: vars(one).get("_number_in_node") or object.__hash__(one),
    },
}
"""What replaces the members of classes while a run lasts."""
_IDENTS = dict.fromkeys(("get_ident", "get_native_id"), get_ident)


def _current_frames() -> dict[int, Any]:
    calls = {one.ident: one.calls() for one in running_system().owned[Threads].alive}
    frames = {ident: found[0][0] for ident, found in calls.items() if found}
    return frames | {get_ident(): sys._getframe(1)}


THREAD_FUNCTIONS: dict[str, dict[str, Any]] = {
    "sys": {"_current_frames": _current_frames},
    "threading": {
        **_IDENTS,
        "_allocate_lock": Waiter,
        "_counter": lambda: next(running_system().owned[Threads].numbers),
        "current_thread": _current_thread,
        "main_thread": lambda: running_system().owned[Threads].main_thread(),  # noqa: PLW0108
        "enumerate": _all_threads,
        "active_count": lambda: len(_all_threads()),
        "_register_atexit": do_nothing,
        "_start_joinable_thread": gap_function("a thread"),
    },
    "_thread": {
        **_IDENTS,
        "start_new_thread": _start_new_thread,
        "start_joinable_thread": gap_function("a thread"),
    },
    "os": {name: _processors(name) for name in ("cpu_count", "process_cpu_count")},
}
"""The simulated functions, by module and name."""
