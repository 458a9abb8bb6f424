"""The base class of every role of a protocol, and what a node stores.

A role handles messages and timers, and acts only through the calls of `Node`: it does no I/O, reads
no clock and draws nothing. So the same code runs in the simulator and in a unit test.
"""

from collections.abc import (
    Callable,
    Generator,
    Iterable,
    Mapping,
    MutableMapping,
    MutableSequence,
    Sequence,
)
from functools import cached_property, wraps
from random import Random
from typing import Any, ClassVar, NamedTuple, Protocol, Self, SupportsIndex, cast

from paxos_des.plain_data import copy_of

Change = tuple[str, Any, Any, bool]
"""An item of a node's storage, a key in it (None: the whole item), the new value, and whether it
was deleted instead."""
Write = tuple[Change, ...]
"""Changes that become durable together, or not at all."""


class Host(Protocol):
    """Carries out the calls of one node: `sim.machine.Machine`, or a test that records them."""

    def send(self, to: str | tuple[str, ...], message: Any) -> None: ...  # noqa: ANN401

    def write(self, write: Write) -> None: ...

    def set_timer(self, timer: Any, low_us: int, high_us: int, *, is_steady: bool) -> None: ...  # noqa: ANN401

    def cancel_timer(self, timer: Any) -> None: ...  # noqa: ANN401

    def emit(self, event: Any) -> None: ...  # noqa: ANN401

    def learned(self, index: int, value: Any) -> None: ...  # noqa: ANN401

    def believes(self, leader: str) -> None: ...

    def now_us(self) -> int: ...

    def random_seed(self) -> int: ...

    def trace(self, kind: type, fields: tuple[Any, ...], *, waits: bool) -> None: ...


class DrawingHost(Host, Protocol):
    """Also draws the times of timers from the distributions of `sim.delays`."""

    def set_random_timer(self, timer: Any, delay: Any) -> None: ...  # noqa: ANN401


class AnsweringHost(Host, Protocol):
    """Also answers clients: for protocols of one's own."""

    def reply(self, request: "Request", result: Any) -> None: ...  # noqa: ANN401

    def redirect(self, request: "Request", node: str) -> None: ...


class ProcessHost(Host, Protocol):
    """Also runs processes."""

    def wake(self, timer: object) -> None: ...

    def start_process(self, steps: object, name: str | None) -> str: ...

    def interrupt_process(self, name: str, cause: object) -> None: ...


class StoredMap(dict[Any, Any]):
    """A dict in the storage of a node. Each change is one write."""

    __slots__ = ("_name", "_node")

    def __init__(self, node: "Node", name: str, content: Mapping[Any, Any]) -> None:
        super().__init__(content)
        self._node = node
        self._name = name

    def __setitem__(self, key: Any, value: Any) -> None:  # noqa: ANN401
        if key is None:  # in a write, it stands for the whole map
            message = f"storage, {self._name!r}: expected a key, got None"
            raise TypeError(message)
        dict.__setitem__(self, key, value)
        self._node.host.write(((self._name, key, value, False),))

    def __delitem__(self, key: Any) -> None:  # noqa: ANN401
        super().__delitem__(key)
        self._node.host.write(((self._name, key, None, True),))

    def update(self, *content: Any, **named: Any) -> None:  # noqa: ANN401
        """Set several keys in one write."""
        new = dict(*content, **named)
        super().update(new)
        if new:
            changes = ((self._name, key, value, False) for key, value in new.items())
            self._node.host.write(tuple(changes))

    def pop(self, key: Any, *default: Any) -> Any:  # noqa: ANN401
        if default and key not in self:
            return default[0]
        value = self[key]
        del self[key]
        return value

    def popitem(self) -> tuple[Any, Any]:
        key, value = super().popitem()
        self._node.host.write(((self._name, key, None, True),))
        return key, value

    def clear(self) -> None:
        deleted = tuple((self._name, key, None, True) for key in self)
        super().clear()
        if deleted:
            self._node.host.write(deleted)

    def setdefault(self, key: Any, default: Any = None) -> Any:  # noqa: ANN401
        if key not in self:
            self[key] = default
        return self[key]

    def __ior__(self, other: Any) -> Self:  # type: ignore[misc]  # noqa: ANN401
        self.update(other)
        return self


