"""Decides the `OpenErrors` of a node when the run has ended.

The end may have come just before the library would deal with one. So the node goes on alone for a
while, first with its timers, and then with its connections reset. Nothing of that is in the trace.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from paxos_des.errors import AT_END, RunawayError, describe_exception
from paxos_des.hosting.system import System
from paxos_des.hosting.threads.open_errors import follows_from
from paxos_des.node.runtime.error_details import details_of
from paxos_des.sim.events import ErrorEvent
from paxos_des.support.own_errors import raise_unless_users

if TYPE_CHECKING:
    from paxos_des.hosting.program import Program

OVERTIME_US, EVENTS_MAX = 60_000_000, 1_000
"""The limits of each of the two parts."""
_BUSY_EVENTS = 50
"""An event after which the library is still busy counts as so many."""


class Overtime:
    """Call `judge` once."""

    def __init__(self, program: "Program", system: System) -> None:
        self._program, self._system = program, system
        self._open = system.open_errors.all()
        self._ended_us = system.machine.now_us()
        self._lost: list[BaseException] = []  # they would have ended the run
        self._is_busy = False

    def judge(self) -> None:
        """Add the first error to the trace that the library does not deal with."""
        system = self._system
        self._go_on(system.streams.release)
        if not self._lost:
            self._go_on(self._reset_connections)
            self._lost.clear()  # a reset may have ended the task that was about to ask
        for error in (self._lost or self._open)[:1]:
            handler, text, calls = describe_exception(error, (system.kind,))
            details = details_of(error, (system.kind,), is_at_end=True)
            system.machine.record(
                ErrorEvent, ("no-exceptions", handler, text + AT_END, calls, details)
            )

    def _reset_connections(self) -> None:
        for peer in self._program.peers:
            self._system.streams.reset(peer)

    def _go_on(self, handler: Callable[[], object]) -> None:
        system, events = self._system, 0
        system.overtime_us += 1
        end_us = system.overtime_us + OVERTIME_US
        while self._open and events < EVENTS_MAX and not (self._lost or system.refusal):
            system.machine.handle(partial(self._run_event, handler))
            now_us = self._ended_us + system.overtime_us
            due_us = self._program._next_wake_us(now_us, is_busy=self._is_busy)
            if due_us is None or due_us > self._ended_us + end_us:
                return
            system.overtime_us += max(1, due_us - now_us)
            handler, events = bool, events + (_BUSY_EVENTS if self._is_busy else 1)

    def _run_event(self, handler: Callable[[], object]) -> None:
        try:
            self._is_busy = self._program._run_library(handler, ())
        except RunawayError:
            raise
        except BaseException as error:  # noqa: BLE001 - a new one is not of this run
            raise_unless_users(error)
            self._is_busy = True
            self._lost = [one for one in self._open if follows_from(error, one)]
        self._open = [*filter(self._system.open_errors.has_led_to_one, self._open)]
