"""The operating system of one life of a `Program`."""

# ruff: noqa: ANN401 - arguments are passed on

import asyncio
import gc
import logging
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from random import Random
from typing import TYPE_CHECKING, Any

from paxos_des.errors import InputError
from paxos_des.hosting.event_loop import NodeLoop
from paxos_des.hosting.file_system import FileChange, FileSystem
from paxos_des.hosting.gaps import RUNNING, watch_real_calls
from paxos_des.hosting.module_copies import ModuleCopies
from paxos_des.hosting.polling import FIRST_DESCRIPTOR
from paxos_des.hosting.sockets import SocketTable
from paxos_des.hosting.standard_library import (
    CLASSES,
    FUNCTIONS,
    NodeRandom,
)
from paxos_des.hosting.time_functions import ProgramClock

if TYPE_CHECKING:
    from paxos_des.hosting.program import Program
    from paxos_des.sim.machine import Machine

COLLECT_EVERY = 50_000
"""Events of the trace between two garbage collections."""
_ONE_AT_A_TIME = threading.RLock()
"""All threads share `sys.modules` and the standard library."""
_runs: list[None] = []
"""An item for each `whole_run` that has not ended."""


@contextmanager
def whole_run() -> Iterator[None]:
    """Pause the garbage collector, and keep the replaced functions of the standard library between
    events. Changing them all for each event would take a seventh of the time.
    """
    was_collecting = gc.isenabled()
    gc.disable()
    _runs.append(None)
    try:
        yield
    finally:
        with _ONE_AT_A_TIME:
            _runs.pop()
            if not _runs and RUNNING.system is None:
                FUNCTIONS.restore()
        if was_collecting:
            gc.enable()


def _with_power_losses(log: Sequence[FileChange], machine: "Machine") -> list[FileChange]:
    """Return the changes of files, with each loss of power in its place.

    The machine keeps these places. A record on the disk would take time, and could be lost.
    """
    changes = list(log)
    applied = [min(place, len(changes)) for place in machine.power_losses_at]  # after a wipe
    machine.power_losses_at = (*applied, *[len(changes)] * (machine.power_losses - len(applied)))
    for place in reversed(machine.power_losses_at):
        changes.insert(place, ("power-loss",))
    return changes


class System:
    """The context in which a library runs.

    The simulator does not run in it. Calls of the simulator wait in `effects` until the library
    has returned, so the library cannot catch their errors, and checks use real files and clocks.
    """

    has_ended = True  # until it is complete

    def __init__(self, program: "Program", machine: "Machine") -> None:
        watch_real_calls()
        self.name, self.machine = program.name, machine
        self.effects: list[tuple[Callable[..., object], tuple[Any, ...]]] = []
        self.refusal: InputError | None = None
        self.log_handlers: list[logging.Handler] = []
        self.entropy = Random(program.random.getrandbits(64))  # noqa: S311 - seeded by the run
        self.random = NodeRandom(self.entropy.getrandbits(64))
        self.pid = self.entropy.randrange(2, 2**22)
        self.clock = ProgramClock()
        numbers, log = count(FIRST_DESCRIPTOR), program.storage.log("files")
        changes = _with_power_losses(log, machine)
        self.files = FileSystem(changes, lambda change: self.later(log.append, change), numbers)
        is_ordered = machine.connections is not None
        self.sockets = SocketTable(
            self.name, program.nodes, program._transmit, numbers, is_ordered=is_ordered
        )
        self.modules = ModuleCopies(self, tuple(program.packages))
        self.loop = NodeLoop(self)
        self._collections = machine.network.trace.events // COLLECT_EVERY
        self.has_ended = False

    @property
    def is_current(self) -> bool:
        return RUNNING.system is self

    @property
    def is_running(self) -> bool:
        return RUNNING.system is self and not self.has_ended

    def later(self, function: Callable[..., object], *arguments: Any) -> None:
        if not self.has_ended:
            self.effects.append((function, arguments))

    def collect_garbage(self) -> None:
        """Collect if it is due: at the same events in each repetition of the run."""
        due = self.machine.network.trace.events // COLLECT_EVERY
        if due > self._collections:
            self._collections = due
            gc.collect()

    def __enter__(self) -> None:
        _ONE_AT_A_TIME.acquire()
        self._was_collecting = gc.isenabled()
        gc.disable()  # finalizers would run at moments that depend on earlier runs
        self.enter()

    def __exit__(self, *_: object) -> None:
        self.leave()
        if self._was_collecting:
            gc.enable()
        _ONE_AT_A_TIME.release()

    def enter(self) -> None:
        self._outer_loop = asyncio._get_running_loop()
        asyncio._set_running_loop(self.loop)
        self.modules.show()
        FUNCTIONS.replace()
        for names, name, kind in CLASSES:
            names[name] = kind
        RUNNING.system = self

    def leave(self) -> None:
        RUNNING.system = None
        for names, name, kind in FUNCTIONS.real_classes:
            names[name] = kind
        if not _runs:
            FUNCTIONS.restore()
        self.modules.hide()
        asyncio._set_running_loop(self._outer_loop)

    def end(self) -> None:
        """Let the library clean up without any effect, after a crash or at the end of the run."""
        if not self.has_ended and RUNNING.system is None:
            self.has_ended = True
            with self:
                self.loop.end_tasks()
                self.modules.clear()
            for handler in self.log_handlers:  # all nodes and runs share the loggers
                for logger in (logging.root, *logging.root.manager.loggerDict.values()):
                    if isinstance(logger, logging.Logger):
                        logger.removeHandler(handler)

    __del__ = end