def _then_write_all(change: Callable[..., Any]) -> Any:  # noqa: ANN401 - a method of lists
    """Return a method that changes a log, and then writes the whole log."""

    @wraps(change)
    def method(log: "StoredLog", *arguments: Any, **options: Any) -> Any:  # noqa: ANN401
        result = change(log, *arguments, **options)
        log._node.host.write(((log._name, None, list(log), False),))
        return result

    return method


class StoredLog(list[Any]):
    """A list in the storage of a node. `append`, `extend` and `del log[n:]` write only what they
    change; anything else writes the whole list.
    """

    __slots__ = ("_name", "_node")

    def __init__(self, node: "Node", name: str, content: Iterable[Any]) -> None:
        super().__init__(content)
        self._node = node
        self._name = name

    def append(self, value: Any) -> None:  # noqa: ANN401
        self.extend((value,))

    def extend(self, values: Iterable[Any]) -> None:
        """Append several entries in one write."""
        start = len(self)
        super().extend(values)
        self._write(tuple((self._name, at, self[at], False) for at in range(start, len(self))))

    def __delitem__(self, index: SupportsIndex | slice) -> None:
        length = len(self)
        super().__delitem__(index)
        if isinstance(index, slice) and index.stop is None and index.step is None:
            deleted = reversed(range(len(self), length))
            self._write(tuple((self._name, at, None, True) for at in deleted))
        else:
            self._node.host.write(((self._name, None, list(self), False),))

    def clear(self) -> None:
        del self[:]

    __setitem__ = _then_write_all(list.__setitem__)
    insert = _then_write_all(list.insert)
    sort = _then_write_all(list.sort)
    reverse = _then_write_all(list.reverse)
    __imul__ = _then_write_all(list.__imul__)
    pop = cast("Any", MutableSequence.pop)
    remove = cast("Any", MutableSequence.remove)
    __iadd__ = cast("Any", MutableSequence.__iadd__)

    def _write(self, write: Write) -> None:
        if write:
            self._node.host.write(write)


class Storage(StoredMap):
    """What a node keeps when it crashes: a dict from names to values. Each change is one write.

    Writes become durable in their order. Values must not change once they are stored.
    """

    __slots__ = ()

    def __init__(self, node: "Node") -> None:
        super().__init__(node, "", {})

    def __setitem__(self, name: str, value: Any) -> None:  # noqa: ANN401
        self.update({name: value})

    def __delitem__(self, name: str) -> None:
        """Delete an item; a map or a log becomes empty."""
        self._delete(name)
        self._node.host.write(((name, None, None, True),))

    def pop(self, name: str, *default: Any) -> Any:  # noqa: ANN401
        value = super().get(name, *default)
        content = value.copy() if isinstance(value, StoredMap | StoredLog) else value
        super().pop(name, *default)
        return content

    popitem = cast("Any", MutableMapping.popitem)

    def clear(self) -> None:
        names = list(self)
        for name in names:
            self._delete(name)
        if names:
            self._node.host.write(tuple((name, None, None, True) for name in names))

    def _delete(self, name: str) -> None:
        if isinstance(self[name], StoredMap | StoredLog):
            self._set(name, ())
        else:
            dict.__delitem__(self, name)

    def update(self, *content: Any, **named: Any) -> None:  # noqa: ANN401
        """Set several items in one write. For the name of a map or a log, this replaces its
        content.
        """
        new = {name: copy_of(value) for name, value in dict(*content, **named).items()}
        for name, value in new.items():
            self._set(name, value)
        if new:
            changes = ((name, None, copy_of(value), False) for name, value in new.items())
            self._node.host.write(tuple(changes))

    def map(self, name: str) -> StoredMap:
        """Return a dict of which each change is one write."""
        found = self.get(name, {})
        if not isinstance(found, StoredMap):
            found = StoredMap(self._node, name, found)
            dict.__setitem__(self, name, found)
        return found

    def log(self, name: str) -> StoredLog:
        """Return a list that is cheap to append to, and to cut at its end."""
        found = self.get(name, ())
        if not isinstance(found, StoredLog):
            found = StoredLog(self._node, name, _entries(found))
            dict.__setitem__(self, name, found)
        return found

    def restore(self, writes: Iterable[Write]) -> None:
        """Have the content that these writes result in. A host calls this before a restart."""
        content: dict[str, Any] = {}
        for write in writes:
            for name, key, value, is_deleted in write:
                if key is not None:
                    _restore_key(content.setdefault(name, {}), key, value, is_deleted=is_deleted)
                elif is_deleted:
                    content.pop(name, None)
                else:
                    content[name] = copy_of(value)
        for name, value in content.items():
            self._set(name, value)

    def content(self) -> Write:
        """Return one write that restores everything."""
        changes: list[Change] = []
        for name, value in self.items():
            if isinstance(value, StoredMap):
                changes += [(name, key, one, False) for key, one in value.items()]
            else:
                changes.append((name, None, copy_of(value), False))
        return tuple(changes)

    def _set(self, name: str, value: Any) -> None:  # noqa: ANN401
        known = self.get(name)
        if isinstance(known, StoredMap):
            dict.clear(known)
            dict.update(known, value)
        elif isinstance(known, StoredLog):
            list.__setitem__(known, slice(None), _entries(value))
        else:
            dict.__setitem__(self, name, value)


