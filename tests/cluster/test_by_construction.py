"""A machine lets nothing out before what came first is durable, whatever its node does, by
construction: any calls, in any order, and whatever faults there are meanwhile.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from world import machine_b

from paxos_des.node import Node
from paxos_des.node.runtime.events import SnapshotEvent, TruncateEvent
from paxos_des.paxos.types import Command
from paxos_des.sim import storage
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.delays import Constant, Exponential, Uniform
from paxos_des.sim.disk import DiskFaultModel
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.events import InvokeEvent, TraceEvent
from paxos_des.sim.trace import Trace

Calls = tuple[str, ...]
"""What a node calls in one handler, by name."""


class Order(msgspec.Struct, frozen=True, tag=True):
    """A message that says what its receiver is to call."""

    calls: Calls


class Out(msgspec.Struct, frozen=True, tag=True):
    """What leaves: of which life, and how many writes came before it."""

    number: int
    life: int
    writes: int


OUTGOING: dict[str, Callable[[Node, Out], None]] = {
    "send": lambda node, out: node.send("a", out),
    "broadcast": lambda node, out: node.send(("a", "c"), out),
    "emit": lambda node, out: node.emit(out),
    "snapshot": lambda node, out: node.trace(SnapshotEvent, out.number, "", waits=True),
    "truncate": lambda node, out: node.trace(TruncateEvent, out.number, waits=True),
    "invoke": lambda node, out: node.trace(
        InvokeEvent, Command("client-0", out.number, None), waits=True
    ),
}


@dataclass
class History:
    """Numbers what a node wrote and let out, in all lives."""

    life: int = 0
    writes: int = 0
    lost: int = 0
    asked: list[Out] = field(default_factory=list)

    def begin_life(self) -> None:
        """Begin another life: nothing waits for what the last one did not make durable."""
        self.life += 1
        self.lost = self.writes

    def next_out(self) -> Out:
        out = Out(len(self.asked), self.life, self.writes if self.writes > self.lost else 0)
        self.asked.append(out)
        return out


class ObedientNode(Node):
    """Calls what messages say, and, at the start and at a timer, what it was made with."""

    def __init__(self, history: History, calls: Calls) -> None:
        self._history = history
        self._calls = calls
        history.begin_life()

    def on_start(self) -> None:
        self._make(self._calls)

    def on_message(self, _: str, message: Order) -> None:
        self._make(message.calls)

    def on_timer(self, _: str) -> None:
        self._make(tuple(name for name in self._calls if name != "timer"))

    def _make(self, calls: Calls) -> None:
        history = self._history
        for name in calls:
            if name == "timer":
                self.set_timer_us("again", 5, 90)
            elif name == "write":
                history.writes += 1
                self.storage["number"] = history.writes
            else:
                OUTGOING[name](self, history.next_out())


class Setup:
    """A machine with a disk, which is read whenever something leaves."""

    def __init__(self, model: DiskFaultModel, calls: Calls, *, seed: int) -> None:
        self.env, self.history, trace = DeterministicEnvironment(), History(), Trace("digest")
        trace.observe(Out, self._on_left)
        for event, number_of in NUMBERS.items():
            trace.observe(event, partial(self._on_traced, number_of))
        self.left: list[Out] = []
        self.machine = machine_b(
            lambda: ObedientNode(self.history, calls), self.env, trace, ChoiceSource(seed)
        )
        self.disk = self.machine.use_disk(model)
        self.machine.start()

    def run(self, actions: list[tuple[int, str, Calls]]) -> None:
        """Do each action so many µs after the one before; then restart the machine, and go on."""
        at_us = 0
        for after_us, name, calls in actions:
            at_us += after_us
            self.env.call_at(at_us, self._act, (name, calls))
        for name in ("crash now", "restart", "resume"):
            self.env.call_at(at_us + 1, self._act, (name, ()))
        self.env.run(until=at_us + 10**6)

    def last_life(self, outs: list[Out]) -> list[Out]:
        return [out for out in outs if out.life == self.history.life]

    def _act(self, action: tuple[str, Calls]) -> None:
        name, calls = action
        machine = self.machine
        actions: dict[str, Callable[[], object]] = {
            "message": lambda: machine.network.send("a", ("b",), Order(calls)),
            "pause": machine.pause,
            "resume": machine.resume,
            "slow": lambda: machine.slow(7),
            "restart": machine.restart,
            "crash now": machine.crash,
            "crash before": lambda: machine.crash("before-durable"),
            "crash after": lambda: machine.crash("after-durable"),
            "fsync-fails": self.disk.fail_next,
        }
        actions[name]()

    def _on_traced(self, number_of: Callable[[Any], int], event: TraceEvent) -> None:
        self._check(self.history.asked[number_of(event)])

    def _on_left(self, event: Any) -> None:
        self._check(event.message if event.event == "send" else event.what)

    def _check(self, out: Out) -> None:
        """Look at the disk itself: it holds all that was written before."""
        newest = max((number for [[_, _, number, _]] in self.disk._records), default=0)

        assert newest >= out.writes, f"{out} left, and write {newest} is the last one"
        assert out.life == self.history.life, f"{out} left in life {self.history.life}"
        self.left.append(out)


NUMBERS: dict[type, Callable[[Any], int]] = {
    SnapshotEvent: lambda event: event.slot,
    TruncateEvent: lambda event: event.below,
    InvokeEvent: lambda event: event.command.sequence,
}

some_calls = st.lists(st.sampled_from(["write", "write", "timer", *OUTGOING]), max_size=6).map(
    tuple
)
some_actions = st.lists(
    st.tuples(
        st.integers(0, 60),
        st.sampled_from(
            ["message"] * 10
            + ["pause", "resume", "resume", "slow", "restart", "restart", "crash now",
               "crash before", "crash after", "fsync-fails"]
        ),
        some_calls,
    ),
    max_size=25,
)  # fmt: skip
disks = st.sampled_from(
    [
        DiskFaultModel(),
        DiskFaultModel(fsync=Constant(20)),
        DiskFaultModel(fsync=Uniform(low_us=0, high_us=80), torn=0.5),
        DiskFaultModel(fsync=Exponential(mean_us=30), torn=0.5),
    ]
)


@pytest.fixture(autouse=True, scope="module")
def short_logs() -> Iterator[None]:
    """Let the log on the disk be compacted after few writes."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(storage, "COMPACT_FROM_BYTES", 0)
        yield


@settings(max_examples=100)
@given(model=disks, calls=some_calls, actions=some_actions, seed=st.integers(0, 2**32))
def test_nothing_leaves_before_what_came_first_is_durable(
    model: DiskFaultModel, calls: Calls, actions: list[tuple[int, str, Calls]], seed: int
) -> None:
    """And it leaves in the order of the calls, and, unless the machine crashes, all of it does."""
    setup = Setup(model, calls, seed=seed)

    setup.run(actions)

    numbers = [out.number for out in setup.left]
    assert numbers == sorted(set(numbers))
    if setup.machine.is_up:
        assert setup.last_life(setup.left) == setup.last_life(setup.history.asked)


def test_all_that_can_wait_has_waited() -> None:
    """A check of what never happened proves nothing."""
    calls = ("send", "write", *OUTGOING, "write", *OUTGOING)
    setup = Setup(DiskFaultModel(fsync=Constant(20)), calls, seed=1)

    assert [out.writes for out in setup.left] == [0]
    setup.run([])

    last_life = setup.last_life(setup.left)
    assert Counter(out.writes for out in last_life) == {0: 1, 3: 6, 4: 6}
    assert last_life == setup.last_life(setup.history.asked)
