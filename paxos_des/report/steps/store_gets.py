"""Notices when an item of a `simpy.Store` goes to a `get()` that no process is waiting for.

SimPy does not cancel a `get()` when its process is interrupted, or when it loses a race against a
timeout. It stays in the store's queue and takes the next item, in a step that shows no change.
"""

from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from simpy import Process, Store
from simpy.events import Condition, Event
from simpy.resources.store import StoreGet

from paxos_des.node import Node
from paxos_des.report.snapshots import parts_of, plain_attributes, process_frames, snapshot_of
from paxos_des.sim.node_env.env_processes import EnvProcesses
from paxos_des.sim.node_env.tracebacks import frames_of


class UnclaimedItem(NamedTuple):
    """An item, and a description of the `get()` that took it. Unless the item `is_lost`, the node
    still refers to that event, and may read its value later.
    """

    item: Any
    get: str
    is_lost: bool


class _PendingGet(NamedTuple):
    """SimPy detaches an event's list of callbacks when it processes the event, so these lists
    still show who was waiting at that moment.
    """

    origin: str
    callbacks: list[Any]
    process: Process | None = None
    callbacks_of_target: list[Any] | None = None  # the target may be a condition with the `get()`

    def was_awaited(self, store: object) -> bool:
        owners = [getattr(callback, "__self__", None) for callback in self.callbacks]
        owners = [owner for owner in owners if owner is not store]
        if self.process and owners and all(isinstance(owner, Condition) for owner in owners):
            return self.process._resume in (self.callbacks_of_target or ())
        return bool(owners)


class GetWatcher:
    """Follows the pending `get()` events of a node between two crashes, without changing them."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._pending: dict[StoreGet, _PendingGet] = {}
        self._leaking: set[object] = set()  # the stores that have lost an item

    def after_step(self, number: int, processes: EnvProcesses) -> list[UnclaimedItem]:
        """Return the items that nobody claimed in the step that has just ended."""
        unclaimed = []
        for get, pending in list(self._pending.items()):
            if get.processed or (not get.triggered and get not in get.resource.get_queue):
                del self._pending[get]
            if get.processed and not pending.was_awaited(get.resource):
                text, is_lost = f"{self._describe(get)} {pending.origin}", not self._is_held(get)
                unclaimed.append(UnclaimedItem(snapshot_of(get.value), text, is_lost))
                if is_lost:
                    self._leaking.add(get.resource)
        self._note_pending(number, processes)
        return unclaimed

    def is_starved(self, event: Event) -> bool:
        return isinstance(event, StoreGet) and event.resource in self._leaking

    def _describe(self, get: StoreGet) -> str:
        names = (name for name, value in vars(self._node).items() if value is get.resource)
        return f"{next(names, type(get.resource).__name__)}.get()"

    def _note_pending(self, number: int, processes: EnvProcesses) -> None:
        for process, info in processes.alive.items():
            for get in (it for it in open_parts(process.target) if isinstance(it, StoreGet)):
                origin = f"at {waiting_line(info.steps)} (process {info.name})"
                callbacks = process.target.callbacks
                self._pending[get] = _PendingGet(origin, get.callbacks, process, callbacks)
        # A poll, `get() | timeout(0)`, is abandoned before its step ends, so its line is unknown.
        for store in vars(self._node).values():
            for get in store.get_queue if issubclass(type(store), Store) else ():
                if get not in self._pending:
                    self._pending[get] = _PendingGet(f"from #{number}", get.callbacks)

    def _is_held(self, get: StoreGet) -> bool:
        """Return whether an attribute or variable is the event, or contains it."""
        values = list(vars(self._node).values())
        for frame in process_frames(self._node):
            values += frame.f_locals.values()
        for value in values.copy():
            if not isinstance(value, Event):  # a condition that has ended still lists its parts
                values += plain_attributes(value).values()
        seen: set[int] = set()
        while values:
            value = values.pop()
            if value is get:
                return True
            if id(value) not in seen and isinstance(value, dict | list | tuple | set | deque):
                seen.add(id(value))
                values += value if isinstance(value, deque) else parts_of(value)
        return False


def open_parts(event: object) -> Iterator[Event]:
    """Yield the events within a condition that have yet to happen, or else the event itself."""
    # Reading `callbacks` as an attribute would start an unused `receive` or `sleep`.
    if not isinstance(event, Event) or vars(event).get("callbacks", ()) is None:
        return
    if isinstance(event, Condition):
        for part in event._events:
            yield from open_parts(part)
    else:
        yield event


def waiting_line(steps: object) -> str:
    """Return where a generator or coroutine is suspended, as `file.py:12`."""
    *_, frame = frames_of(steps)
    return f"{Path(frame.f_code.co_filename).name}:{frame.f_lineno}"
