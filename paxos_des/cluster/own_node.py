"""Runs nodes of one's own protocol on machines.

An `OwnNode` is what a machine runs. It calls the handlers of the user's `Node`, or resumes its
process, and carries out the calls of that node, after a look at what it is given. What is wrong is
raised as an exception, like any other exception in a node.
"""

from collections import deque
from collections.abc import Callable, Coroutine, Generator, Iterable
from inspect import signature
from math import isfinite
from types import CoroutineType, GeneratorType
from typing import Any, NoReturn, cast

from paxos_des.errors import describe_exception, mismatch, short_repr
from paxos_des.names import NodeId, did_you_mean, invariant_name
from paxos_des.node import Node, Receive, Sleep, Write
from paxos_des.node import Request as OwnRequest
from paxos_des.paxos.records import Timer
from paxos_des.runtime.messages import Redirect, Reply, Request
from paxos_des.runtime.stored_values import WatchedValues
from paxos_des.scenario.own_protocol import Kinds
from paxos_des.sim.choices import canonical_json
from paxos_des.sim.events import ErrorEvent
from paxos_des.sim.machine import Machine
from paxos_des.values import copy_of, fields_of, recorded, to_json
from paxos_des.values.copies import IS_CONSTANT

SHORT_US = 10_000_000
"""A timer that is shorter may be longer than the run; a longer one is a mistake then."""
TIMEOUT = Timer("receive")
INDEX_END = 1_000_000
AT_ONCE_MAX = 1_000


class OwnProtocol:
    """The nodes of one run, and its invariants."""

    def __init__(
        self, kinds: Kinds, groups: dict[str, tuple[NodeId, ...]], horizon_us: int
    ) -> None:
        self.names = tuple(name for names in groups.values() for name in names)
        # To whom a message goes, in order: by what `send` was given, a name or several.
        self.targets: dict[Any, tuple[NodeId, ...]] = {name: (name,) for name in self.names}
        self.horizon_us = horizon_us
        self.nodes: dict[NodeId, tuple[Node, Machine]] = {}  # those that have started
        # What each node has learned in any of its lives.
        self.learned: dict[NodeId, dict[int, Any]] = {name: {} for name in self.names}
        self._kinds = {name: kinds[group] for group, names in groups.items() for name in names}
        # Types of messages that are not passed on as they are: requests, and what may change.
        self.special: set[type] = {Request}
        # Called with a node, and with the name of what it stores.
        self.on_write: Callable[[NodeId, str], object] = lambda _, __: None
        functions = dict.fromkeys(one for kind in kinds.values() for one in kind.invariants)
        # Each with its dict, if it wants one.
        self.invariants: list[tuple[Callable[..., object], tuple[Any, ...]]] = [
            (function, ({},) if len(signature(function).parameters) > 1 else ())
            for function in functions
        ]

    def create(self, name: NodeId) -> Node:
        return cast("Node", OwnNode(self, name, self._kinds[name]))

    def check_invariants(self, machine: Machine) -> None:
        """Add to the trace which invariants do not hold, once all nodes have started."""
        if len(self.nodes) < len(self.names):
            return
        started = (self.nodes[name] for name in self.names)
        nodes = [node for node, machine in started if machine.is_up]
        for function, seen in self.invariants:
            try:
                found = function(nodes, *seen)
                if found is not None:
                    _refuse_result(function, found)
            except KeyboardInterrupt:
                raise
            except BaseException as error:  # noqa: BLE001 - whatever says that it does not hold
                _, text, calls = describe_exception(error)
                fields = (invariant_name(function), function.__name__, text, calls)
                machine.trace(ErrorEvent, fields, waits=False)


