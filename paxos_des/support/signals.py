"""Keeps signal handlers apart from the node that they interrupt.

Python runs a handler in the middle of any code. There, it would get the node's rules and simulated
clocks, and the node could catch its exception, or fail because of it.
"""

import _signal  # type: ignore[import-not-found] # `signal` takes ten times as long, for its enums
import threading
from collections.abc import Callable
from contextvars import ContextVar
from functools import partial
from itertools import compress
from traceback import walk_stack
from types import FrameType

from paxos_des.names import is_of_package
from paxos_des.program_hooks import program_hooks

IN_SIGNAL_HANDLER = ContextVar("in_signal_handler", default=False)
_NUMBERS: tuple[int, ...] = tuple(_signal.valid_signals())
_SWITCHES = frozenset(("__enter__", "__exit__", "enter", "leave"))
"""Methods of this package that replace functions and streams. They must not be left half done."""


class Signals:
    """A context that ends with the exception of a signal handler, even if a node has caught it.
    `stop` is called when there is one.
    """

    def __init__(self, stop: Callable[[], object] = bool) -> None:
        self.error: BaseException | None = None
        self._stop = stop
        self._replaced: list[tuple[int, object, object]] = []

    def __enter__(self) -> None:
        if threading.current_thread() is not threading.main_thread():  # only that runs handlers
            return
        try:
            for number in compress(_NUMBERS, map(callable, map(_signal.getsignal, _NUMBERS))):
                handler = _signal.getsignal(number)
                replacement = partial(self._handle, handler)
                self._replaced.append((number, handler, replacement))
                _signal.signal(number, replacement)
        except BaseException:  # of a handler that was not yet replaced
            self._restore()
            raise

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        try:
            self._restore()
        except BaseException:  # of a handler that is restored already
            self._restore()
            raise
        raised, self.error = self.error, None
        if raised is not None and raised is not error:
            raise raised

    def _restore(self) -> None:
        for number, handler, replacement in self._replaced:
            if _signal.getsignal(number) is replacement:
                _signal.signal(number, handler)
        self._replaced.clear()

    def _handle(self, handler: Callable[..., object], number: int, frame: FrameType | None) -> None:
        stack = [one for one, _ in walk_stack(frame)] if frame else []
        must_wait = any(
            one.f_code.co_name in _SWITCHES and is_of_package(package_of(one)) for one in stack
        )
        token = IN_SIGNAL_HANDLER.set(True)
        try:
            program_hooks().call_outside(partial(handler, number, frame), is_switching=must_wait)
        except BaseException as error:
            if not self._replaced or (not must_wait and _is_at_prompt(stack)):
                raise
            self.error = self.error or error
            self._stop()
            if not must_wait:
                raise
        finally:
            IN_SIGNAL_HANDLER.reset(token)


def package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_at_prompt(stack: list[FrameType]) -> bool:
    """Return whether a debugger waits for a command. There, Ctrl-C only ends that command."""
    return any(one.f_code.co_name == "interaction" and package_of(one) == "pdb" for one in stack)
