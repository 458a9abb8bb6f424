"""Bugs of stable storage: what nodes write to their disks, and restore after a crash."""

from dataclasses import replace
from functools import partial
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.messages import AcceptorMessage, Message, Prepare, Session
from paxos_des.paxos.multi_paxos import MULTI_PAXOS, Paxos
from paxos_des.paxos.mutants.mutant import LOSSY_DUEL, register_mutant
from paxos_des.paxos.records import Promised, Timer, Voted
from paxos_des.paxos.replica import Applied, Replica
from paxos_des.paxos.types import Operation, Slot, Value

storage_bug = partial(register_mutant, group="storage")

CRASHING_ACCEPTORS: dict[str, object] = {
    **LOSSY_DUEL,
    "drop": 0.2,
    "delay": "bimodal 1ms 20ms 0.3",
    "disks": "on",
    "fsync": "uniform 100us 2ms",
    "faults": [
        {"at": f"{4 + 3 * number}ms", "crash": f"acceptor-{number % 3}", "duration": "500us"}
        for number in range(25)
    ],
}
"""Acceptors crash in turn and restart soon. Some messages are slow, because a crash only matters if
a message from before it arrives after it.
"""


class WritesLater:
    """A host that collects what a node writes, and passes on all other calls."""

    def __init__(self, host: Any) -> None:  # noqa: ANN401 - any `Host`
        self.host = host
        self.unwritten: list[Write] = []

    def write(self, write: Write) -> None:
        self.unwritten.append(write)

    def __getattr__(self, call: str) -> Any:  # noqa: ANN401
        return getattr(self.host, call)


@storage_bug(
    "answers-before-fsync",
    source="ZooKeeper issues 3911, 4646 and 4785",
    check="agreement",
    scenario_changes={**CRASHING_ACCEPTORS, "fsync": "uniform 1ms 8ms"},
)
class AnswersBeforeFsync(Acceptor):
    """An acceptor responds before its write is durable.

    An answer before the fsync saves some milliseconds. A crash between the two loses a vote that
    others have counted.
    """

    def on_message(self, sender: NodeId, message: AcceptorMessage) -> None:
        host, later = self.host, WritesLater(self.host)
        self.host = later
        super().on_message(sender, message)
        self.host = host
        for write in later.unwritten:
            host.write(write)


ASK_AGAIN = Timer("ask-again")
ASK_AGAIN_US = 5_000


class CopyRequest(Message, frozen=True, gc=False):
    """Asks another acceptor for its state."""


class Copy(Message, frozen=True, gc=False):
    """The state of an acceptor, as the records that restore it."""

    IDENTITY = ()

    records: tuple[Promised | Voted, ...]


@storage_bug(
    "copies-state-on-recovery",
    source="Michael et al. 2017, on recovery without stable storage",
    protocol=replace(
        MULTI_PAXOS,
        acceptor=lambda name, settings: CopiesState(
            settings.leaders, tuple(other for other in settings.acceptors if other != name)
        ),
        acceptors_talk="to-each-other",
    ),
    check="agreement",
    scenario_changes={
        **CRASHING_ACCEPTORS,
        # Two of three crash at the same time, and then another two.
        "faults": [
            {"at": "10ms", "crash": "acceptor-0", "duration": "1ms"},
            {"at": "11ms", "crash": "acceptor-1", "duration": "1ms"},
            {"at": "25ms", "crash": "acceptor-1", "duration": "1ms"},
            {"at": "26ms", "crash": "acceptor-2", "duration": "1ms"},
        ],
    },
)
class CopiesState(Acceptor):
    """An acceptor restores its state from other acceptors after a crash.

    A node that has lost its state copies that of a majority. If several nodes restart at the same
    time, they copy from nodes that have lost their state too, and chosen values are lost.

    Until it has a copy, it ignores leaders, but sends its own state to others. It grants no lease.
    """

    def __init__(self, leaders: tuple[NodeId, ...], others: tuple[NodeId, ...]) -> None:
        super().__init__(leaders)
        self.others = others
        self.copies: dict[NodeId, Copy] | None = None

    def on_restart(self) -> None:
        # Forget what was on the disk, without a write.
        dict.clear(self.promises)
        dict.clear(self.votes)
        dict.pop(self.storage, "promised", None)
        self.copies = {}
        self.on_timer(ASK_AGAIN)

    def on_timer(self, timer: Timer) -> None:
        if self.copies is not None:
            self.send(self.others, CopyRequest())
            self.set_timer_us(timer, ASK_AGAIN_US)

    def on_message(self, sender: NodeId, message: AcceptorMessage | CopyRequest | Copy) -> None:
        if isinstance(message, CopyRequest):
            self.send(sender, self._copy())
        elif isinstance(message, Copy):
            self._on_copy(sender, message)
        elif self.copies is None:
            super().on_message(sender, message)

    def _copy(self) -> Copy:
        for_all = Promised(self.promised_ballot, from_slot=0)
        return Copy((for_all, *self.promises.values(), *self.votes.values()))

    def _on_copy(self, sender: NodeId, copy: Copy) -> None:
        if self.copies is None:
            return
        self.copies[sender] = copy
        if len(self.copies) <= len(self.others) // 2:
            return
        records = [record for copy in self.copies.values() for record in copy.records]
        self.copies = None
        for record in sorted(records, key=lambda record: record.ballot):
            if isinstance(record, Voted):
                dict.__setitem__(self.votes, record.slot, record)
            elif record.slot is not None:
                dict.__setitem__(self.promises, record.slot, record)
            else:
                dict.__setitem__(self.storage, "promised", record)
        super().on_restart()


