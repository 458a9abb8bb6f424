"""The replica: applies chosen commands to a state machine, in slot order, each command once.

It runs in its leader's main SimPy process: see `leader.py`.

A client repeats a request that is not answered, so one command may be chosen in several slots. The
results of a client's commands are its *session*. Sessions are part of the replicated state, and of
snapshots, so all replicas agree which commands are repeated.

Old results are deleted. A client has at most `window` consecutive sequence numbers open: it sends
request n only when all up to n - window are answered. An answer is sent when a slot and all below
it are applied. So when n is chosen, nobody waits for the results up to n - window any more.
"""

from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Batch, commands_in
from paxos_des.node.runtime.events import ApplyEvent, InstallEvent, SnapshotEvent
from paxos_des.paxos.log_truncation import LogTruncation
from paxos_des.paxos.messages import Session, Snapshot
from paxos_des.paxos.state_machines import MACHINES, MachineKind, StateMachine
from paxos_des.paxos.types import Command, Operation, Slot, Value, freeze

if TYPE_CHECKING:
    from paxos_des.paxos.leader import Leader


class OpenSession(msgspec.Struct):
    """The session of one client: see `messages.Session`."""

    below: int = 0
    results: dict[int, tuple[Slot, Operation]] = {}

    def prune(self, below: int) -> None:
        """Delete the results of all sequence numbers below this one."""
        if below - self.below <= len(self.results):
            for sequence in range(self.below, below):
                self.results.pop(sequence, None)
        else:  # a jump, by a client that does not keep to its window
            self.results = {one: found for one, found in self.results.items() if one >= below}
        self.below = below


class Applied(NamedTuple):
    """The result of applying a value; `repeated`: the command took effect in a lower slot."""

    slot: Slot
    value: Value
    result: Operation = None
    repeated: bool | tuple[bool, ...] = False


class Replica:
    """Applies chosen values to a state machine, once per client and sequence number. `applied` is
    the first slot that is not applied.

    A client has at most `session_window` consecutive sequence numbers open; None: any number, and
    no result is deleted.
    """

    def __init__(self, kind: MachineKind, session_window: int | None) -> None:
        self.session_window = session_window
        self.applied: Slot = 0
        self.machine: StateMachine = MACHINES[kind]()
        self._sessions: defaultdict[NodeId, OpenSession] = defaultdict(OpenSession)

    def apply(self, slot: Slot, value: Value) -> Applied:
        """Apply the value of the next slot.

        A repeated command has no effect, and the result of the first time, or None if that is
        deleted.
        """
        assert slot == self.applied, f"slot {self.applied} is next, then {slot}"
        self.applied = slot + 1
        if type(value) is not Command:
            return self._apply_batch(slot, value) if type(value) is Batch else Applied(slot, value)

        session = self._sessions[value.client]
        sequence, results = value.sequence, session.results
        if sequence < session.below:
            return Applied(slot, value, None, repeated=True)
        first = results.get(sequence)
        if first is not None:
            return Applied(slot, value, first[1], repeated=True)
        result = self.machine.apply(value.operation)
        results[sequence] = (slot, result)
        window = self.session_window
        if window is not None and sequence - window >= session.below:
            session.prune(sequence - window + 1)
        return Applied(slot, value, result)

    def _apply_batch(self, slot: Slot, batch: Batch) -> Applied:
        parts = []
        for command in batch.commands:
            self.applied = slot
            parts.append(self.apply(slot, command))
        _, _, results, repeated = zip(*parts, strict=True)
        return Applied(slot, batch, results, repeated)

    def result_of(self, client: NodeId, sequence: int) -> tuple[Slot, Operation] | None:
        """Return the slot and the result of an applied command, unless it is deleted."""
        session = self._sessions.get(client)
        return None if session is None else session.results.get(sequence)

    def has_applied(self, client: NodeId, sequence: int) -> bool:
        """Whether a command was applied, or its client does not wait for it any more."""
        session = self._sessions.get(client)
        return session is not None and (sequence < session.below or sequence in session.results)

    def read(self, operation: Operation) -> Operation:
        """Answer a read from the current state; it takes no slot."""
        assert self.machine.is_read(operation), f"reads change nothing, then {operation}"
        return self.machine.apply(operation)

    def snapshot_parts(self) -> tuple[Operation, tuple[Session, ...]]:
        """Return the `state` and the `sessions` of a `Snapshot` whose slot is `applied`."""
        sessions = tuple(
            Session(
                client,
                session.below,
                tuple((one, *session.results[one]) for one in sorted(session.results)),
            )
            for client, session in sorted(self._sessions.items(), key=lambda item: item[0])
        )
        return self.machine.state(), sessions

    def install(self, snapshot: Snapshot) -> None:
        assert snapshot.slot >= self.applied, f"{self.applied} applied, then {snapshot.slot}"
        self.applied = snapshot.slot
        self.machine.restore(snapshot.state)
        self._sessions.clear()
        for session in snapshot.sessions:
            results = {one: (slot, freeze(found)) for one, slot, found in session.results}
            self._sessions[session.client] = OpenSession(session.below, results)


class Executor:
    """Applies what a leader has learned, answers clients, and takes snapshots."""

    def __init__(self, leader: "Leader", replica: Replica) -> None:
        self.leader = leader
        self.replica = replica

    def apply_all(self) -> None:
        """Apply what is learned up to the first gap, and take snapshots on the way."""
        leader, learner, replica = self.leader, self.leader.learner, self.replica
        truncation, configurations = leader.truncation, leader.configurations
        while replica.applied < learner.first_unlearned:
            value = learner.learned[replica.applied]
            applied = replica.apply(replica.applied, value)
            leader.trace(ApplyEvent, *applied)
            if configurations.can_change:
                configurations.on_chosen(applied.slot, value, repeated=applied.repeated is True)
            if leader.awaiting_reply:
                for command in commands_in(value):
                    leader.answer((command.client, command.sequence))
            if truncation is not None and replica.applied - truncation.held >= truncation.every:
                self._take_snapshot(truncation)

    def install(self, sender: NodeId, snapshot: Snapshot) -> None:
        """Replace all slots below a snapshot of another leader by it, and store it."""
        truncation = self.leader.truncation
        assert truncation is not None, f"nothing to keep {snapshot} in"
        self.restore(snapshot)
        self.leader.storage["snapshot"] = snapshot
        self.leader.trace(InstallEvent, snapshot.slot, snapshot.chain, sender)
        self.leader.trace(SnapshotEvent, snapshot.slot, snapshot.chain, waits=True)
        truncation.keep(snapshot)
        for name in sorted(self.leader.awaiting_reply):
            if self.replica.has_applied(*name):
                self.leader.answer(name)

    def restore(self, snapshot: Snapshot) -> None:
        leader = self.leader
        self.replica.install(snapshot)
        if leader.configurations.can_change:
            leader.configurations.install(snapshot)
        leader.learner.install(snapshot.slot, snapshot.chain)
        leader.saw_slot(leader.learner.first_unlearned - 1)

    def _take_snapshot(self, truncation: LogTruncation) -> None:
        leader, slot = self.leader, self.replica.applied
        chain = leader.learner.chain_at(slot)
        configurations = leader.configurations
        acceptors = configurations.parts(slot) if configurations.can_change else ()
        snapshot = Snapshot(slot, chain, *self.replica.snapshot_parts(), acceptors)
        leader.storage["snapshot"] = snapshot
        leader.trace(SnapshotEvent, slot, chain, waits=True)
        truncation.keep(snapshot)
        if leader.is_primary:
            truncation.broadcast_truncate()
