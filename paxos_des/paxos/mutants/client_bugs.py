"""Bugs in what clients see: retries, reads and leases."""

from collections import deque
from copy import deepcopy
from dataclasses import replace
from functools import partial

import msgspec

from paxos_des.names import NodeId
from paxos_des.paxos.acceptor import LEASE, Acceptor
from paxos_des.paxos.basic_proposer import BasicProposer
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.lease import Lease
from paxos_des.paxos.messages import Accept, Granted, Message, Reply, Session
from paxos_des.paxos.mutants.mutant import (
    FAILOVER,
    LOSSY_DUEL,
    THREE_LEADERS,
    executor_of,
    register_mutant,
    require_state_machine,
)
from paxos_des.paxos.replica import Applied, Replica
from paxos_des.paxos.types import Command, Operation, Slot, Value

client_bug = partial(register_mutant, group="clients, reads and leases")
lease_bug = partial(
    client_bug, check="linearizability", random_delays_only="an untimed run has no clocks"
)

LEASED_READS: dict[str, object] = {
    **FAILOVER,
    "heartbeat_timeout": "25ms",
    "requests": 24,
    "max_in_flight": 1,
    "state_machine": "register",
    "operations": {"write": 1, "read": 3},
    "reads": "lease",
    "delay": "uniform 1ms 3ms",
    "drop": 0,
    "duplicate": 0,
    "retransmit_timeout": "20ms",
    "request_timeout": "15ms",
}
"""The primary answers reads under a lease, while others write."""

PRIMARY_CUT_OFF = [
    {"at": "60ms", "cut": ["leader-1", name], "duration": "100ms", "ways": "both"}
    for name in ("leader-0", "acceptor-*", "client-0")
]
"""The old primary can reach only the other clients."""


@lease_bug(
    "lease-lost-in-crash",
    source="common mistake; in PaxosLease (Trencseni et al. 2012), a restarted node waits first",
    preset="takeovers",
)
class LosesLease(Acceptor):
    """An acceptor that restarts ignores the lease that it has granted.

    Leases are not on the disk, and the acceptor makes promises again at once. Another leader takes
    over and writes, while the holder of the lease still answers reads.
    """

    def on_restart(self) -> None:
        super().on_restart()
        self.lease_holder = None
        self.cancel_timer(LEASE)


@lease_bug(
    "lease-without-drift",
    source="tikv #964",
    scenario_changes={
        **LEASED_READS,
        "think_max": "20ms",
        "lease_duration": "60ms",
        "max_clock_drift": 0.4,
        "clocks": [{"node": "leader-1", "rate": 0.6}, {"node": "acceptor-*", "rate": 1.4}],
        "faults": PRIMARY_CUT_OFF,
    },
)
def leader_without_drift(name: NodeId, settings: ClusterConfig, told: NodeId | None) -> Leader:
    """A read lease assumes that all clocks run at the same rate.

    The leader and the acceptors measure the same lease, each by its own clock. If the leader's
    clock is slow, the others elect a new leader and write, while the old one still answers reads.
    """  # noqa: D401 - it describes the bug
    return Leader(name, replace(settings, max_clock_drift=0.0), told)


@lease_bug(
    "leased-read-of-old-state",
    source="common mistake; Raft (Ongaro 2014, 6.4) reads only after a commit in the own term",
    preset="takeovers",
)
class ReadsOldState(Lease):
    """A new primary serves leased reads before it has applied all chosen commands.

    The lease proves that nobody else is primary, so the local state looks current. Commands that
    the former primary got chosen may still be missing in it.
    """

    def answer_reads(self) -> None:
        self.reads = deque((0, command) for _, command in self.reads)
        super().answer_reads()


@lease_bug(
    "read-confirmed-by-old-acks",
    source="etcd #20418",
    scenario_changes={
        **LEASED_READS,
        "clients": 4,
        "think_max": "40ms",
        "lease_duration": "40ms",
        "backoff_min": "1ms",
        "backoff_max": "10ms",
        # Answers of acceptors to the primary are late, so they still arrive after it is cut off.
        "faults": [
            {
                "at": "20ms",
                "latency": ["acceptor-*", "leader-1"],
                "amount": "40ms",
                "duration": "40ms",
            },
            *PRIMARY_CUT_OFF,
        ],
        "horizon": "200ms",
    },
)
class CountsOldGrants(Lease):
    """Responses to old requests extend a read lease.

    A primary that is cut off still receives answers from before the partition. It takes them for
    answers to its last request, and answers reads while the others elect a new leader and write.
    """

    def on_granted(self, sender: NodeId, granted: Granted) -> None:
        super().on_granted(sender, msgspec.structs.replace(granted, number=self.number))