@storage_bug(
    "deletes-old-votes-on-restart",
    source="Kafka before KIP-101, where a restarted follower truncates its log too far",
    check="agreement",
    preset="small-log",
)
class DeletesOldVotes(Acceptor):
    """An acceptor that restarts deletes its votes in ballots below its promise.

    A vote in an old ballot looks obsolete, because the new leader proposes something in each slot
    anyway. The vote can be one of those that chose a value, and the new leader never hears of it.
    """

    def on_restart(self) -> None:
        super().on_restart()
        for slot in [one for one in self.votes if self.votes[one].ballot < self.promised_ballot]:
            dict.pop(self.votes, slot)


def ignoring_failed_fsyncs(protocol: Paxos) -> Paxos:
    """A node continues after a failed fsync.

    An fsync fails, and the next one succeeds, because the kernel has marked the lost pages as
    clean. The acknowledged data is only in memory, and the next crash deletes it.
    """  # noqa: D401 - it describes the bug
    return replace(protocol, failed_fsync="ignore")


storage_bug(
    "fsync-failure-ignored",
    source="Rebello et al., USENIX ATC 2020, on five stores (known as fsyncgate in PostgreSQL)",
    protocol=ignoring_failed_fsyncs(MULTI_PAXOS),
    check="agreement",
    scenario_changes={
        **CRASHING_ACCEPTORS,
        # Each acceptor in turn has a failed fsync, and crashes soon after.
        "faults": [
            fault
            for number in range(12)
            for fault in (
                {
                    "at": f"{3 + 4 * number}ms",
                    "fsync-fails": f"acceptor-{number % 3}",
                    "duration": "3500us",
                },
                {
                    "at": f"{6 + 4 * number}ms",
                    "crash": f"acceptor-{number % 3}",
                    "duration": "500us",
                },
            )
        ],
    },
    random_delays_only="an untimed run has no failing fsyncs",
)(ignoring_failed_fsyncs)


@storage_bug(
    "promise-stored-once-per-leader",
    source="a variant of volatile-promise",
    check="durability",
    preset="small-log",
)
class StoresFirstPromise(Acceptor):
    """An acceptor does not store a higher promise to the same leader.

    The write is left out because the disk already says whom the acceptor follows. After a crash, it
    restores the lower ballot, and votes for a leader that it had promised to refuse.
    """

    def _on_prepare_all(self, sender: NodeId, prepare: Prepare) -> None:
        if prepare.ballot.leader == self.promised_ballot.leader:
            self.promised_ballot = max(self.promised_ballot, prepare.ballot)  # in memory only
        super()._on_prepare_all(sender, prepare)


@storage_bug(
    "snapshot-without-last-command",
    source="etcd #13766, which stores the index of an entry before its effects",
    check="exactly-once",
    preset="small-log",
)
class SnapshotBeforeLastCommand(Replica):
    """A snapshot claims to contain one command more than it does.

    The number of applied commands and their effects are read at different times. A replica that
    continues from the snapshot skips a command that all others have applied.
    """

    def apply(self, slot: Slot, value: Value) -> Applied:
        self.parts_before = super().snapshot_parts()
        return super().apply(slot, value)

    def snapshot_parts(self) -> tuple[Operation, tuple[Session, ...]]:
        return self.parts_before


def truncating_at_corruption(protocol: Paxos) -> Paxos:
    """Recovery truncates the log at a corrupt record.

    Recovery treats each record with a wrong checksum as the torn end of the log. If the corrupt
    record is in the middle, all acknowledged records after it are deleted.
    """
    return replace(protocol, corrupt_disk="truncate")


storage_bug(
    "truncates-at-corruption",
    source="Alagappan et al., FAST'18, on LogCabin and ZooKeeper",
    protocol=truncating_at_corruption(MULTI_PAXOS),
    check="agreement",
    scenario_changes={
        **CRASHING_ACCEPTORS,
        "fsync": "0us",
        "faults": [{"at": "18ms", "corrupt": "acceptor-0", "duration": "1ms"}],
    },
    random_delays_only="an untimed run does not corrupt disks",
)(truncating_at_corruption)


@storage_bug(
    "truncation-lost-in-crash",
    source="common mistake",
    check="durability",
    preset="small-log",
)
class LosesTruncation(Acceptor):
    """A restarted acceptor forgets which slots it has truncated.

    It takes the truncated slots for empty ones, and makes promises without votes there. A leader
    that is behind then proposes other values in slots where values are chosen.
    """

    def on_restart(self) -> None:
        dict.pop(self.storage, "truncated_below", None)
        super().on_restart()


@storage_bug(
    "volatile-promise",
    source="Michael et al. 2017 on VR Revisited, JPaxos and Paxos Made Live",
    check="agreement",
    scenario_changes=CRASHING_ACCEPTORS,
)
class VolatilePromise(Acceptor):
    """An acceptor loses its promises in a crash.

    Only votes are written to the disk. After a restart, the acceptor votes in a ballot that it had
    promised to refuse.
    """

    def on_restart(self) -> None:
        dict.clear(self.promises)
        dict.pop(self.storage, "promised", None)
        super().on_restart()


@storage_bug(
    "volatile-vote",
    source="Michael et al. 2017; the rejoining nodes of AOSA's Cluster by Consensus",
    check="agreement",
    scenario_changes=CRASHING_ACCEPTORS,
)
class VolatileVote(Acceptor):
    """An acceptor loses its votes in a crash.

    A restarted node restores its promises, and relies on the others to know the chosen values. A
    value that was chosen by a bare majority is then known to a minority only.
    """

    def on_restart(self) -> None:
        dict.clear(self.votes)
        super().on_restart()
