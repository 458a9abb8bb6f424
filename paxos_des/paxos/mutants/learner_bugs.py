"""Bugs of learners and replicas."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import commands_in
from paxos_des.node.runtime.events import ApplyEvent
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.checks.counting import numbered_response
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.learner import Learned, Learner
from paxos_des.paxos.messages import Accept, Accepted, CatchUp, LeaderMessage
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants.mutant import (
    FAILOVER,
    LOSSY_DUEL,
    THREE_LEADERS,
    executor_of,
    register_mutant,
)  # fmt: skip
from paxos_des.paxos.replica import Executor
from paxos_des.paxos.types import NULL_BALLOT, Ballot, Slot, Value

learner_bug = partial(register_mutant, group="learner and replica")


@learner_bug(
    "applies-out-of-order",
    source="the 2009 program",
    check="in-order-apply",
    scenario_changes={**LOSSY_DUEL, "state_machine": "kv", "max_slots": 2, "requests": 4},
)
class AppliesOutOfOrder(Executor):
    """A replica applies values in the order in which it learns them.

    Each value is applied as soon as it is learned, and slots are mostly learned in order. When one
    slot is late, this replica applies the next one first, and other replicas do not.
    """

    count = 0  # the values that it has applied, once it has skipped a slot

    def apply_all(self) -> None:
        learned = self.leader.learner.learned  # in the order in which they were learned
        if not (self.count or self.leader.learner.has_gap):
            super().apply_all()
            return
        self.count = self.count or sum(slot < self.replica.applied for slot in learned)
        for slot, value in list(learned.items())[self.count :]:
            self.count, self.replica.applied = self.count + 1, slot
            self.leader.trace(ApplyEvent, *self.replica.apply(slot, value))
            for command in commands_in(value):
                self.leader.answer((command.client, command.sequence))


@learner_bug(
    "applies-own-proposal",
    source="copycat issue 268",
    check="exactly-once",
    scenario_changes={**LOSSY_DUEL, "state_machine": "kv"},
)
class AppliesOwnProposal(Leader):
    """A former leader applies the value that it proposed, not the chosen one.

    A leader appends a value to its log, is replaced, and hears that the log is chosen up to this
    slot. Another leader's value was chosen there, but it applies its own.
    """

    def __init__(self, *arguments: Any, **parts: Any) -> None:  # noqa: ANN401 - those of a leader
        super().__init__(*arguments, **parts)
        self.appended: dict[Slot, Value] = {}

    def send(self, to: NodeId | Iterable[NodeId], message: object, waits: bool = True) -> None:  # noqa: FBT001, FBT002 - as in `Node`
        if isinstance(message, Accept):
            self.appended[message.slot] = message.value
        super().send(to, message, waits)

    def _on_learned(self, learned: Learned) -> None:
        log = self.learner.learned
        log[learned.slot] = self.appended.get(learned.slot, learned.value)
        super()._on_learned(learned)


@learner_bug(
    "counts-votes-across-ballots",
    source="common mistake",
    check="agreement",
    scenario_changes=THREE_LEADERS,
)
class CountsVotesAcrossBallots(Learner):
    """A learner adds up the votes of different ballots.

    The learner counts the acceptors that have voted in a slot. Two votes for different values, in
    different ballots, then look like a quorum for the second value.
    """

    def on_vote(self, source: NodeId, slot: Slot, ballot: Ballot, value: Value) -> Learned | None:
        learned = super().on_vote(source, slot, NULL_BALLOT, value)
        return None if learned is None else learned._replace(ballot=ballot)


@learner_bug("counts-votes-not-acceptors", source="the 2009 program", check="agreement")
class CountsVotes(Learner):
    """A learner counts a duplicate vote twice.

    The learner counts Accepted messages, not the acceptors that sent them. If the network
    duplicates a vote, a minority looks like a quorum.
    """

    def on_vote(self, source: NodeId, slot: Slot, ballot: Ballot, value: Value) -> Learned | None:
        number = len(self.voters(slot, ballot))
        return super().on_vote(numbered_response(source, "vote", number), slot, ballot, value)


class CumulativeLeader(Leader):
    """Counts a vote as a vote in all lower slots that it proposes in the same ballot."""

    def on_message(self, sender: NodeId, message: LeaderMessage) -> None:
        if isinstance(message, Accepted) and message.ballot == self.proposer.current_ballot():
            for slot in self.proposer.in_flight_below(message.slot):
                value = self.proposer.value_in(slot)
                assert value is not None, f"expected a value in slot {slot}"
                super().on_message(sender, Accepted(slot, message.ballot, value))
        super().on_message(sender, message)


class InOrderAcceptor(Acceptor):
    """Votes in slots in their order, so that one vote can stand for all lower slots.

    It ignores an Accept that comes too early, as the leader sends it again. It grants no lease.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        if not self._leaves_gap(accept):
            super()._on_accept(sender, accept)

    def _leaves_gap(self, accept: Accept) -> bool:
        before = self.votes.get(accept.slot - 1)
        if before is not None and before.ballot == accept.ballot:
            return False
        promised = self.storage.get("promised")
        return promised is None or (promised.ballot, promised.from_slot) != (
            accept.ballot, accept.slot,
        )  # fmt: skip


