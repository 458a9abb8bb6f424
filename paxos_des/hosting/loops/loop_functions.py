"""What stands for the functions of asyncio that make or find a loop, and for jobs of executors."""

# ruff: noqa: ANN401 - the signatures are those of asyncio

import asyncio
import sys
from asyncio import _get_running_loop
from concurrent.futures.thread import _WorkItem
from contextvars import Context
from functools import partial
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting.gaps import gap, in_node
from paxos_des.hosting.life import RUNNING, running_system
from paxos_des.hosting.loops.event_loop import NodeLoop
from paxos_des.hosting.loops.loops import Loops
from paxos_des.hosting.stable_set import StableSet
from paxos_des.hosting.threads.thread_functions import get_ident
from paxos_des.hosting.threads.threads import Threads

_POLICY = vars(asyncio.events)["_BaseDefaultEventLoopPolicy"]
_NEW_TASK = asyncio.Task.__init__
_LOOPS: list[Any] = [
    kind for name in ("Selector", "Proactor") if (kind := vars(asyncio).get(f"{name}EventLoop"))
]
"""The second is the default on Windows."""


def _running_loop() -> Any:
    """Stand for `_get_running_loop`, with which `asyncio.run` and `Runner` check that none runs."""
    if sys._getframe(1).f_globals is vars(asyncio.runners):
        running_system().owned[Loops].take_control(is_to_run=True)
    return _get_running_loop()


def _all_tasks(loop: Any = None) -> Any:
    loop = loop or _get_running_loop() or refuse(RuntimeError("no running event loop"))
    loop.note_current_task()
    return StableSet(task for task in loop.tasks if not task.done())


def _new_loop(loop: Any, *_: Any, **__: Any) -> None:
    """Turn a loop of asyncio into ours. Policies make theirs with these classes, too."""
    kind, loop.__class__ = type(loop), NodeLoop
    if kind not in _LOOPS:
        gap("its own class of event loop")
    NodeLoop.__init__(loop)


def _new_task(task: Any, /, *arguments: Any, **options: Any) -> None:
    """Note a task that may have ended in its eager start, so that its loop has not seen it."""
    _NEW_TASK(task, *arguments, **options)
    if options.get("eager_start") and isinstance(loop := task.get_loop(), NodeLoop):
        loop._note_task(task)


class _CurrentLoop:
    """Stands for the object in which a policy keeps the loop of each thread."""

    @property
    def _loop(self) -> Any:
        loops, ident = running_system().owned[Loops], get_ident()
        if ident == 1 and ident not in loops.current:  # the adapter's, as without `threads`
            loops.current[ident] = loops.own()
        return loops.current.get(ident)

    @_loop.setter
    def _loop(self, loop: Any) -> None:
        loops = running_system().owned[Loops]
        if loop is not None and loop is not _get_running_loop():
            loops.take_control()
        loops.current[get_ident()] = loop
        loops.note_use(loop)


_LOCAL = property(
    lambda policy: vars(policy)["_local"] if RUNNING.system is None else _CurrentLoop(),
    lambda policy, local: vars(policy).update(_local=local),
)


class _Job(_WorkItem):  # type: ignore[type-arg] # it is generic only for mypy
    """A job that a loop has given to a pool. Time may pass before it starts, and after its end."""

    def __init__(self, future: Any, *call: Any) -> None:
        super().__init__(future, *call)
        self._name = _name_of(call[0][0] if isinstance(call[0], tuple) else call[0])
        future.add_done_callback(partial(_after_job, self._name))

    def run(self, *context: Any) -> None:
        running_system().owned[Threads].delay_job("job-start", self._name, f"the job {self._name}")
        super().run(*context)


def _name_of(function: Any) -> str:
    while isinstance(function, partial):  # `to_thread` calls it through a context
        is_run = isinstance(getattr(function.func, "__self__", None), Context)
        function = function.args[0] if is_run and function.args else function.func
    return str(getattr(function, "__name__", type(function).__name__))


def _after_job(name: str, future: Any) -> None:
    if not future.cancelled():
        running_system().owned[Threads].delay_job("job-end", name, f"the result of the job {name}")


def _work_item(*arguments: Any) -> Any:
    return (_WorkItem if _get_running_loop() is None else _Job)(*arguments)


LOOP_METHODS: dict[type, dict[str, Any]] = {
    **{kind: {"__init__": in_node(kind.__init__, _new_loop)} for kind in _LOOPS},
    asyncio.Task: {"__init__": _new_task},
    _POLICY: {"_local": _LOCAL},
}
"""What replaces the members of classes while a run lasts."""
LOOP_FUNCTIONS: dict[str, dict[str, Any]] = {
    "asyncio": {"all_tasks": _all_tasks},
    "asyncio.tasks": {"all_tasks": _all_tasks},
    "asyncio.events": {"_get_running_loop": _running_loop},
    "concurrent.futures.thread": {"_WorkItem": _work_item},
}
"""The simulated functions, by module and name."""