@client_bug(
    "read-skips-phase-2",
    source="Cassandra 12126",
    check="linearizability",
    scenario_changes={
        **THREE_LEADERS,
        "state_machine": "register",
        "operations": {"write": 1, "read": 2},
        "requests": 9,
        "max_in_flight": 1,
        "think_max": "5ms",
        "max_slots": "unbounded",
    },
)
class ReadSkipsPhase2(BasicProposer):
    """A read returns a reported vote without phase 2.

    A read runs phase 1 and returns a reported vote, which may be that of a minority. The next read
    can hear from other acceptors, and miss the value.
    """

    def __init__(self, leader: Leader) -> None:
        require_state_machine(leader.settings)
        super().__init__(leader)

    def _send_to_all(self, slot: Slot, message: Message) -> None:
        read, replica = self.in_flight[slot].command, executor_of(self.leader).replica
        if (
            not isinstance(message, Accept)
            or not isinstance(read, Command)
            or not replica.machine.is_read(read.operation)
            or replica.applied != slot
        ):
            super()._send_to_all(slot, message)
            return

        # The read takes no slot, so the next command can use it.
        del self.in_flight[slot]
        if self.leader.next_slot == slot + 1:
            self.leader.next_slot = slot
        seen = deepcopy(replica)
        seen.apply(slot, message.value)
        self.leader.send(read.client, Reply(read.sequence, None, seen.read(read.operation)))


@client_bug(
    "retry-applied-twice",
    source="khepri PR 250; etcd #18424; akka-raft #64",
    check="exactly-once",
    scenario_changes={
        **LOSSY_DUEL,
        "state_machine": "kv",
        "max_slots": "unbounded",
        "requests": 4,
        "request_timeout": "20ms",
    },
)
class NoSessions(Replica):
    """A replica applies a retried command twice.

    An answer is late, and the client sends the command to another leader, which does not know that
    it is chosen. The command is chosen in two slots, and each of them is applied.
    """

    def apply(self, slot: Slot, value: Value) -> Applied:
        if isinstance(value, Command):
            self._sessions.pop(value.client, None)
        return super().apply(slot, value)


@client_bug(
    "session-has-last-command-only",
    source="common mistake; in Viewstamped Replication, a client has only one open request",
    check="exactly-once",
    preset="small-log",
)
class RemembersLastCommand(Replica):
    """A replica remembers only the last command of each client.

    This is enough if a client waits for each answer before its next request. With two requests at a
    time, the earlier one is sent again, and is applied again.
    """

    def apply(self, slot: Slot, value: Value) -> Applied:
        applied = super().apply(slot, value)
        if isinstance(value, Command) and not applied.repeated:
            session = self._sessions[value.client]
            session.results = {value.sequence: session.results[value.sequence]}
        return applied


@client_bug(
    "sessions-not-in-snapshot",
    source="common mistake; Raft (Ongaro 2014, 6.3) makes sessions a part of the replicated state",
    check="exactly-once",
    preset="small-log",
)
class SnapshotWithoutSessions(Replica):
    """A snapshot contains the application state but not the client sessions.

    Only the data is copied into the snapshot. A replica that continues from it does not know which
    commands are applied, and applies a retried one again.
    """

    def snapshot_parts(self) -> tuple[Operation, tuple[Session, ...]]:
        return super().snapshot_parts()[0], ()


@client_bug(
    "stale-local-read",
    source="d-engine #381; Xline #870; Redis-Raft (Jepsen)",
    check="linearizability",
    scenario_changes={
        **LOSSY_DUEL,
        "state_machine": "register",
        "operations": {"write": 1, "read": 3},
        "max_slots": "unbounded",
        "requests": 8,
        "max_in_flight": 1,
        "think_max": "20ms",
    },
)
class ReadsLocally(Leader):
    """A primary serves reads from its own state without a lease.

    A read changes nothing, so the primary answers it without asking others. Another leader may have
    taken over and answered writes before the old one hears of it.
    """

    def __init__(self, name: NodeId, settings: ClusterConfig, told: NodeId | None = None) -> None:
        require_state_machine(settings)
        super().__init__(name, settings, told)

    def _on_request(self, command: Command) -> None:
        replica = executor_of(self).replica
        if self.is_primary and replica.machine.is_read(command.operation):
            result = replica.read(command.operation)
            self.send(command.client, Reply(command.sequence, None, result))
        else:
            super()._on_request(command)
