"""The trace events of the roles of Paxos."""

from paxos_des.names import NodeId
from paxos_des.node.runtime.events import ApplyEvent, InstallEvent, SnapshotEvent, TruncateEvent
from paxos_des.paxos.types import Ballot
from paxos_des.sim.events import TraceEvent

__all__ = ["ApplyEvent", "InstallEvent", "Phase1CompleteEvent", "SnapshotEvent", "TruncateEvent"]


class Phase1CompleteEvent(
    TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="phase1-complete"
):
    """A leader completed phase 1 with these promises, for one slot or from a given slot onwards."""

    ballot: Ballot
    promises: tuple[NodeId, ...]
    slot: int | None = None
    from_slot: int | None = None
