"""The order of the tasks and sockets that are ready in one round of a loop: see `shuffles_tasks`.

asyncio promises that the callbacks of `call_soon` run in order, and its transports and futures rely
on that. Programs also rely on `create_task` or `set_result`, followed by `sleep(0)`, to let the
other task run first. So a task overtakes only its neighbours that are ready for the same reason.

Callbacks, timers and the first steps of new tasks keep their order.
"""

# ruff: noqa: ANN401 - asyncio has no types for the parts of a handle

from asyncio import Task
from collections import deque
from itertools import groupby
from typing import Any

from paxos_des.hosting.life import NodeLife
from paxos_des.hosting.network.sockets import SocketTable


def shuffle_round(system: NodeLife, ready: deque[Any], sockets: list[Any]) -> None:
    """Reorder the handles that are ready, and the result of the selector."""
    if len(sockets) > 1:
        named = [(_socket_name(system, event[0].fd), event) for event in sockets]
        sockets[:] = _shuffled(system, "socket-order", named)
    if len(ready) > 1:
        groups = [(reason, list(handles)) for reason, handles in groupby(ready, _reason_of)]
        ready.clear()
        for reason, handles in groups:
            if reason is None or len(handles) == 1:
                ready.extend(handles)
            else:
                ready.extend(_shuffled(system, "task-order", [(_name_of(h), h) for h in handles]))


def _shuffled(system: NodeLife, behaviour: str, named: list[tuple[str, Any]]) -> list[Any]:
    """Let each item overtake some of those before it. Every order is possible."""
    system.hosted.shuffled.add(system.kind)
    order = [named[0][1]]
    for name, item in named[1:]:
        order.insert(len(order) - system.choose(behaviour, name, len(order) + 1), item)
    return order


def _reason_of(handle: Any) -> str | None:
    """Return why a handle continues a task. None for the start of one, and for other callbacks."""
    task = getattr(handle._callback, "__self__", None)
    if not isinstance(task, Task) or not getattr(task.get_coro(), "cr_suspended", False):
        return None
    name = getattr(handle._callback, "__name__", "step")  # a step has no name in C
    return "woken" if name.endswith("wakeup") else "yielded" if name.endswith("step") else None


def _name_of(handle: Any) -> str:
    """Name a task by its function. Its own name holds a number, which shifts as a run shrinks."""
    return str(handle._callback.__self__.get_coro().__name__)


def _socket_name(system: NodeLife, number: int) -> str:
    one = system.owned[SocketTable].by_number.get(number)
    if one is None or one.peer is None:
        return "socket" if one is None else f"port {one.local[1]}"
    return f"connection with {system.owned[SocketTable].hosts.names.get(one.peer[0], 'itself')}"
