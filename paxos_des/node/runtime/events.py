"""The trace events that nodes report. Those of the network and of faults are in `sim.events`."""

from typing import Annotated, Any

import msgspec

from paxos_des.names import NodeId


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
    """A client sends a request for the first time."""

    command: Any


class CompleteEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="complete"):
    """A client knows the outcome of a request, and in which slot it was chosen; a read under a
    lease takes none. `result` is what the state machine answered. `outcome` is `ok`, or `info` if
    the client has given up.
    """

    command: Any
    outcome: str
    slot: int | None = None
    result: Any = None


class LearnEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="learn"):
    """A node learned a value: by counting these votes, or from another node. In a protocol of
    your own, `slot` is an integer, a text, or a list such as `[log, index]`.
    """

    slot: Any
    value: Any
    ballot: Any = None
    votes: tuple[NodeId, ...] = ()
    source: NodeId | None = msgspec.field(default=None, name="from")


class PrimaryEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="primary"):
    """A node takes `primary` for the leader from now on; nobody, if it is null."""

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


class ApplyEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="apply"):
    """A replica applied a value in slot order. One that `repeated` an earlier command had no
    effect; its result is that of the first time. Of a batch, `result` and `repeated` are lists with
    an item for each command.
    """

    slot: int
    value: Any
    result: Any = None
    repeated: bool | tuple[bool, ...] = False


class SnapshotEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="snapshot"):
    """All slots below `slot` are in a durable snapshot; `history_hash` stands for them."""

    slot: int
    history_hash: str


class InstallEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="install"):
    """A snapshot from another leader has replaced all slots below `slot`."""

    slot: int
    history_hash: str
    source: NodeId = msgspec.field(name="from")


class TruncateEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="truncate"):
    """A node has deleted what it knew of all slots below one."""

    below: int
