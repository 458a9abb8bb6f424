"""Notices when an item of a `simpy.Store` goes to a `get()` that no process is waiting for.

SimPy does not cancel a `get()` when its process is interrupted, or when it loses a race against a
timeout. It stays in the store's queue and takes the next item, in a step that shows no change.
"""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from gc import get_referents
from pathlib import Path
from types import FrameType, FunctionType, GeneratorType, ModuleType
from typing import Any, NamedTuple

from simpy import Environment, Process, Store
from simpy.events import Condition, Event
from simpy.resources.base import BaseResource
from simpy.resources.store import StoreGet

from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.report.snapshots import node_attributes, process_frames, snapshot_of
from paxos_des.report.steps.statements import expression_of
from paxos_des.report.value_text import describe_data
from paxos_des.sim.node_env.env_processes import EnvProcesses
from paxos_des.sim.node_env.tracebacks import frames_of

_OPAQUE = Node, Environment, GeneratorType, FrameType, ModuleType, type  # they lead to everything
Holders = defaultdict[int, list[tuple[FrameType | None, str]]]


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
                text = f"{self._describe(get)} {pending.origin}"
                is_lost = id(get) not in holders_in(self._node)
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


def holders_in(node: Node) -> Holders:
    """Return the attributes and variables that contain each event or resource, by its `id`. A
    variable comes with the frame of its process, and an attribute with None.
    """
    holders, seen = Holders(list), set[int]()
    scopes: dict[FrameType | None, Any] = {None: node_attributes(node)}
    scopes.update((frame, frame.f_locals) for frame in process_frames(node))
    for frame, variables in scopes.items():
        for name, value in variables.items():
            values = [value]
            for one in values:
                kind = type(one)
                if issubclass(kind, Event | BaseResource):
                    holders[id(one)].append((frame, name))
                elif not (id(one) in seen or issubclass(kind, _OPAQUE) or is_of_package(kind)):
                    seen.add(id(one))
                    values += one.__closure__ or () if kind is FunctionType else get_referents(one)
    return holders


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
    return line_of(list(frames_of(steps))[-1])


def line_of(frame: FrameType) -> str:
    return f"{Path(frame.f_code.co_filename).name}:{frame.f_lineno}"


def describe_filter(function: object) -> str:
    """Quote the condition of a filter, with the values that it has captured."""
    if not isinstance(function, FunctionType):
        return ""
    code = function.__code__
    text = expression_of(code, function.__globals__) or code.co_name
    names = reversed(code.co_varnames[: code.co_argcount])
    values = dict(zip(names, reversed(function.__defaults__ or ()), strict=False))
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it is not assigned yet
            values[name] = cell.cell_contents
    for name, node in [it for it in values.items() if issubclass(type(it[1]), Node)]:
        del values[name]
        values |= {f"{name}.{it}": vars(node)[it] for it in code.co_names if it in vars(node)}
    said = ", ".join(f"{name} = {describe_data(snapshot_of(it))}" for name, it in values.items())
    return f" `{text}`, with {said}," if said else f" `{text}`"
