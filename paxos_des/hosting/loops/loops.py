"""The event loops of one life of a node: who runs them, and on which one the adapter's code runs.

A loop that the library does not run itself is *kept* running, as if the program ended with
`run_forever`. Without `threads`, the adapter and all these loops share the main thread. There, the
loop is *lent* to a plain `main` or `on_request`: it counts as running, so that they can create
tasks, until they take control of a loop.
"""

# ruff: noqa: ANN401 - arguments are passed on

import asyncio
from asyncio import _get_running_loop, _set_running_loop
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial, reduce
from socket import SOCK_DGRAM
from typing import Any

from paxos_des.hosting.gaps import gap
from paxos_des.hosting.life import NodeLife
from paxos_des.hosting.loops.event_loop import NodeLoop
from paxos_des.hosting.network.sockets import SocketTable
from paxos_des.hosting.threads.threads import ADVICE, Strand, Threads

_EVENTS = vars(asyncio.events)
_WAIT = "an event of asyncio"


class _Loan:
    """The right of a handler or an import to take control. `undo` gives the loop back."""

    def __init__(self, *, is_import: bool) -> None:
        self.is_import = is_import
        self.undo: ExitStack | None = None


class Loops:
    """Its methods for the hub are those that a `Program` calls in each event."""

    def __init__(self, system: NodeLife) -> None:
        self._system, self._threads = system, system.owned[Threads]
        self.all: list[NodeLoop] = []
        self.current: dict[int, Any] = {}  # by thread: what `set_event_loop` has set
        self.task_count = 0
        self.rounds_left = 0  # in this event
        self._requests: deque[tuple[Callable[[], object], bool]] = deque()  # see `request`
        self._owned: dict[NodeLoop, None] = {}  # those that the main thread has set or run
        self._loans: dict[Strand | None, _Loan] = {}
        self._parked: dict[Strand, Callable[[], object]] = {}  # until when, in the main thread
        self._lent: NodeLoop | None = None  # the running loop of the hub, if that is up to date
        self._keeper: Strand | None = None
        self._imports = 0  # those that have taken control
        self._is_in_request = False
        self._state: tuple[Any, Any] = None, None  # the running loop and the policy, when not there

    def swap(self) -> None:
        """Exchange the global state of asyncio, on entering and on leaving the node."""
        loop, policy = self._state
        self._state = (running := _get_running_loop()), _EVENTS["_event_loop_policy"]
        _EVENTS["_event_loop_policy"] = policy
        if loop is not running:
            _set_running_loop(loop)

    # The adapter's code.

    def own(self) -> NodeLoop:
        """Return the loop that the main thread runs, or else the last one that it has used."""
        for loop in self._owned:
            if loop.runner is not None:
                return loop
        if not self._owned:
            self._owned[NodeLoop()] = None
        return next(reversed(self._owned))

    def note_use(self, loop: Any) -> None:
        """Note that this thread sets or runs a loop."""
        strand = self._threads.current
        if isinstance(loop, NodeLoop) and (strand is None or strand.ident == 1):
            self._lent = None
            self._owned.pop(loop, None)
            if not loop.is_closed():
                self._owned[loop] = None

    def note_closed(self, loop: NodeLoop) -> None:
        self._lent = None
        self._owned.pop(loop, None)

    def create_task(self, coroutine: Any) -> asyncio.Task[Any]:
        self._keep(loop := self.own())
        task: asyncio.Task[Any] = loop.create_task(coroutine)
        loop.of_handlers.add(task)
        return task

    def call_handler(self, handler: Callable[[], object]) -> None:
        """Call `main` or `on_request`, in the main thread. Afterwards, its loops go on."""
        if self._threads.is_enabled:
            handler()
        else:
            self._lend_own()
            self._lend(handler, _Loan(is_import=False))
        self._keep_owned()

    def _keep_owned(self) -> None:
        for loop in self._owned:
            if not loop.was_stopped:
                self._keep(loop)

    @contextmanager
    def as_new_process(self) -> Iterator[None]:
        """Let a script start without a current loop, unless the adapter has set one."""
        if _get_running_loop() is not None:  # it is only lent
            self.take_control()
            self.current[1] = None
        self.current.setdefault(1, None)
        try:
            yield
        finally:
            if self.current.get(1) is None:
                self.current.pop(1, None)

    def call_import(self, load: Callable[[], Any]) -> Any:
        """Let a module run a loop, as it could before the adapter's coroutine has started."""
        return self._lend(load, _Loan(is_import=True))

    def _lend(self, function: Callable[[], Any], loan: _Loan) -> Any:
        me = self._threads.turn
        if (outer := self._loans.get(me)) is not None and outer.is_import:
            return function()
        self._loans[me] = loan
        try:
            return function()
        finally:
            if outer is None:
                del self._loans[me]
            else:
                self._loans[me] = outer
            if loan.undo is not None:
                loan.undo.close()

    def take_control(self, *, is_to_run: bool = False) -> bool:
        """Let no loop count as running, if it is only lent. Return whether it was."""
        threads = self._threads
        if is_to_run and self._system.has_ended:
            threads.kill()
        if threads.turn is None:
            return gap("control of an event loop in tick", ADVICE) if is_to_run else False
        loan, loop = self._loans.get(threads.turn), _get_running_loop()
        if loan is not None and loan.undo is None:
            loan.undo, self._lent = ExitStack(), None
            if loan.is_import:
                self._imports += 1
                loan.undo.callback(self._end_import)
            if isinstance(loop, NodeLoop):
                if loop.runner is threads.turn:
                    loan.undo.enter_context(loop.interrupted())
                    self.current[1 if threads.current is None else threads.current.ident] = loop
                else:
                    loan.undo.callback(self._lend_own)
                _set_running_loop(None)
        return loan is not None and threads.current is None and _get_running_loop() is None

    def accepts_requests(self) -> bool:
        """Not while an import runs a loop: they would meet half of the module. But an import that
        waits with an open port may be serving for good.
        """
        if not self._imports:
            return True
        return not any(loop._ready for loop in self.all) and any(
            one.state == "listening" or (one.kind == SOCK_DGRAM and one.local[1])
            for one in self._system.owned[SocketTable].by_number.values()
        )

    def _end_import(self) -> None:
        self._imports -= 1
        if _get_running_loop() is not None:
            self._keep_owned()

    def _lend_own(self) -> None:
        self._lent = None
        _set_running_loop(loop := self.own())
        self.current[1] = loop

    # Waiting.

    def wait(self, until: Callable[[], object]) -> None:
        threads = self._threads
        while not until():
            if threads.current is None:
                self._park(until)
            else:
                threads.wait(_WAIT, None, until, needs_news=False)

    def wait_for_work(self, loops: Callable[[], list[NodeLoop]]) -> None:
        """Let others run between two rounds of some loops."""
        threads = self._threads

        def has_work() -> bool:
            return any(loop.has_work() for loop in loops())

        if threads.current is None:
            self._park(has_work)
        elif has_work():
            threads.sleep(0)
        else:
            due_us = reduce(_earlier, [loop.next_timer_us() for loop in loops()], None)
            threads.wait(_WAIT, due_us, has_work, needs_news=False)

    def _park(self, until: Callable[[], object]) -> None:
        me: Any = self._threads.turn
        self._parked[me] = until
        try:
            self._threads.park()
        finally:
            del self._parked[me]

    def _keep(self, loop: NodeLoop) -> None:
        if loop.is_kept:
            return
        loop.is_kept, loop.was_stopped = True, False
        if self._threads.is_enabled and self._keeper is None:
            self._keeper = self._threads.spawn(self._run_keeper, "asyncio")
        self.note_change()

    def _kept(self) -> list[NodeLoop]:
        return [loop for loop in self._owned if loop.is_kept and loop.runner is None]

    def _run_keeper(self) -> None:
        while True:
            for loop in self._kept():
                if loop.is_kept and loop.runner is None:  # an earlier one may have blocked
                    _set_running_loop(loop)
                    loop.run_kept(lambda _: False)
            self.wait_for_work(self._kept)

    def note_change(self) -> None:
        """Note that other loops may be kept now, or that another one is the adapter's."""
        self._lent = None
        if self._keeper is not None and self._keeper.waits_for == _WAIT:
            self._threads.wake(self._keeper)

    # What the hub calls without `threads`.

    @property
    def is_blocked(self) -> bool:
        """Whether the main thread waits for another one, so that nothing else can run in it."""
        return len(self._threads.parts) > len(self._parked)

    def request(self, handler: Callable[[], object], is_plain: bool) -> None:  # noqa: FBT001
        """Call `on_request` once the main thread is free. A plain one waits for that before it."""
        self._requests.append((handler, is_plain))
        self._start_requests()

    def run_rounds(self) -> bool:
        """Run the callbacks and requests that are due, and return whether there are others."""
        threads, is_idle = self._threads, not (self._parked or self._requests)
        self.rounds_left -= 1
        if not is_idle:
            self._start_requests()
            for strand in list(self._parked):
                if not self.is_blocked and self._parked[strand]():
                    threads.resume(strand)
        for loop in [*self._owned]:
            if not loop.is_idle() and self._may_keep(loop):
                if loop is not self._lent:
                    self._lent = None
                    _set_running_loop(loop)
                threads.call(partial(loop.run_kept, self._goes_on))
                is_idle = False
        if self._lent is None:  # for `tick`
            self._lent = self.own()
            _set_running_loop(self._lent)
        return not is_idle and self.is_busy()

    def _goes_on(self, loop: NodeLoop) -> bool:
        """Whether the next round can follow at once, as nothing else could come between."""
        system = self._system
        if not loop._ready or self.rounds_left <= 0 or system.refusal or len(self._owned) > 1:
            return False
        if self._threads.alive or self._parked or self._requests:
            return False
        self.rounds_left -= 1
        system.has_news = False
        return True

    def _may_keep(self, loop: NodeLoop) -> bool:
        is_blocked = self._threads.parts and self.is_blocked
        return loop.is_kept and loop.runner is None and not is_blocked

    def is_busy(self, *, polls: bool = True) -> bool:
        if self._threads.parts or self._requests:
            if self.is_blocked:
                return False
            if self._may_start_request() or any(until() for until in self._parked.values()):
                return True
        for loop in self._owned:
            if (loop._ready or (polls and loop.has_events())) and self._may_keep(loop):
                return True
        return False

    def _may_start_request(self) -> bool:
        if not self._requests or self.is_blocked or not self.accepts_requests():
            return False
        return not (self._is_in_request and self._requests[0][1])

    def _start_requests(self) -> None:
        while self._may_start_request():
            handler, is_plain = self._requests.popleft()
            if is_plain:
                self._threads.call(partial(self._call_plain, handler))
            else:
                handler()

    def _call_plain(self, handler: Callable[[], object]) -> None:
        self._is_in_request = True
        try:
            self.call_handler(handler)
        finally:
            self._is_in_request = False

    def next_timer_us(self) -> int | None:
        """Return when the main thread has to run a loop. Other threads have their own timeouts."""
        first = None
        for loop in () if self._threads.parts and self.is_blocked else self.all:
            if loop._scheduled and (loop.runner in self._parked or self._may_keep(loop)):
                first = _earlier(first, loop.next_timer_us())
        return first

    # Errors, and the end.

    def take_errors(
        self, may_stay_open: Callable[..., bool]
    ) -> list[tuple[BaseException, bool | None]]:
        """See `NodeLoop.take_errors`."""
        errors = []
        for loop in [*self.all]:
            errors += loop.take_errors(may_stay_open)
            if loop._closed and not loop.tasks:
                self.all.remove(loop)
        return errors

    def cancel_callbacks(self) -> None:
        """Let a round that waits in a callback go no further, when its thread is unwound."""
        self._requests.clear()
        for loop in self.all:
            for handle in loop._ready if loop.runner is not None else ():
                handle.cancel()

    def end_tasks(self) -> None:
        for loop in self.all[:]:
            _set_running_loop(loop)
            loop.end_tasks()


def _earlier(one_us: int | None, other_us: int | None) -> int | None:
    return other_us if one_us is None else one_us if other_us is None else min(one_us, other_us)