@learner_bug(
    "cumulative-ack-over-a-gap",
    source="oxia PR 1239",
    protocol=replace(
        MULTI_PAXOS,
        acceptor=lambda _, settings: AcceptsGapInEmptyLog(settings.leaders),
        leader=CumulativeLeader,
    ),
    check="agreement",
    scenario_changes={**LOSSY_DUEL, "phase1": "stable", "max_slots": 3, "requests": 6},
)
class AcceptsGapInEmptyLog(InOrderAcceptor):
    """An acceptor without votes votes in any slot, and so acknowledges all lower ones.

    One acknowledgement covers all entries up to it, because a log has no gaps. A new follower that
    missed the first entries starts with the first one that arrives, and acknowledges them all.
    """

    def _leaves_gap(self, accept: Accept) -> bool:
        return bool(self.votes) and super()._leaves_gap(accept)


@learner_bug(
    "installs-older-snapshot",
    source="openraft PR 543",
    check="exactly-once",
    scenario_changes={
        **LOSSY_DUEL,
        **FAILOVER,
        "heartbeat_interval": "5ms",
        "heartbeat_timeout": "60ms",
        "requests": 8,
        "max_in_flight": 2,
        "state_machine": "list",
        "snapshot_interval": 2,
        "catch_up_interval": "10ms",
        "catch_up_batch": 2,
        "peer_timeout": "10ms",
        "request_timeout": "20ms",
        "gap_timeout": "20ms",
        "delay": "bimodal 1ms 20ms 0.3",
    },
)
class InstallsOlderSnapshot(Leader):
    """A replica installs a snapshot that is older than its own state.

    A snapshot arrives late, when the replica has already continued with the log. The replica
    installs it anyway, and applies the next commands to an old state.
    """

    def on_message(self, sender: NodeId, message: LeaderMessage) -> None:
        if isinstance(message, CatchUp) and message.snapshot is not None:
            replica = executor_of(self).replica
            applied = replica.applied
            if message.snapshot.slot <= applied:
                replica.applied = message.snapshot.slot
                replica.install(message.snapshot)
                replica.applied = applied
        super().on_message(sender, message)


@learner_bug(
    "learns-from-one-vote",
    source="common mistake",
    # The primary stays up here and gets the value chosen in the end, so agreement holds.
    check="learned-chosen",
    scenario_changes={**LOSSY_DUEL, "initial_primaries": "highest", "first_contact": "highest"},
)
class LearnsFromOneVote(Leader):
    """A standby leader learns a value from a single vote.

    A standby stores what it hears, and relies on the primary to get it chosen. If the primary fails
    first, the standby answers clients with a value that was not chosen.
    """

    def on_message(self, sender: NodeId, message: LeaderMessage) -> None:
        if not isinstance(message, Accepted) or self.is_primary:
            super().on_message(sender, message)
            return
        slot, ballot, value = message.slot, message.ballot, message.value
        self.saw_slot(slot)
        if self.learner.on_told(slot, value):
            self._on_learned(Learned(slot, value, ballot, (sender,)))


@learner_bug(
    "overwrites-learned-value",
    source="the 2009 program",
    check="stable-history",
    scenario_changes={**LOSSY_DUEL, "grace_period": "50ms"},
)
class OverwritesLearnedValue(Learner):
    """A late vote replaces a value that was already learned.

    The log is a dictionary, and each new value is stored without a check for an existing one. A
    delayed vote of a minority then replaces the chosen value.
    """

    def on_vote(self, source: NodeId, slot: Slot, ballot: Ballot, value: Value) -> Learned | None:
        if slot not in self.learned or self.learned[slot] == value:
            return super().on_vote(source, slot, ballot, value)
        self._learn(slot, value)
        return Learned(slot, value, ballot, (source,))


@learner_bug(
    "snapshot-install-keeps-hash",
    source="common mistake",
    check="agreement",
    scenario_changes={
        **FAILOVER,
        "requests": 12,
        "max_in_flight": 1,
        "state_machine": "kv",
        "snapshot_interval": 2,
        "peer_timeout": "20ms",
        "faults": [{"at": "20ms", "fail": "leader-0", "duration": "100ms"}],
    },
)
class KeepsHashOnInstall(Learner):
    """A learner that installs a snapshot keeps its old history hash.

    Replicas compare their logs by a running hash. A replica that installs a snapshot replaces its
    state, but continues with the hash of its own old log.
    """

    def install(self, slot: Slot, chain: str) -> None:  # noqa: ARG002 - that is the bug
        _, own = self.forgotten
        super().install(slot, own)
