"""The threads of one life of a node. Each is a greenlet, and runs until it waits or stalls.

The simulator's own stack is the *hub*. Each turn of a thread starts there, and the hub cannot wait.

`sys.exit` terminates only the calling thread. A crash stops all threads without running their
`finally` clauses.
"""

# ruff: noqa: ANN401 - arguments are passed on

import asyncio
import sys
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import _base
from concurrent.futures import thread as pools
from contextlib import suppress
from contextvars import Context
from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import ceil
from traceback import walk_stack
from types import FrameType
from typing import Any, NoReturn, Protocol

from greenlet import getcurrent, greenlet

from paxos_des.errors import RunawayError, raise_if_from_outside, refuse
from paxos_des.hosting.gaps import Abandoned, gap
from paxos_des.hosting.isolation.node_logging import note_logged
from paxos_des.hosting.isolation.process_settings import SETTINGS
from paxos_des.hosting.life import NodeLife
from paxos_des.hosting.plain_numbers import plain_number
from paxos_des.node.params import UNREAD_PARAMS
from paxos_des.sim.events import STALL, NemesisEvent
from paxos_des.support.unwinding import Unwinding

MAIN = "MainThread"
ADVICE = ": set threads = True in the adapter"
TURNS_MAX = 2_000
"""Turns of threads in one event. Threads that are still busy continue in a later one."""
FIRST_SLICE, LATER_SLICE = 200_000, 10_000
"""The work after which a thread that never waits lets time pass."""
STEP_COST, ROUND_COST, POLL_COST = 1, 20, 2_000
"""The work of a round of a loop that counts, of a round of another loop, and of an empty poll."""
_NAP_US, _NAP_MAX_US = 1_000, 10_000
_READS_LEFT_MIN = 100
_KILLS_MAX = 20
_FOREVER_S = 1e9
_PASS_ODDS_MAX = 0.5
_UNINTERRUPTED = ("logging", "paxos_des.hosting.imports.module_copies")
"""No thread stalls in a call from these. The level of `logging` must not change a run, and other
threads must not see half of a module."""
_ACTIVE_POOLS: Any = pools._threads_queues

Condition = Callable[[], Any]
Values = dict[int, tuple[Any, dict[str, Any]]]
"""Of one thread. By the identity of a local: itself, and its attributes."""


class _Locals(Protocol):
    """See `thread_locals`."""

    def require(self) -> None: ...
    def begin_turn(self, values: Values, *, inherits: bool) -> None: ...
    def end_turn(self) -> None: ...


class Killed(BaseException):
    """Unwinds a thread of a node that has crashed."""


class Strand:
    """Runs one `threading.Thread`."""

    greenlet: Any = None
    function: Any = None
    _thread: Any = None
    is_waiting = is_done = False
    may_stall = True
    is_essential = False  # no exception that ends it is tolerated
    waits_for = ""  # in words, while it waits
    awaited: Any = None  # a lock or a strand, if it waits for that without a timeout
    ticket = naps = kills = stalled_us = 0
    budget = FIRST_SLICE
    running_loop: Any = None
    unwinding: Unwinding | None = None

    def __init__(self, name: str, ident: int, thread: Any) -> None:
        self.name = name  # unique in this life, and the same in each repetition of the run
        self.ident = ident
        self.joiners: list[Strand] = []
        self.locals: Values = {}
        if thread is not None:
            self._adopt(thread)

    @property
    def thread(self) -> Any:
        """Its `threading.Thread`. That of a request is made on demand, as few need it."""
        if self._thread is None:
            self._adopt(threading.Thread(name=self.name, daemon=False))
        return self._thread

    def _adopt(self, thread: Any) -> None:
        thread._strand, thread._ident, thread._native_id = self, self.ident, self.ident
        self._thread, thread._started._flag = thread, True

    def leave_pools(self) -> None:
        """Keep Python from joining the thread of a pool at its own exit."""
        if self._thread is not None:
            _ACTIVE_POOLS.pop(self._thread, None)

    def calls(self) -> list[tuple[FrameType, int]]:
        """Return its frames and their lines, the innermost first."""
        frame = self.greenlet.gr_frame or (sys._getframe(1) if self.greenlet else None)
        return [*walk_stack(frame)] if frame else []