def _entries(content: Any) -> Iterable[Any]:  # noqa: ANN401
    """Return the entries of a log. Those that were restored one by one are in a dict."""
    return content.values() if isinstance(content, dict) else content


def _restore_key(table: Any, key: Any, value: Any, *, is_deleted: bool) -> None:  # noqa: ANN401
    if isinstance(table, list):
        table[key:] = () if is_deleted else (value,)
    elif is_deleted:
        table.pop(key, None)
    else:
        table[key] = value


class Request(NamedTuple):
    """What a client asks for. It may come twice: an answer can get lost, and the client then asks
    again with the same number.
    """

    client: str
    number: int
    operation: Any


class Receive(NamedTuple):
    """What a process waits for: see `Node.receive`."""

    types: tuple[type, ...]
    timeout: float | None

    def __await__(self) -> Generator["Receive", Any, Any]:
        return (yield self)


class Sleep(NamedTuple):
    """What a process waits for: see `Node.sleep`."""

    after: float
    up_to: float | None

    def __await__(self) -> Generator["Sleep", Any, None]:
        yield self


class TimerLoop(NamedTuple):
    """A process that a role has for all its life: an endless loop that begins with `yield TIMER`.
    The role's `on_timer` passes that timer to `wake_loop`.

    The loop keeps nothing in local variables. So a new generator is as good as the running one, and
    the node can be copied.
    """

    name: str
    steps: Callable[[Any], Generator[Any, None, None]]  # called with the node


def wake_loop(node: "Node", timer: object) -> None:
    """Run one round of the loop that waits for a timer; with a new generator, if the node's host
    runs no processes.
    """
    wake = getattr(node.host, "wake", None)
    if wake is not None:
        wake(timer)
        return
    for loop in node.timer_loops:
        steps = loop.steps(node)
        if next(steps) == timer:
            next(steps)


