"""Finds a request that has reached two nodes, both of which may have executed it."""

from collections.abc import Sequence

from paxos_des.checks.check import Observers
from paxos_des.checks.values import describe_value
from paxos_des.names import NodeId
from paxos_des.node.runtime.messages import Redirect, Refusal, Request
from paxos_des.sim.events import DropEvent, InvokeEvent, SendEvent


class Retries:
    """Notes the attempts of clients, and which of them were lost or declined."""

    def __init__(self) -> None:
        self._attempts: dict[int, SendEvent] = {}  # by index, without those that were lost
        self._declines: list[SendEvent] = []

    def observers(self) -> Observers:
        return {
            Request: self._on_request,
            Redirect: self._declines.append,
            Refusal: self._declines.append,
            DropEvent: self._on_drop,
        }

    def _on_request(self, entry: SendEvent) -> None:
        self._attempts[entry.index] = entry

    def _on_drop(self, entry: DropEvent) -> None:
        self._attempts.pop(entry.message_id, None)

    def advice(self, requests: Sequence[InvokeEvent]) -> str | None:
        """Name the first of these requests that two nodes have received and not declined."""
        declined = {(one.to, one.message.sequence, (one.node,)) for one in self._declines}
        reached: dict[object, list[NodeId]] = {one.command: [] for one in requests}
        for attempt in self._attempts.values():
            command = attempt.message.command
            if ((attempt.node,), command.sequence, attempt.to) not in declined:
                reached.get(command, []).extend(attempt.to)
        for command, nodes in reached.items():
            if others := [node for node in nodes if node != nodes[0]]:
                return (
                    f"{describe_value(command)} reached both {nodes[0]} and {others[0]}; "
                    'if nodes cannot detect a retry, set client_retries = "off"'
                )
        return None