class OwnNode:
    """Runs the user's `node`, which is made anew for each life, and is its host."""

    name: NodeId
    host: Machine
    timer_loops = ()
    on_nothing = None

    def __init__(self, protocol: OwnProtocol, name: NodeId, kind: type[Node]) -> None:
        self.protocol = protocol
        node = self.node = kind.__new__(kind)
        node.name, node.nodes, node.host = name, protocol.names, self
        node.peers = tuple(one for one in protocol.names if one != name)
        self.storage = node.storage
        self.process: Process | None = None
        # The names of timers that are no texts, by the name that the machine knows.
        self.timers: dict[str, Any] = {}
        # Copies of stored values that can be changed in place, by item and key.
        self.watched = WatchedValues()
        self._leader: str | None = None
        self._at_once = (0, 0)  # how many timers of 0 s were set at which time
        # What every message needs, looked up once.
        self.handle: Callable[[NodeId, Any], object] = node.on_message
        self.special, self.has_invariants = protocol.special, bool(protocol.invariants)

    # What the machine calls.

    def on_start(self) -> None:
        self._start(self.node.on_start)

    def on_restart(self) -> None:
        self._start(self.node.on_restart)

    def on_resume(self) -> None:
        self._call(self.node.on_resume)

    def on_message(self, sender: NodeId, message: Any) -> None:  # noqa: ANN401 - any protocol's
        if type(message) in self.special:
            if type(message) is Request:
                command = message.command
                request = OwnRequest(command.client, command.sequence, command.operation)
                if self.process is None:
                    self._call(self.node.on_request, request)
                else:
                    self._call(self.process.put, command.client, request)
                return
            message = copy_of(message)
        handle = self.handle  # CPython 3.11 calls a variable faster than an attribute
        result = handle(sender, message)
        if result is not None:
            _refuse_result(handle, result)
        if self.watched or self.has_invariants:
            self._finish()

    def on_timer(self, timer: Timer) -> None:
        if timer == TIMEOUT and self.process is not None:
            self._call(self.process.resume, (None, None))
        else:
            self._call(self.node.on_timer, self.timers.get(timer.name, timer.name))

    def _start(self, handler: Callable[[], object]) -> None:
        node = self.node
        _refuse_shared_state(type(node))
        for item in self.storage:
            self.watched.watch_item(item, self.storage)
        node.__init__()  # type: ignore[misc] # with a name, a host and what was stored
        self.protocol.nodes[node.name] = node, self.host
        run = getattr(node, "run", None)
        if run is None:
            self._call(handler)
        else:
            self.process = Process(self, run())
            self.handle = self.process.put
            self._call(self.process.resume, None)

    def _call(self, handler: Callable[..., object], *arguments: Any) -> None:  # noqa: ANN401
        result = handler(*arguments)
        if result is not None:
            _refuse_result(handler, result)
        self._finish()

    def _finish(self) -> None:
        """Look at what the node has done: at its storage, and at the invariants."""
        self.watched.require_unchanged(self.storage)
        self.protocol.check_invariants(self.host)

    # What the user's node calls.

    def send(self, to: str | Iterable[str], message: Any) -> None:  # noqa: ANN401 - any protocol's
        try:
            targets = self.protocol.targets[to]
        except (KeyError, TypeError):
            targets = self._targets(to)
        kind: Any = type(message)
        if fields_of(kind)[0] is None:
            _refuse("send", "a dataclass or a named tuple", message)
        if not IS_CONSTANT[kind](message):
            copied = copy_of(message, kind.__name__)
            if copied is not message:
                self.special.add(kind)
                message = copied
        if targets:
            self.host.send(targets, message)

    def _targets(self, to: str | Iterable[str]) -> tuple[str, ...]:
        names = {to} if isinstance(to, str) else set(to)
        for name in sorted(names, key=str):
            self._require_known("send", name)
        targets = tuple(name for name in self.protocol.names if name in names)
        if type(to) is tuple:  # such as `peers`
            self.protocol.targets[to] = targets
        return targets

    def write(self, write: Write) -> None:
        write = self.watched.copy_write(write, self.storage)
        for change in write:
            self.protocol.on_write(self.node.name, change[0])
        self.host.write(write)

    def set_timer(self, timer: Any, low_us: int, high_us: int, *, is_steady: bool) -> None:  # noqa: ANN401
        horizon_us, now_us = self.protocol.horizon_us, self.host.env.now
        if not 0 <= low_us <= high_us:
            message = f"set_timer: expected a time from 0 s, and up_to not before it, got {timer!r}"
            raise ValueError(message)
        if high_us == 0:  # timers of 0 s that set each other again would stop time
            self._at_once = (now_us, self._at_once[1] + 1 if self._at_once[0] == now_us else 1)
            if self._at_once[1] > AT_ONCE_MAX:
                text = f"set_timer: expected a time above 0 s after {AT_ONCE_MAX:,} timers of 0 s"
                raise ValueError(text)
        if low_us > max(horizon_us, SHORT_US):
            message = (
                f"set_timer: {timer!r} would fire after {low_us / 1_000_000:g} s, and the run ends "
                f"after {horizon_us / 1_000_000:g} s: times are in seconds"
            )
            raise ValueError(message)
        self.host.set_timer(self._timer(timer), low_us, high_us, is_steady=is_steady)

    def cancel_timer(self, timer: Any) -> None:  # noqa: ANN401 - any protocol's
        self.host.cancel_timer(self._timer(timer))

    def start_process(self, steps: object, name: str | None) -> str:
        return self.host.processes.start(self.node, steps, name, after_step=self._finish)

    def interrupt_process(self, name: str, cause: object) -> None:
        self.host.interrupt_process(name, cause)

    def _timer(self, name: Any) -> Timer:  # noqa: ANN401 - any protocol's
        if isinstance(name, Timer):
            return name
        if isinstance(name, str):
            return Timer(name)
        copied = copy_of(name, "set_timer")
        text = f"{canonical_json(to_json(copied))} ({type(name).__name__})"
        self.timers[text] = name
        return Timer(text)

    def emit(self, event: Any) -> None:  # noqa: ANN401 - any protocol's
        self.host.emit(copy_of(event, "emit"))

    def learned(self, index: int, value: Any) -> None:  # noqa: ANN401 - any protocol's
        if type(index) is not int or not 0 <= index < INDEX_END or value is None:
            _refuse("learned", f"an index from 0 to {INDEX_END - 1:,} and a value", (index, value))
        value = recorded(copy_of(value, "learned"))  # as a saved trace has it
        self.protocol.learned[self.node.name].setdefault(index, value)
        self.host.learned(index, value)

    def believes(self, leader: str) -> None:
        self._require_known("believes", leader)
        if leader != self._leader:
            self._leader = leader
            self.host.believes(leader)

    def reply(self, request: OwnRequest, result: Any) -> None:  # noqa: ANN401 - any protocol's
        _refuse_no_request("reply", request)
        copied = recorded(copy_of(result, "reply"))
        self.host.send(request.client, Reply(request.number, result=copied))

    def redirect(self, request: OwnRequest, node: str) -> None:
        _refuse_no_request("redirect", request)
        self._require_known("redirect", node)
        self.host.send(request.client, Redirect(request.number, node))

    def now_us(self) -> int:
        return self.host.now_us()

    def random_seed(self) -> int:
        return self.host.random_seed()

    def trace(self, kind: type, fields: tuple[Any, ...], *, waits: bool) -> None:
        self.host.trace(kind, fields, waits=waits)

    def _require_known(self, where: str, name: object) -> None:
        known = self.protocol.names
        if name not in known:
            hint = did_you_mean(str(name), known)
            raise ValueError(mismatch(where, f"one of {', '.join(known)}", repr(name), hint))