class Node:
    """One role of a protocol, on a machine of its own.

    Handlers run one at a time, and never wait. Whatever a node sends leaves it only after all that
    it has written before is durable.

    Attributes
    ----------
    name, nodes, peers
        The node's name, all nodes of the protocol in a fixed order, and all but this one.
    invariants
        Functions of the nodes that are up, called after every event. They raise an exception if
        something is wrong. One with a second parameter gets a dict that lasts as long as the run.
    model
        What clients may see: a function that returns, for a state and an operation, the next state
        and the result. The first state is None.
    operations
        What clients ask for, each as likely. By default, they write different values.
    host
        Carries out the node's calls.
    storage
        What the node keeps when it crashes; all else is lost.
    """

    name: str
    nodes: tuple[str, ...]
    peers: tuple[str, ...]
    host: Host
    storage: Storage
    invariants: ClassVar[Sequence[Callable[..., object]]] = ()
    model: ClassVar[Callable[[Any, Any], tuple[Any, Any]] | None] = None
    operations: ClassVar[Sequence[Any]] = ()
    timer_loops: Sequence[TimerLoop] = ()
    on_nothing: Any = None
    """A method without parameters that is called when an adversarial pump has no message."""

    def __new__(cls, *_: Any, **__: Any) -> Self:  # noqa: ANN401 - those of the subclass
        node = super().__new__(cls)
        node.storage = Storage(node)
        return node

    def on_start(self) -> None:
        """Handle the start of the run."""

    def on_restart(self) -> None:
        """Handle a restart after a crash. The node is a new object, and `storage` holds what the
        disk has kept.
        """
        self.on_start()

    def on_message(self, sender: str, message: Any) -> None:  # noqa: ANN401
        """Handle a message."""
        text = f"{self.name} does not expect messages, got {message} from {sender}"
        raise AssertionError(text)

    def on_request(self, request: Request) -> None:
        """Handle a request of a client, with `reply`, `redirect`, or later, or not at all."""
        text = f"{self.name} does not expect requests, got {request}"
        raise AssertionError(text)

    def on_timer(self, timer: Any) -> None:  # noqa: ANN401
        """Handle a timer."""
        text = f"{self.name} does not expect timers, got {timer}"
        raise AssertionError(text)

    def on_resume(self) -> None:
        """Handle the end of a time in which the node was failed or paused."""

    def send(self, to: str | Iterable[str], message: Any) -> None:  # noqa: ANN401
        """Send a message to one node, or to each of several."""
        self.host.send(to, message)  # type: ignore[arg-type] # roles of Paxos pass tuples

    def reply(self, request: Request, result: Any = None) -> None:  # noqa: ANN401
        """Answer a request. Any node may do so that has it."""
        cast("AnsweringHost", self.host).reply(request, result)

    def redirect(self, request: Request, node: str) -> None:
        """Tell the client to ask another node."""
        cast("AnsweringHost", self.host).redirect(request, node)

    def receive(self, *types: type, timeout: float | None = None) -> Receive:
        """Return what a process waits for: the next message or request, with its sender.

        A node can be a process in place of handlers: a generator `run` with `sender, message =
        yield self.receive()`, or a coroutine with `await`. With `types`, all other messages wait.
        After a timeout, in seconds, both are None.
        """
        return Receive(types, timeout)

    def start_process(self, steps: object, name: str | None = None) -> str:
        """Start a generator or a coroutine as a process of this node, and return its name. It runs
        at once, until it first waits for `sleep`. A crash ends it.
        """
        return cast("ProcessHost", self.host).start_process(steps, name)

    def interrupt_process(self, name: str, cause: object = None) -> None:
        """Raise `simpy.Interrupt` in a process, if it still runs. It ends unless it catches it."""
        cast("ProcessHost", self.host).interrupt_process(name, cause)

    def sleep(self, after: float, up_to: float | None = None) -> Sleep:
        """Return what a process yields or awaits to wait for a time: see `set_timer`."""
        return Sleep(after, up_to)

    def set_timer(self, name: Any, after: float, up_to: float | None = None) -> None:  # noqa: ANN401
        """Start a timer that fires once, after a time in seconds; with `up_to`, after one that is
        drawn from this range. Setting a timer again replaces it.
        """
        low_us = round(after * 1_000_000)
        high_us = low_us if up_to is None else round(up_to * 1_000_000)
        self.host.set_timer(name, low_us, high_us, is_steady=False)

    def set_timer_us(
        self,
        timer: Any,  # noqa: ANN401
        low_us: int,
        high_us: int | None = None,
        *,
        is_steady: bool = False,
    ) -> None:
        """Do the same in microseconds, both ends of the range included.

        A jump of the node's clock moves timers, except steady ones.
        """
        self.host.set_timer(
            timer, low_us, low_us if high_us is None else high_us, is_steady=is_steady
        )

    def cancel_timer(self, timer: Any) -> None:  # noqa: ANN401
        """Stop a timer, if it runs."""
        self.host.cancel_timer(timer)

    def emit(self, event: Any) -> None:  # noqa: ANN401
        """Add an event of the protocol's own to the trace."""
        self.host.emit(event)

    def trace(self, kind: type, *fields: Any, waits: bool = False) -> None:  # noqa: ANN401
        """Add a built-in event to the trace; `waits`: only when all that was written before is
        durable.
        """
        self.host.trace(kind, fields, waits=waits)

    def learned(self, index: int, value: Any) -> None:  # noqa: ANN401
        """Report what this node knows to be decided at an index of the log. All nodes have to agree
        on that.
        """
        self.host.learned(index, value)

    def believes(self, leader: str) -> None:
        """Report whom this node takes for the leader."""
        self.host.believes(leader)

    @property
    def now(self) -> float:
        """The time in seconds, on a clock of this node that never goes back. Another node, or this
        one after a restart, has another clock.
        """
        return self.host.now_us() / 1_000_000

    @cached_property
    def random(self) -> Random:
        """Random numbers, which the seed of the run decides."""
        return Random(self.host.random_seed())  # noqa: S311 - it has to be reproducible
