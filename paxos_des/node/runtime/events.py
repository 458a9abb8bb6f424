"""The trace events that nodes report. Those of the network and of faults are in `sim.events`."""

from typing import Annotated, Any

import msgspec

from paxos_des.names import NodeId
from paxos_des.node.runtime.error_details import ErrorDetails


class TraceEvent(
    msgspec.Struct, frozen=True, gc=False, omit_defaults=True, tag_field="event", tag="event"
):
    """Something that happened: the `index`-th event of the run, at `time_us`, at `node`.

    A message is sent at its sender, and delivered or dropped at its receiver.
    """

    index: Annotated[int, msgspec.Meta(ge=0, le=2**53)]
    time_us: int
    node: NodeId

    @property
    def event(self) -> str:
        """The name of the event."""
        return str(self.__struct_config__.tag)


class InvokeEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="invoke"):
    """A client sends a request for the first time. With a `client_pool`, the protocol sees the
    client and number in `alias`.
    """

    command: Any
    alias: tuple[NodeId, int] | None = None

    @property
    def known_as(self) -> tuple[NodeId, int]:
        """The client and number by which the protocol knows the request."""
        return self.alias or (self.command.client, self.command.sequence)


class CompleteEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="complete"):
    """A request has finished: `outcome` is `ok`, or `info` if the client gave up. `result` comes
    from the state machine, and `slot` is where the request was chosen (none for a lease read).
    """

    command: Any
    outcome: str
    slot: int | None = None
    result: Any = None


class LearnEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="learn"):
    """A node learned a value, from these votes or from another node. In a custom protocol, `slot`
    is an integer, a string, or a list such as `[log, index]`.
    """

    slot: Any
    value: Any
    ballot: Any = None
    votes: tuple[NodeId, ...] = ()
    source: NodeId | None = msgspec.field(default=None, name="from")


class PrimaryEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="primary"):
    """A node now believes that `primary` is the leader; null means no known leader."""

    primary: NodeId | None


class ErrorEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="error"):
    """A node raised an exception, or its state broke an invariant.

    `check` is the name of the check that this violates, and `handler` the method that ran.
    `traceback` has one item for each call, the innermost last: `raft.py, line 42, in on_message`.
    """

    check: str
    handler: str
    error: str
    traceback: tuple[str, ...] = ()
    details: ErrorDetails | None = None  # not in its line: see `sim.trace_errors`


class ApplyEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="apply"):
    """A replica applied a value in slot order. A duplicate command (`repeated`) has no effect and
    returns the original result. For a batch, `result` and `repeated` are lists with one item per
    command.
    """

    slot: int
    value: Any
    result: Any = None
    repeated: bool | tuple[bool, ...] = False


class SnapshotEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="snapshot"):
    """A durable snapshot covers all slots below `slot`; `history_hash` is their hash."""

    slot: int
    history_hash: str


class InstallEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="install"):
    """A snapshot from another leader has replaced all slots below `slot`."""

    slot: int
    history_hash: str
    source: NodeId = msgspec.field(name="from")


class TruncateEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="truncate"):
    """A node deleted its state for all slots below the given one."""

    below: int
