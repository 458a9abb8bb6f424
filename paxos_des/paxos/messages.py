"""The messages of Paxos.

A `Prepare` and its answers are about one slot (`slot`, as in 2009), or about all slots: then the
promise binds every slot, and the votes from `from_slot` on are reported.
"""

from typing import Any

import msgspec

from paxos_des.names import NodeId
from paxos_des.node.runtime.messages import ClientMessage as ClientMessage  # noqa: PLC0414
from paxos_des.node.runtime.messages import Message as Message  # noqa: PLC0414
from paxos_des.node.runtime.messages import Redirect as Redirect  # noqa: PLC0414
from paxos_des.node.runtime.messages import Reply as Reply  # noqa: PLC0414
from paxos_des.node.runtime.messages import Request as Request  # noqa: PLC0414
from paxos_des.paxos.types import Ballot, Slot, Value, Vote


class Prepare(Message, frozen=True, gc=False):
    """Phase 1a: asks an acceptor to report its votes and promise not to vote below `ballot`.

    With a `slot`, it concerns only that slot. Otherwise, the promise covers the whole log, and the
    acceptor reports its votes from `from_slot` onwards.
    """

    ballot: Ballot  # the leader's ballot
    slot: Slot | None = None  # the one slot that it is about; None: all slots
    from_slot: Slot | None = None  # without `slot`: the first slot whose vote is reported


class Promise(Message, frozen=True, gc=False):
    """Phase 1b: the promise, and the sender's last vote in each slot that it covers."""

    IDENTITY = ("ballot", "slot", "from_slot")

    ballot: Ballot  # the promised ballot
    votes: tuple[Vote, ...]  # each has a `slot`, a `ballot` and a `value`
    slot: Slot | None = None  # the one slot that it is about; None: all slots
    from_slot: Slot | None = None  # without `slot`: the first slot whose vote is reported


class Accept(Message, frozen=True, gc=False):
    """Phase 2a: asks for a vote."""

    IDENTITY = ("slot", "ballot")

    slot: Slot  # the position in the log
    ballot: Ballot  # the leader's ballot
    value: Value  # the proposed value


class Accepted(Message, frozen=True, gc=False):
    """Phase 2b: announces a vote."""

    IDENTITY = ("slot", "ballot")

    slot: Slot  # the position in the log
    ballot: Ballot  # the ballot of the vote
    value: Value  # the value voted for


class Nack(Message, frozen=True, gc=False):
    """Rejects a `Prepare` or `Accept` for `ballot`, because of the `promised` ballot or a lease."""

    ballot: Ballot  # the refused ballot
    promised: Ballot  # the ballot that the acceptor has promised
    slot: Slot | None = None  # the slot of the refused message
    from_slot: Slot | None = None  # the `from_slot` of a refused `Prepare`


class Heartbeat(Message, frozen=True, gc=False):
    """Announces that the sender is primary and has learned all slots below `learned`. With
    `elections="highest-ballot"`, it also carries the sender's `ballot`.
    """

    IDENTITY = ()

    learned: Slot = 0  # the first slot that the sender has not learned
    ballot: Ballot | None = None  # its ballot, if ballots decide elections


class Session(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What a replica knows of one client: all requests below `below` are applied and answered; of
    later ones that are applied, it has `(sequence, slot, result)`, in order.
    """

    client: NodeId
    below: int
    results: tuple[tuple[int, Slot, Any], ...]


class Snapshot(msgspec.Struct, frozen=True, gc=False):
    """The state of a replica after all slots below `slot`."""

    slot: Slot
    chain: str  # the hash of the history up to there
    state: Any  # of the state machine, as JSON values
    sessions: tuple[Session, ...]
    acceptors: tuple[tuple[Slot, tuple[NodeId, ...]], ...] = ()
    """The acceptors of later slots, each with the first slot that they decide; oldest first."""


class CatchUpRequest(Message, frozen=True, gc=False):
    """Asks for what is chosen from a slot on. The sender has seen votes below slot `seen`."""

    IDENTITY = ("from_slot",)

    from_slot: Slot
    seen: Slot = 0


class CatchUp(Message, frozen=True, gc=False):
    """Sends a lagging leader the chosen `values` starting at `from_slot`. It includes a `snapshot`
    if the leader needs slots that have been compacted. `learned` is the sender's first unlearned
    slot.
    """

    IDENTITY = ("from_slot",)

    from_slot: Slot
    values: tuple[Value, ...]
    learned: Slot
    snapshot: Snapshot | None = None


class Standing(Message, frozen=True, gc=False):
    """Tells the primary below which slots all are learned, and all are in a durable snapshot."""

    IDENTITY = ()

    learned: Slot
    snapshot: Slot


class Forget(Message, frozen=True, gc=False):
    """Asks a node to delete the log before slot `below`, which all leaders' snapshots cover."""

    below: Slot


class Gone(Message, frozen=True, gc=False):
    """Rejects a `Prepare` or `Accept` because the log before slot `below` has been deleted."""

    below: Slot


class Renew(Message, frozen=True, gc=False):
    """Requests a lease, during which the acceptor promises no other ballot."""

    ballot: Ballot
    number: int


class Granted(Message, frozen=True, gc=False):
    """Grants the lease that the `Renew` with the same `number` requested."""

    ballot: Ballot
    number: int


class QuorumCheck(Message, frozen=True, gc=False):
    """Asks an acceptor for an answer, to find out whether the sender can be primary. `number`
    counts its checks.
    """

    IDENTITY = ()

    number: int


class QuorumAck(Message, frozen=True, gc=False):
    """Answers a `QuorumCheck`. It promises nothing."""

    IDENTITY = ()

    number: int


class Relayed(Message, frozen=True, gc=False):
    """A message from one leader to another, which an acceptor passes on."""

    IDENTITY = ("source", "target")

    source: NodeId
    target: NodeId
    content: CatchUpRequest | CatchUp


AcceptorMessage = Prepare | Accept | Forget | Renew | QuorumCheck | Relayed
LeaderMessage = (
    Request | Heartbeat | Promise | Accepted | Nack
    | CatchUpRequest | CatchUp | Standing | Forget | Gone | Granted | QuorumAck | Relayed
)  # fmt: skip

OF_QUORUM_CHECKS = (QuorumCheck, QuorumAck, Relayed)
"""The types of messages that are sent only with `check_quorum`."""
KINDS: tuple[type[Message], ...] = (
    Prepare, Promise, Accept, Accepted, Nack, Heartbeat, Request, Reply, Redirect,
    CatchUpRequest, CatchUp, Standing, Forget, Gone, Renew, Granted, *OF_QUORUM_CHECKS,
)  # fmt: skip
"""All types of messages of this protocol."""


def about_unknown(message: object, role: str) -> str:
    """Return the error of a built-in role that gets a message which it does not know."""
    return (
        f"the built-in {role} does not handle {type(message).__name__}. Handle it in `on_message` "
        f"of a subclass of {role}, and replace both roles with "
        "--protocol acceptor=FILE.py:MyAcceptor,leader=FILE.py:MyLeader"
    )