class Process:
    """A node that is a generator or a coroutine: it waits for one message after another."""

    def __init__(self, host: OwnNode, steps: object) -> None:
        if not isinstance(steps, GeneratorType | CoroutineType):
            _refuse("run", "a generator or a coroutine", steps)
        self._host = host
        self._steps = cast("Generator[Any, Any, None] | Coroutine[Any, Any, None]", steps)
        self.waits_for: Receive | None = None
        self.inbox: deque[tuple[NodeId, Any]] = deque()  # what it has not received

    def put(self, sender: NodeId, message: Any) -> None:  # noqa: ANN401 - any protocol's
        """Take a message; go on, if the process waits for it."""
        self.inbox.append((sender, message))
        wanted, received = self.waits_for, self._next()
        if received is not None:
            if wanted is not None and wanted.timeout is not None:
                self._host.cancel_timer(TIMEOUT)
            self.resume(received)

    def resume(self, received: tuple[Any, Any] | None) -> None:
        """Let the process go on, until it waits for something that is not there."""
        while True:
            self.waits_for = None
            try:
                found = self._steps.send(received)
            except StopIteration:
                return
            if isinstance(found, Sleep):
                Node.set_timer(self._host.node, TIMEOUT, *found)
                return
            if not isinstance(found, Receive):
                _refuse("run", "it to wait for self.receive() or self.sleep() only", found)
            self.waits_for = found
            received = self._next()
            if received is None:
                if found.timeout is not None:
                    self._host.set_timer(TIMEOUT, *_microseconds(found.timeout), is_steady=False)
                return

    def _next(self) -> tuple[NodeId, Any] | None:
        """Take out the first message that the process wants; None if there is none."""
        wanted = self.waits_for
        if wanted is None:
            return None
        for place, (_, message) in enumerate(self.inbox):
            if not wanted.types or isinstance(message, wanted.types):
                received = self.inbox[place]
                del self.inbox[place]
                return received
        return None


def _microseconds(seconds: object) -> tuple[int, int]:
    if not isinstance(seconds, int | float) or not isfinite(seconds):
        _refuse("receive", "a timeout in seconds", seconds)
    return (round(seconds * 1_000_000),) * 2


def _refuse(where: str, expected: str, found: object) -> NoReturn:
    raise TypeError(mismatch(where, expected, short_repr(found)))


def _refuse_no_request(where: str, found: object) -> None:
    if not isinstance(found, OwnRequest) or not str(found.client).startswith("client-"):
        _refuse(where, "the request that on_request got", found)


def _refuse_result(handler: Callable[..., object], found: object) -> None:
    """Explain a handler that returns something: it would be lost."""
    name = getattr(handler, "__qualname__", str(handler))
    if isinstance(found, GeneratorType | CoroutineType):
        found.close()
        raise TypeError(mismatch(name, "a handler that does not wait", "one with yield or await"))
    _refuse(name, "a handler that returns nothing", found)


def _refuse_shared_state(kind: type[Node]) -> None:
    """Explain attributes of a class that all of its nodes would share."""
    for one in kind.__mro__[: kind.__mro__.index(Node)]:
        for name, value in vars(one).items():
            is_setting = name.startswith("__") or name in ("invariants", "operations")
            if isinstance(value, list | dict | set | bytearray | deque) and not is_setting:
                message = (
                    f"{kind.__name__}.{name}: expected attributes that belong to one node, got a "
                    f"{type(value).__name__} that all nodes share: create it in on_start"
                )
                raise TypeError(message)
