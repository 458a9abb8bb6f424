"""What a runtime needs: transport, timers, a disk, a clock and a seed."""

from collections.abc import Callable
from typing import Any, Protocol

from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.node.runtime.outbox import Outbox
from paxos_des.node.runtime.timers import Timer


class NodeEnv(Protocol):
    """What a runtime needs from `Node.env`."""

    def adopt(self, name: str, steps: object, yielded: object) -> bool:
        """Take over a process if what it has yielded needs the environment; return whether so."""

    def begin_step(self, item: object) -> bool:
        """Prepare for a message or timer, and return whether it is the environment's own timer."""

    def finish_step(self) -> None:
        """Process the events that are due."""


class Platform(Protocol):
    """What a node runs on, in all its lives. In the simulator, that is `sim.machine.Machine`."""

    name: NodeId
    is_up: bool
    is_idle: bool
    """The node handles nothing at present."""
    last_timer_us: int
    """When a timer last fired."""
    outbox: Outbox | None
    """None if writes are durable at once."""
    transmit: Callable[[NodeId, tuple[NodeId, ...], Any], None]
    """Called with the sender, the receivers, and a message."""

    def transmit_early(self, targets: tuple[NodeId, ...], message: Any) -> None:  # noqa: ANN401 - any protocol's
        """Send a message at once, although the outbox is pending."""

    def write(self, write: Write) -> None: ...

    def set_timer(self, timer: Timer, low_us: int, high_us: int, *, is_steady: bool) -> None: ...

    def set_random_timer(self, timer: Timer, delay: Any) -> None: ...  # noqa: ANN401 - a distribution

    def cancel_timer(self, timer: Timer) -> None: ...

    def record(self, kind: type, fields: tuple[Any, ...]) -> None:
        """Take one of `runtime.events`, with the fields that follow its index, time and node."""

    def record_emitted(self, event: object) -> None: ...

    def now_us(self) -> int:
        """Return the time on the node's own clock."""

    def wall_us(self) -> int:
        """Return the same with the clock's offset and jumps."""

    def true_time_us(self) -> int: ...

    def random_seed(self) -> int | str: ...

    def chance(self, name: str, probability: float) -> bool: ...

    def set_recovering(self, *, is_recovering: bool) -> None: ...

    def wake(self, timer: Timer) -> None:
        """Run one round of a `TimerLoop`; without processes, by `node.run_loop_once`."""

    def create_env(self, runtime: Any, kind: type) -> NodeEnv: ...  # noqa: ANN401 - `Runtime` imports this module

    def start_process(self, steps: object, name: str | None) -> str:
        """Run a process, and call `Runtime.after_event` whenever it has woken up and worked."""

    def interrupt_process(self, name: str, cause: object) -> None: ...