class Threads:
    """Decides which thread runs. Without `is_enabled`, only executors and `spawn` start threads."""

    def __init__(
        self, system: NodeLife, shared: _Locals, *, is_enabled: bool, stall_max_us: int
    ) -> None:
        self._system, self.is_enabled, self.stall_max_us = system, is_enabled, stall_max_us
        self._clock, self._choices, self._locals = system.clock, system.machine.choices, shared
        self.current: Strand | None = None  # None in the hub, and in `parts`
        self.turn: Strand | None = None  # None only in the hub
        self.parts: dict[Strand, None] = {}  # the calls of `call` that have not returned
        self._spare: Strand | None = None  # for the next of them
        self.alive: dict[Strand, None] = {}
        self.ready: deque[Strand] = deque()
        self.held_locks: dict[Any, tuple[Strand | None, int]] = {}
        self.errors: list[tuple[BaseException, bool]] = []  # with each: whether none is tolerated
        self.has_news = False  # like that of sockets, but only for threads that wait
        self.main: Any = None  # see `main_thread`
        self.numbers: count[int] = count(1)
        self.pool_numbers: count[int] = count()
        self.hashes = count(1)
        self._hub: Any = None
        self._is_starting = True  # until the node is first idle
        self._polled: dict[Strand, Condition] = {}
        self._watched: dict[Strand, Condition] = {}
        self._timers: list[tuple[int, int, Strand]] = []
        self._tickets, self._idents = count(1), count(2)
        self._names: dict[str, int] = {}
        self._pass_odds = 0.0

    def main_thread(self) -> Any:
        if self.main is None:
            self.main = threading.Thread(name=MAIN, daemon=False)
        return self.main

    def spawn(self, function: Callable[[], object], name: str) -> Strand:
        """Call a function in a new thread. With the name `MAIN`, that is the main thread."""
        return self._add(name, function, self.main_thread() if name == MAIN else None)

    def start(self, thread: Any) -> Strand:
        """Stand for `Thread.start`."""
        # A name of the library's may hold an address. So choices name a thread by its code.
        code = getattr(thread, "function", None) or getattr(thread, "_target", None)
        kind = str(getattr(code, "__name__", type(thread).__name__))
        if thread._context is not None:
            return self._add(kind, partial(thread._context.run, thread.run), thread)
        return self._add(kind, thread.run, thread)

    def _add(self, kind: str, function: Callable[[], object], thread: Any) -> Strand:
        """Let a new thread have its first turn after those that are ready."""
        if self._system.has_ended:
            self.kill()
        if not self._names:
            self._pass_odds = min(self._choices.system_odds("thread"), _PASS_ODDS_MAX)
            self._locals.require()
        number = self._names[kind] = self._names.get(kind, 0) + 1
        ident = 1 if thread is not None and thread is self.main else next(self._idents)
        strand = Strand(kind if number == 1 else f"{kind}#{number}", ident, thread)
        strand.greenlet, strand.function = greenlet(self._run, self._hub), function
        if unread := UNREAD_PARAMS.get(None):  # a new thread has no context variables
            strand.greenlet.gr_context = Context()
            strand.greenlet.gr_context.run(UNREAD_PARAMS.set, unread)
        self.alive[strand] = None
        self.ready.append(strand)
        return strand

    def _run(self, function: Callable[[], object]) -> None:
        me: Any = self.current
        me.leave_pools()
        try:
            function()
        except Killed, Abandoned:
            pass
        except BaseException as error:
            raise_if_from_outside(error)
            if not self._system.has_ended:
                if isinstance(error, RunawayError):
                    raise
                self._on_error(me, error)
        finally:
            if me.unwinding is not None:
                me.unwinding.close()
            self._remove(me)

    def _on_error(self, me: Strand, error: BaseException) -> None:
        is_main = me.is_essential or me.ident == 1
        if isinstance(error, SystemExit):
            if is_main and (error.code or self._system.has_failed_fsync):
                self.errors.append((error, True))
        elif is_main or not self._system.hosts(threading.excepthook.__module__ or ""):
            self.errors.append((error, is_main))
        else:  # the library deals with it
            note_logged(error)
            hooked = type(error), error, error.__traceback__, me.thread
            try:
                threading.excepthook(threading.ExceptHookArgs(hooked))
            except Exception as other:  # noqa: BLE001 - the hub raises it
                self.errors.append((other, False))

    def _remove(self, strand: Strand) -> None:
        strand.is_done = True
        strand._thread = strand.function = strand.running_loop = None
        self.alive.pop(strand, None)
        for joiner in strand.joiners:
            self.wake(joiner)

    # What the hub calls.

    def call(self, function: Callable[[], object]) -> None:
        """Call a function as a part of the hub's thread, on a stack of its own, so that it can
        `park`. It may block only in a node that has other threads. The hub gets its exceptions.
        The running loop is that of the hub, and stays as the function has set it.
        """
        strand, self._spare, hub = self._spare, None, getcurrent()
        if strand is None or strand.greenlet.parent is not hub:
            strand = Strand(MAIN, 1, None)
            strand.greenlet = greenlet(_serve)
            strand.greenlet.switch()
        strand.greenlet.gr_context = hub.gr_context
        self.parts[strand], self._hub = None, hub
        self._run_part(strand, strand.greenlet.switch, function)

    def _run_part(self, strand: Strand, switch: Callable[..., object], *arguments: Any) -> None:
        self.turn, has_returned = strand, False
        try:
            has_returned = switch(*arguments) is True
        finally:
            self.turn = None
            if has_returned:
                self._spare, strand.greenlet.gr_context, strand.running_loop = strand, None, None
            if has_returned or strand.greenlet.dead:
                del self.parts[strand]

    def resume(self, strand: Strand) -> None:
        self._give_turn(strand, asyncio._get_running_loop())

    def work(self) -> int:
        """Give turns to threads until all wait, and return how many. `ready` has the busy ones."""
        system, ready, timers = self._system, self.ready, self._timers
        outer_loop, turns = asyncio._get_running_loop(), 0
        while turns < TURNS_MAX and not (system.refusal or self.errors or system.has_exited):
            while timers and timers[0][0] <= self._clock.steady_us:
                _, ticket, strand = heappop(timers)
                if strand.ticket == ticket:
                    self.wake(strand)
            if system.has_news or self.has_news:
                system.has_news = self.has_news = False
                self._wake_those(self._polled)
            if not ready and self._watched:
                self._wake_those(self._watched)
            if not ready:
                break
            turns += 1
            self._give_turn(ready.popleft() if len(ready) == 1 else self._choose(), outer_loop)
        self._is_starting = False
        return turns

    def _wake_those(self, conditions: dict[Strand, Condition]) -> None:
        for strand in [one for one, until in conditions.items() if until()]:
            self.wake(strand)

    def _choose(self) -> Strand:
        """Return who goes next. By default, that is the thread that has waited longest."""
        ready, system = self.ready, self._system
        if self._pass_odds or self._choices.has_keys((system.name,)):
            for _ in range(len(ready) - 1):
                if not system.choose("thread", ready[0].name, 2, self._pass_odds):
                    break
                ready.rotate(-1)
        return ready.popleft()

    def _give_turn(self, strand: Strand, outer_loop: Any, *error: type[BaseException]) -> None:
        own = strand.greenlet
        hub = self._hub = own.getcurrent()
        if own.parent is not hub:
            try:
                own.parent = hub
            except ValueError:
                gap("threads in a run that has moved to another real thread")
        _set_loop(strand.running_loop)
        if strand in self.parts:
            try:
                self._run_part(strand, own.throw if error else own.switch, *error)
            finally:
                _set_loop(outer_loop)
            return
        self.current = self.turn = strand
        self._locals.begin_turn(strand.locals, inherits=strand.ident == 1)
        try:
            own.throw(*error) if error else own.switch(strand.function)
        finally:
            self._locals.end_turn()
            if strand.is_done:
                strand.locals.clear()
            self.current = self.turn = None
            _set_loop(outer_loop)

    def next_timer_us(self) -> int | None:
        timers = self._timers
        while timers and timers[0][2].ticket != timers[0][1]:
            heappop(timers)
        return timers[0][0] if timers else None

    def end(self) -> None:
        """Unwind all threads. Meanwhile, each statement of a hosted package raises `Killed`."""
        was_disabled, _base.LOGGER.disabled = _base.LOGGER.disabled, True
        try:
            for strand in [*self.parts, *self.alive]:
                strand.leave_pools()
                with suppress(Killed, Abandoned, RunawayError):
                    self._give_turn(strand, asyncio._get_running_loop(), Killed)
                self._remove(strand)  # it may never have had a turn
        finally:
            _base.LOGGER.disabled, self._hub, self.main = was_disabled, None, None
            self._spare = None
            for held in (self.ready, self._polled, self._watched, self._timers, self.errors):
                held.clear()

    # What threads call.

    def running(self, what: str) -> Strand:
        """Return the present thread. In the hub, `what` is not simulated."""
        if self._system.has_ended:
            self.kill()
        if self.turn is None or not self._names:
            gap(what, "" if self.is_enabled else ADVICE)
        return self.turn

    def kill(self) -> NoReturn:
        me = self.turn
        if me is not None:
            me.kills += 1
            if me.kills == _KILLS_MAX:  # code outside the hosted packages catches everything
                SETTINGS.will_change("sys.settrace")
                frames = [frame for frame, _ in me.calls()]
                me.unwinding = Unwinding([one for one in frames if one.f_globals is not globals()])
        raise Killed

    def deadline_us(self, timeout: float | None) -> int | None:
        """Return when a timeout is over. Like a real one, it is a little late."""
        if (timeout := plain_number(timeout)) is None or timeout > _FOREVER_S:
            return None
        return self._clock.steady_us + (ceil(timeout * 1e6) + 1 if timeout > 0 else 0)

    def wait(
        self,
        what: str,
        deadline_us: int | None = None,
        until: Condition | None = None,
        *,
        needs_news: bool = True,
    ) -> bool:
        """Wait for `wake`, for the deadline, or until a condition holds. The hub tests that after
        news of sockets; without `needs_news`, whenever all threads wait.

        Return False at once if the deadline has passed.
        """
        if deadline_us is not None and deadline_us <= self._clock.steady_us:
            return False
        me = self.running(what)
        me.budget, me.naps, me.stalled_us = FIRST_SLICE, 0, 0
        if until is not None:
            (self._polled if needs_news else self._watched)[me] = until
        self._suspend(me, what, deadline_us)
        return True

    def wait_until(self, what: str, timeout: float | None, until: Condition) -> Any:
        """Return the first true result of a function of sockets, or its last one."""
        deadline_us = self.deadline_us(timeout)
        while not (found := until()) and self.wait(what, deadline_us, until):
            pass
        return found

    def wake(self, strand: Strand) -> None:
        if strand.is_waiting:
            strand.is_waiting, strand.ticket = False, 0
            self._polled.pop(strand, None)
            self._watched.pop(strand, None)
            self.ready.append(strand)

    def freeze(self, strand: Strand) -> None:
        """Give another thread no further turn."""
        self.wake(strand)
        if strand in self.ready:
            self.ready.remove(strand)
        strand.waits_for, strand.awaited = "the end of its process", None

    def give_way(self) -> None:
        """Let the threads that are ready have their turns."""
        if self.current is not None:
            self.ready.append(me := self.running(""))
            self._switch(me)

    def park(self) -> None:
        """Wait for `resume`, in a function of `call`."""
        if self._system.has_ended:
            self.kill()
        assert self.turn in self.parts
        self._switch(self.turn)

    def _suspend(self, me: Strand, what: str, deadline_us: int | None) -> None:
        me.is_waiting, me.waits_for = True, what
        if deadline_us is not None:
            me.ticket = next(self._tickets)
            heappush(self._timers, (deadline_us, me.ticket, me))
        self._switch(me)

    def _switch(self, me: Strand) -> None:
        loop = me.running_loop = asyncio._get_running_loop()
        if loop is None:
            self._hub.switch()
            return
        if (task := asyncio.current_task(loop)) is not None:
            asyncio._leave_task(loop, task)  # a real thread has only one
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(None, None)
        try:
            self._hub.switch()
        finally:
            sys.set_asyncgen_hooks(*hooks)
            if task is not None:
                asyncio._set_running_loop(loop)
                asyncio._enter_task(loop, task)

    def sleep(self, seconds: float) -> None:
        if not (seconds := plain_number(seconds)) >= 0:
            message = "sleep length must be non-negative"
            refuse(ValueError(message))
        if not seconds:
            self.give_way()
            self.spin(POLL_COST)
        deadline_us = self.deadline_us(seconds)
        while self.wait("a blocking time.sleep", deadline_us):
            pass

    def spin(self, cost: int = POLL_COST) -> None:
        """Count work. A thread that only polls or computes lets time pass, or waits for news."""
        me = self.current
        if me is None:
            return
        me.budget -= cost
        if me.budget < 0 or self._clock._reads_left < _READS_LEFT_MIN:
            self.running("")
            me.budget, me.naps, me.stalled_us = LATER_SLICE, me.naps + 1, 0
            nap_us = min(_NAP_US * (1 + me.naps // 8), _NAP_MAX_US)
            self._polled[me] = _always
            self._suspend(me, "a busy loop", self._clock.steady_us + nap_us)

    def stall(self, line: str) -> None:
        """Let the operating system take the processor from a thread, before a line."""
        if self._system.has_ended:
            self.kill()
        me = self.current
        if me is None or not me.may_stall or _is_uninterrupted():
            return
        name, left_us = self._system.name, self.stall_max_us - me.stalled_us
        if self._is_starting:  # no time may pass, or requests would meet half of a library
            if self.ready and self._choices.stall(name, "switch", line, 1):
                self.give_way()
        elif stall_us := self._choices.stall(name, "stall", line, left_us):
            me.stalled_us += stall_us
            is_inside = any(holder is me for holder, _ in self.held_locks.values())
            machine = self._system.machine
            stalled: list[Any] = machine.roster.half_changed if is_inside else []
            stalled.append(machine)
            try:
                self._stand_still(me, line, stall_us)
            finally:
                stalled.remove(machine)

    def delay_job(self, behaviour: str, name: str, before: str) -> None:
        """Let time pass in the thread of a job: see `loop_functions`."""
        system, me = self._system, self.current
        system.hosted.may_stall = True
        # Not in the first event, or requests would meet half of a library.
        if me is None or system.has_ended or system.event == 1:
            return
        if stall_us := self._choices.stall(system.name, behaviour, name, self.stall_max_us):
            self._stand_still(me, before, stall_us)

    def _stand_still(self, me: Strand, before: str, stall_us: int) -> None:
        detail = {"thread": me.name, "before": before, "for_us": stall_us}
        self._system.later(self._system.machine.record, NemesisEvent, (None, STALL, detail))
        self._suspend(me, "a stall", self._clock.steady_us + stall_us)


def _serve() -> None:
    """Call the functions of `Threads.call`. Between them, it must not keep a node alive."""
    while True:
        getcurrent().parent.switch(True)()  # noqa: FBT003 - it has returned


def _set_loop(loop: Any) -> None:
    if asyncio._get_running_loop() is not loop:  # setting it takes a system call
        asyncio._set_running_loop(loop)


def _always() -> bool:
    return True


def _is_uninterrupted() -> bool:
    frame: FrameType | None = sys._getframe(2)
    while frame is not None:  # the module first, as each use of `f_code` is an audit event
        is_inside = frame.f_globals.get("__name__") in _UNINTERRUPTED
        if is_inside and frame.f_code.co_name in ("load", "handle"):
            return True
        frame = frame.f_back
    return False
