"""Connects the `receive` events of a node's environment to its inbox.

A `receive` takes a message only while something waits for it, and only once the events that are
already triggered have been processed. So no message is lost to a race that is already decided, or
to a process that is about to be interrupted.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any

from simpy import Event
from simpy.events import PENDING, Condition, Process, Timeout

from paxos_des.node import Receive, Sleep
from paxos_des.node.runtime.inbox import Received, timeout_seconds
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.runtime.timers import Timer


def waiters_of(event: Event) -> list[Callable[..., None]]:
    """Return the callbacks that wait for an event, directly or through undecided conditions."""
    waiters = []
    for callback in event.callbacks or ():
        owner = getattr(callback, "__self__", None)
        if not isinstance(owner, Condition):
            waiters.append(callback)
        elif owner is not event and owner._value is PENDING:
            waiters += waiters_of(owner)
    return waiters


def is_awaited(event: Event) -> bool:
    """Return whether an event has waiters, without listing them: each step asks this."""
    for callback in event.callbacks or ():
        owner = getattr(callback, "__self__", None)
        if type(owner) is Process or not isinstance(owner, Condition):
            return True
        if owner is not event and owner._value is PENDING and is_awaited(owner):
            return True
    return False


class _Expiry(Timeout):
    """Ends a `receive`. Unlike `env.timeout`, it is always given in seconds."""


class Receives:
    """The `receive` events that may have waiters, by `id`. Others are not referenced here."""

    def __init__(self, runtime: Runtime, process_event: Callable[[Event], None]) -> None:
        self._runtime, self._process_event = runtime, process_event
        self.new: dict[int, Receive] = {}  # the inbox may already hold a message for these
        self.listening: dict[int, Receive] = {}  # the inbox passes arriving messages to these

    def bind(self, receive: Receive) -> None:
        inbox = self._runtime.inbox or self._runtime.open_inbox()
        if receive.types not in inbox.checked_types:
            inbox.note_wanted(receive)
        self.new[id(receive)] = receive
        if receive.timeout is not None:
            seconds = timeout_seconds(receive.timeout, self._runtime.roster)
            expiry = receive.expiry = _Expiry(receive.env, seconds * receive.env.units_per_second)
            expiry.callbacks.append(partial(self._expire, receive))

    def take_over_waiters(self, receive: Receive) -> None:
        """Adopt the plain processes that wait for a `receive` which the node has triggered itself.
        Only SimPy can resume them with an arbitrary value or an exception.
        """
        waiting = self._runtime.open_inbox().waiting
        for timer, (wanted, resume) in tuple(waiting.items()):
            if wanted is receive and type(timer) is Timer:
                del waiting[timer]
                self._runtime.cancel_timer(timer)
                receive.is_reusable = True
                resume(receive)

    def note_yielded(self, event: Event) -> None:
        """Reactivate each `receive` within an event, in case it has lost an earlier race."""
        parts: tuple[Any, ...] = event._events if isinstance(event, Condition) else (event,)
        for part in parts:
            if type(part) is Receive:
                if id(part) not in self.listening:
                    self.new[id(part)] = part
            elif type(part) is not Timeout and part is not event:
                self.note_yielded(part)

    def has_message_to_beat(self, event: Event) -> bool:
        """Return whether an event is a timeout that races a `receive` whose message has arrived."""
        inbox = self._runtime.inbox
        if inbox is None or not isinstance(event, (Timeout, Sleep)):
            return False
        rivals = waiters_of(event)
        for receive in self.new.values():
            waiters = waiters_of(receive) if inbox.oldest_queue(receive) else ()
            if any(event is receive.expiry or waiter in rivals for waiter in waiters):
                return True
        return False

    def deliver_kept(self) -> bool:
        """Deliver the oldest message in the inbox that is waited for; return whether one was."""
        inbox = self._runtime.inbox
        assert inbox is not None
        first, first_arrival = None, inf
        for receive in self.new.values():
            kept = inbox.oldest_queue(receive)
            if kept and kept[0][0] < first_arrival and is_awaited(receive):
                first, first_arrival = receive, kept[0][0]
        if first is not None:
            self._complete(first, inbox.take(first))
        return first is not None

    def drop_abandoned(self) -> None:
        """Stop listening for the events that have lost a race, or whose process was interrupted."""
        abandoned = []
        for key, receive in self.listening.items():
            if not is_awaited(receive):
                abandoned.append(key)
        for key in abandoned:
            del self.listening[key], self._runtime.open_inbox().waiting[key]

    def listen(self) -> bool:
        """Let the new events listen. Return False if one takes a message from the inbox instead."""
        inbox = self._runtime.inbox
        assert inbox is not None
        if inbox._kept and self.deliver_kept():
            return False
        for key, receive in self.new.items():
            if is_awaited(receive):
                self.listening[key] = receive
                inbox.waiting[key] = receive, partial(self._complete, receive)
        self.new.clear()
        return True

    def _expire(self, receive: Receive, _: Event) -> None:
        if not receive.triggered:
            self._runtime.open_inbox().waiting.pop(id(receive), None)
            self._complete(receive, (None, None))

    def _complete(self, receive: Receive, received: Received | None) -> None:
        self.listening.pop(id(receive), None)
        self.new.pop(id(receive), None)
        if (expiry := receive.expiry) and expiry.callbacks:
            expiry.callbacks.clear()
        receive._value = received
        self._process_event(receive)
