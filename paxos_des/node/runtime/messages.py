"""The messages between clients and the nodes of any protocol."""

from typing import Any, ClassVar

import msgspec

from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Command, Slot


class Message(
    msgspec.Struct, frozen=True, gc=False, tag_field="type", tag=True, omit_defaults=True
):
    """The content of a message. It must not change once it is sent."""

    IDENTITY: ClassVar[tuple[str, ...] | None] = None
    """The fields that identify a message in a schedule; None: all."""


class Request(Message, frozen=True, gc=False):
    """Asks a leader to have `command` chosen."""

    command: Command


class Reply(Message, frozen=True, gc=False):
    """Tells a client its command's result and the first slot in which the command was chosen. Lease
    reads have no slot.
    """

    IDENTITY = ("sequence", "slot")

    sequence: int
    slot: Slot | None = None
    result: Any = None


class Redirect(Message, frozen=True, gc=False):
    """Tells a client whom the sender takes for the primary."""

    sequence: int
    primary: NodeId


class Refusal(Message, frozen=True, gc=False):
    """Tells a client that the sender has declined this attempt at a request."""

    sequence: int


ClientMessage = Reply | Redirect | Refusal
OF_CLIENTS = (Request, Reply, Redirect, Refusal)
