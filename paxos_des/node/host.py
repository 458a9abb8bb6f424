"""What carries out the calls of a node."""

from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Protocol

from paxos_des.node.storage import Write

if TYPE_CHECKING:
    from paxos_des.node import Request


class Host(Protocol):
    """Carries out the calls of one node: its `Runtime`, or a test that records them."""

    def send(self, to: str | tuple[str, ...], message: Any) -> None: ...  # noqa: ANN401

    def write(self, write: Write) -> None: ...

    def set_timer(self, timer: Any, low_us: int, high_us: int, *, is_steady: bool) -> None: ...  # noqa: ANN401

    def cancel_timer(self, timer: Any) -> None: ...  # noqa: ANN401

    def emit(self, event: Any) -> None: ...  # noqa: ANN401

    def learned(self, index: Any, value: Any) -> None: ...  # noqa: ANN401

    def believes(self, leader: str | None) -> None: ...

    def now_us(self) -> int: ...

    def random_seed(self) -> int | str: ...

    def trace(self, kind: type, fields: tuple[Any, ...], *, waits: bool) -> None: ...


class DrawingHost(Host, Protocol):
    """Also draws the times of timers from the distributions of `sim.delays`."""

    def set_random_timer(self, timer: Any, delay: Any) -> None: ...  # noqa: ANN401


class FullHost(Host, Protocol):
    """Also has what only protocols of one's own call. A host gets the argument `waits` only if it
    is not True, so that of a test need not know it.
    """

    def send(self, to: Any, message: Any, *, waits: bool = True) -> None: ...  # noqa: ANN401

    def reply(self, request: "Request", result: Any, *, waits: bool = True) -> None: ...  # noqa: ANN401

    def redirect(self, request: "Request", node: str, *, waits: bool = True) -> None: ...

    def refuse(self, request: "Request", *, waits: bool = True) -> None: ...

    def reached(self, name: str) -> None: ...

    def set_recovering(self, *, is_recovering: bool) -> None: ...

    def chance(self, name: str, probability: float) -> bool: ...

    def open_env(self, kind: type | None = None) -> object: ...

    def start_process(self, steps: object, name: str | None) -> str: ...

    def interrupt_process(self, name: str, cause: object) -> None: ...


CREATING_HOST: ContextVar[object] = ContextVar("creating_host", default=None)
"""The future host of the node being created, so that a role's `__init__` can use `Node.env`."""
