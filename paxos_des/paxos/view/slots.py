"""Watches a run of Paxos for its page: asks each role about the slots that an event touches."""

from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.node import Node
from paxos_des.node.runtime.commands import Slot
from paxos_des.node.runtime.events import InstallEvent, TraceEvent, TruncateEvent
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accept, Accepted, Nack, Prepare, Promise
from paxos_des.paxos.view.node_state import lines_of_role
from paxos_des.report.steps.call_recorder import NO_ATTENTION, Attention
from paxos_des.report.story.recorder import Line, Recorder
from paxos_des.sim.events import DeliverEvent, DuplicateEvent, SendEvent


class SlotRecorder(Recorder):
    """Records what the roles know, by slot."""

    def __init__(self, *, attention: Attention = NO_ATTENTION) -> None:
        super().__init__(attention=attention)
        self._slots: dict[int, Slot | None] = {}  # of each message

    def watch(self, cluster: Cluster) -> None:
        super().watch(cluster)
        trace = cluster.trace
        trace.observe(TruncateEvent, self._on_truncated)
        trace.observe(InstallEvent, self._on_truncated)
        for message in (Prepare, Promise, Accept, Accepted, Nack):
            trace.observe(message, self._on_send)
        trace.observe(Phase1CompleteEvent, self._on_effect)
        trace.observe(DuplicateEvent, self._on_duplicate)

    def state_of(self, node: Node, slot: Slot | None) -> tuple[Line, ...]:
        return tuple(lines_of_role(node, slot)) or super().state_of(node, slot)

    def _on_event(self, event: TraceEvent) -> None:
        super()._on_event(event)
        node = event.node
        if isinstance(event, DeliverEvent):
            slot = self._slots.get(event.message_id)
            if slot is not None:
                self._touched[node, slot] = None
            machine = self._machines[node]
            if machine.disk is not None and isinstance(machine.node, Leader):
                # It may propose in the next slot, and tell nobody before that is on its disk.
                self._touched[node, machine.node.next_slot] = None

    def _on_send(self, event: SendEvent) -> None:
        slot = event.message.slot
        if not isinstance(slot, int):  # a variant may send anything
            slot = None
        self._slots[event.index] = slot
        self._touched[event.node, slot] = None

    def _on_truncated(self, event: Any) -> None:  # noqa: ANN401 - an event that says below which slot
        """Look again at all slots that the node no longer keeps."""
        below = event.below if isinstance(event, TruncateEvent) else event.slot
        slots = (slot for slot in self._states[event.node] if slot is not None and slot < below)
        self._touched.update({(event.node, slot): None for slot in slots})

    def _on_duplicate(self, event: DuplicateEvent) -> None:
        self._slots[event.index] = self._slots.get(event.message_id)
