"""A platform that runs one node outside any simulation, and lists what it does."""

# ruff: noqa: ANN401 - messages and timers of any protocol

import inspect
import re
from collections.abc import Callable, Container, Hashable
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn

from paxos_des.cluster.forbidden_calls import DIFFERS, forbidden_function
from paxos_des.cluster.guard.frames import HANDLER_CALLERS
from paxos_des.cluster.guard.guard import raise_if_signalled
from paxos_des.errors import InputError, describe_exception
from paxos_des.names import NodeId
from paxos_des.node import Write, run_loop_once
from paxos_des.node.runtime.events import CompleteEvent, ErrorEvent, LearnEvent
from paxos_des.node.runtime.node_copies import UncopyableStateError, node_key
from paxos_des.node.runtime.outbox import Outbox
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import NodeFactory, Runtime
from paxos_des.node.runtime.timers import Timer
from paxos_des.node.values.identity import COMPARISONS
from paxos_des.support.own_errors import raise_unless_users


class _UnsupportedError(BaseException):
    """A node uses what a search cannot give it. Its `except Exception` must not hide that."""


class Probe:
    """One life of a node. `sent`, `learned` and `cuts` are about its last event."""

    is_up, is_idle = True, False
    last_timer_us = -1

    def __init__(
        self, name: NodeId, create: NodeFactory, roster: Roster, disk: list[Write]
    ) -> None:
        self.name, self.disk = name, disk
        self.outbox: Outbox | None = Outbox()
        self.transmit: Callable[[NodeId, tuple[NodeId, ...], Any], None] = self._transmit
        self.timers: dict[Timer, None] = {}
        self.sent: list[tuple[NodeId, Any]] = []
        self.learned: list[tuple[Any, Any]] = []
        # For each write: how much was sent and learned before it was durable.
        self.cuts: list[tuple[int, int]] = []
        self.error: tuple[str, str] | None = None  # a check and its message
        self.has_answer = False
        COMPARISONS.last_class = None
        self.unsupported: _UnsupportedError | None = None  # even if the node has caught it
        with suppress(_UnsupportedError):  # a role's `__init__` may use `Node.env`
            self.runtime = Runtime(create, self, roster, disk)
        self.require_supported(name)
        roster.invariants.clear()  # they need all nodes: see `Judge`

    def handle(self, handler: Callable[..., object], *arguments: Any, **options: Any) -> None:
        """Call a handler of the runtime, and then make its writes durable, one after another."""
        self.sent, self.learned, self.cuts = [], [], []
        try:
            handler(*arguments, **options)
        except InputError:
            raise
        except BaseException as error:  # noqa: BLE001 - a bug of the protocol
            raise_unless_users(error)
            _, text, calls = describe_exception(error)
            if function := forbidden_function(error):
                _refuse(self.name, f"{function} {DIFFERS}", calls)
            self.error = "no-exceptions", f"{self.name}: {text}"
        self.require_supported(self.name)
        raise_if_signalled()
        while self.outbox is not None and self.outbox.is_pending:
            self.cuts.append((len(self.sent), len(self.learned)))
            self.outbox.end_write()

    def require_supported(self, what: str) -> None:
        if (kind := COMPARISONS.last_class) is not None:  # equal states may differ in identities
            why = f"it compares {kind.__name__} objects, which have no __eq__, by identity"
            _refuse(what, why, (place_in_class(kind, kind.__name__),))
        if self.unsupported is not None:
            _refuse(what, str(self.unsupported), describe_exception(self.unsupported)[2])

    def _unsupported(self, why: str) -> NoReturn:
        self.unsupported = _UnsupportedError(why)
        raise self.unsupported

    def key(self, shared: Container[int]) -> Hashable:
        try:
            return node_key(self.runtime, shared), frozenset(self.timers)
        except TypeError as error:
            kind = type(self.runtime.node)
            attribute = error.attribute if isinstance(error, UncopyableStateError) else ""
            place = place_in_class(kind, attribute or kind.__name__)
            message = f"cannot explore {error} ({place})"
            raise InputError(message) from None

    # What the runtime calls.

    def _transmit(self, _: NodeId, targets: tuple[NodeId, ...], message: Any) -> None:
        self.sent += [(target, message) for target in targets]

    def transmit_early(self, targets: tuple[NodeId, ...], message: Any) -> None:
        self._transmit(self.name, targets, message)

    def write(self, write: Write) -> None:
        assert self.outbox is not None
        self.disk.append(write)
        self.outbox.begin_write()

    def set_timer(self, timer: Timer, *_: Any, **__: Any) -> None:
        self.timers[timer] = None

    set_random_timer = set_timer

    def cancel_timer(self, timer: Timer) -> None:
        self.timers.pop(timer, None)

    def wake(self, timer: Timer) -> None:
        run_loop_once(self.runtime.node, self.runtime.timer_names.name_of(timer))

    def record(self, kind: type, fields: tuple[Any, ...]) -> None:
        if kind is LearnEvent:
            self.learned.append((fields[0], fields[1]))
        elif kind is CompleteEvent:
            self.has_answer |= fields[1] == "ok"
        elif kind is ErrorEvent:
            check, _, text, calls, details = fields
            if details.exception == _UnsupportedError.__name__:
                _refuse(f"the invariant {check}", text.partition(": ")[2], calls)
            self.error = self.error or (check, text)

    def record_emitted(self, event: object) -> None:
        """Ignore it: no check of a search reads it."""

    def set_recovering(self, *, is_recovering: bool) -> None:
        """Ignore it: a search has a budget of crashes, and does not judge progress."""

    def true_time_us(self) -> int:
        return 0

    def now_us(self) -> int:
        self._unsupported("it reads the time")

    wall_us = now_us

    def random_seed(self) -> int:
        self._unsupported("it uses random numbers")

    def chance(self, *_: Any) -> bool:
        self._unsupported("it calls chance")

    def start_process(self, *_: Any, **__: Any) -> NoReturn:
        self._unsupported("it has a process, whose state cannot be compared")

    interrupt_process = start_process

    def create_env(self, _: Runtime, __: type) -> NoReturn:
        self._unsupported("it uses self.env, whose state cannot be compared")


HANDLER_CALLERS.append(Probe.handle.__code__)


def _refuse(what: str, why: str, calls: tuple[str, ...]) -> NoReturn:
    place = next((one for one in calls[::-1] if not one.startswith("functools")), "")
    message = f"cannot explore {what}: {why} ({place}); use fuzz"
    raise InputError(message) from None


def place_in_class(kind: type, name: str) -> str:
    """Return the file and the line where a class sets or defines a name, or else begins."""
    for pattern in (rf"\.{name}\b[^=(]*=(?!=| None)|def {name}\b", rf"\b{name}\b", "class "):
        for one in kind.__mro__:
            with suppress(OSError, TypeError):  # it has no file
                lines, first = inspect.getsourcelines(one)
                for number, line in enumerate(lines, first):
                    if re.search(pattern, line):
                        return f"{Path(inspect.getfile(one)).name}, line {number}"
    return kind.__qualname__
