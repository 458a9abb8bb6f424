"""What the tests of roles share: a small cluster's names and settings, and roles in it."""

from typing import Any, Literal

from host import RecordingHost, Send, Traced, calls_of

from paxos_des.names import NodeId
from paxos_des.node import Node
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.types import Command, Slot, Value
from paxos_des.sim.delays import Constant

LEADERS = ("leader-0", "leader-1", "leader-2")
ACCEPTORS = ("acceptor-0", "acceptor-1", "acceptor-2")


def a_leader(
    name: NodeId = "leader-1",
    *,
    initial_primary: NodeId | None = None,
    phase1: Literal["per-slot", "stable"] = "per-slot",
    window: int = 2,
    slots: int | None = None,
    **more: Any,  # noqa: ANN401 - other settings
) -> Leader:
    leader = Leader(
        name, settings(phase1=phase1, window=window, slots=slots, **more), initial_primary
    )
    leader.host = RecordingHost()
    return leader


def an_acceptor(*, lease_duration_us: int | None = None) -> Acceptor:
    acceptor = Acceptor(LEADERS, lease_duration_us=lease_duration_us)
    acceptor.host = RecordingHost()
    return acceptor


def settings(
    *,
    phase1: Literal["per-slot", "stable"] = "per-slot",
    window: int = 2,
    slots: int | None = None,
    **more: Any,  # noqa: ANN401 - other settings
) -> ClusterConfig:
    return ClusterConfig(
        leaders=more.pop("leaders", LEADERS),
        acceptors=ACCEPTORS,
        quorums=Majority(len(ACCEPTORS)),
        phase1=phase1,
        window=window,
        max_slots=slots,
        retransmit_timeout_us=500_000,
        backoff_min_us=10_000,
        backoff_max_us=50_000,
        gap_timeout_us=1_000_000,
        request_timeout_us=2_000_000,
        heartbeat_interval_us=1_000_000,
        heartbeat_timeout=Constant(2_000_000),
        **more,
    )


def command(sequence: int) -> Command:
    return Command("client-0", sequence, ("put", "x", sequence))


def told(slot: Slot, value: Value, sender: NodeId) -> Traced:
    """Return what a leader traces when another leader tells it what is chosen in a slot."""
    return Traced("learn", (slot, value, None, (), sender))


def broadcasts(calls: list[Any]) -> list[Any]:
    """Return the messages that were sent to several nodes each."""
    return [call.message for call in calls if isinstance(call, Send) and isinstance(call.to, tuple)]


def restart(node: Node, **stored: Any) -> list[Any]:  # noqa: ANN401
    """Restart a new node, of which an earlier life has stored these items; return its calls."""
    node.storage.restore([tuple((name, None, value, False) for name, value in stored.items())])
    return calls_of(node.on_restart)


def state_of(node: Node) -> dict[str, Any]:
    """Return all that a node knows, to compare it with another."""
    return {name: value for name, value in vars(node).items() if name != "host"}
