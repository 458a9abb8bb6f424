"""The SimPy events that `Node.receive` and `Node.sleep` return.

They join the node's environment only when they are first used as events, so a node that merely
yields them from `run` or `start_process` never needs an environment.
"""

from collections.abc import Generator
from typing import Any, NamedTuple, Self

from simpy import Event


class _SetByBinding:
    """An attribute whose first use binds the event to its node's environment, which sets it."""

    def __set_name__(self, _: type, name: str) -> None:
        self._name = name

    def __get__(self, wait: "WaitEvent | None", _: type) -> object:
        if wait is None:
            return self
        wait.node.host.open_env().bind(wait)
        return getattr(wait, self._name)


class WaitEvent(Event):
    """An event that is also a named tuple of its arguments."""

    _ok = True
    node: Any = None
    is_bound = False  # it has joined the node's environment
    is_reusable = False  # yielding it again starts a new wait
    env: Any = _SetByBinding()
    callbacks: Any = _SetByBinding()

    __init__ = object.__init__

    def __await__(self) -> Generator[Any, Any, Any]:
        return (yield self)

    def __eq__(self, other: object) -> bool:
        """Compare by identity in a simulation, as conditions require, and otherwise by value."""
        if isinstance(other, WaitEvent) and self._is_simulated() and other._is_simulated():
            return self is other
        return super().__eq__(other)

    __ne__ = object.__ne__

    def __hash__(self) -> int:
        return super().__hash__()

    def __repr__(self) -> str:
        return super(Event, self).__repr__()

    def _is_simulated(self) -> bool:
        return hasattr(getattr(self.node, "host", None), "open_env")


class _ReceiveArguments(NamedTuple):
    types: tuple[type, ...]
    timeout: float | None


class _SleepArguments(NamedTuple):
    after: float
    up_to: float | None


class Receive(WaitEvent, _ReceiveArguments):
    """What a process waits for: see `Node.receive`."""

    expiry: Event | None = None  # implements `timeout` in the node's environment

    def cancel(self) -> None:
        """Do nothing. Unlike `Store.get`, a `receive` that nobody waits for takes no message."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()


class Sleep(WaitEvent, _SleepArguments):
    """What a process waits for: see `Node.sleep`."""

    _value = None  # like a timeout, it is triggered from the start
