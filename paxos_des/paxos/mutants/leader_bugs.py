"""Bugs of leaders."""

from functools import partial

import msgspec

from paxos_des.names import NodeId, index_of
from paxos_des.paxos.basic_proposer import BasicProposer, Proposal, SlotPhase1, SlotPhase2
from paxos_des.paxos.checks.counting import numbered_response
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accept, LeaderMessage, Nack, Promise, Reply
from paxos_des.paxos.mutants.mutant import FAILOVER, LOSSY_DUEL, THREE_LEADERS, register_mutant
from paxos_des.paxos.proposer import BallotGenerator, Phase1, safe_value
from paxos_des.paxos.stable_proposer import Phase2, StableProposer
from paxos_des.paxos.types import NOOP, Ballot, Command, Slot, Value, Vote

leader_bug = partial(register_mutant, group="leader")


@leader_bug(
    "answers-before-chosen",
    source="Redis, and MongoDB with write concern 1 (Jepsen 2013)",
    check="durability",
)
class AnswersBeforeChosen(Leader):
    """A leader responds to a client before the command is chosen.

    The primary answers without waiting for a quorum, to keep the latency low. If it then fails or
    loses its ballot, another value can be chosen, and an acknowledged command is lost.
    """

    def _on_request(self, command: Command) -> None:
        is_new = (command.client, command.sequence) not in self.proposed
        super()._on_request(command)
        if is_new and (command.client, command.sequence) in self.proposed:
            self.send(command.client, Reply(command.sequence, self.next_slot - 1))


@leader_bug(
    "ballot-reuse",
    source="phxpaxos issue 145; PyPI's `composable-paxos`; the 2009 program",
    check="agreement",
    scenario_changes={
        **LOSSY_DUEL,
        "phase1": "stable",
        "initial_primaries": ["leader-1"],
        "first_contact": "leader-1",
        "request_timeout": "10ms",
        "retry_jitter": 0.5,
        "disks": "on",
        "faults": [
            {"at": f"{4 + 10 * number}ms", "crash": "leader-1", "duration": "1ms"}
            for number in range(8)
        ],
    },
)
class ReusesBallots(BallotGenerator):
    """A leader starts again with its first ballot after a crash.

    Acceptors restore their state after a restart, but the leader does not restore its round. It
    uses a ballot again in which acceptors have already voted for another value.
    """

    def on_restart(self) -> None:
        """Ignore the stored rounds."""


@leader_bug(
    "counts-promises-not-acceptors",
    source="the 2009 program",
    check="agreement",
    scenario_changes=LOSSY_DUEL,
)
class CountsPromises(BasicProposer):
    """A leader counts a duplicate promise twice.

    The leader counts Promise messages, not the acceptors that sent them. The network duplicates a
    Promise, or an acceptor answers a repeated Prepare again.
    """

    def on_promise(self, sender: NodeId, promise: Promise) -> None:
        proposal = None if promise.slot is None else self.in_flight.get(promise.slot)
        if proposal is not None and isinstance(proposal.phase, SlotPhase1):
            sender = numbered_response(sender, "promise", len(proposal.phase.promises))
        super().on_promise(sender, promise)


@leader_bug(
    "duplicate-leader-id",
    source="common mistake: ZooKeeper's myid or MySQL's auto.cnf in the image of a machine",
    # No message is lost or late here, so only the check of ballots sees the bug.
    check="ballots",
    scenario_changes={
        **FAILOVER,
        "drop": 0,
        "duplicate": 0,
        "faults": [{"at": "16ms", "fail": "leader-1"}],
    },
)
def leader_with_last_id(name: NodeId, settings: ClusterConfig, told: NodeId | None) -> Leader:
    """Two leaders have the same id, so they use the same ballots.

    A standby is installed from an image of the primary, which includes the file with its id. Both
    are rarely primary at the same time, so nothing fails until an old message arrives late.
    """
    made = Leader(name, settings, told)
    made.ballots.index = index_of(settings.leaders[-1])
    return made


@leader_bug("ignores-accepted-values", source="common mistake", check="agreement")
class IgnoresAcceptedValues(BasicProposer):
    """A leader proposes its own value, whatever votes are reported.

    Phase 1 is treated as a lock: a leader that has the promises writes its own value. It overwrites
    a value that was chosen in an earlier ballot.

    Rule P2c of Paxos Made Simple, 2.2, is missing.
    """

    def _voted(self, promises: dict[NodeId, tuple[Vote, ...]]) -> Value | None:  # noqa: ARG002
        return None


@leader_bug(
    "ignores-reported-votes",
    source="the Multi-Paxos of happy-simulator",
    check="agreement",
    scenario_changes={**LOSSY_DUEL, "phase1": "stable"},
)
class IgnoresReportedVotes(StableProposer):
    """A new stable leader ignores the votes that phase 1 reports.

    Phase 1 is treated as an election, in which only the number of promises matters. The new leader
    then proposes its own values in slots that the former leader has filled.
    """

    def _begin_phase2(self, phase1: Phase1) -> None:
        promises: dict[NodeId, tuple[Vote, ...]] = dict.fromkeys(phase1.promises, ())
        super()._begin_phase2(Phase1(phase1.ballot, phase1.from_slot, promises))


@leader_bug(
    "longest-log-wins",
    source="common mistake; Raft (Ongaro and Ousterhout 2014, 5.4.1) compares terms before lengths",
    # The old leader fails before it learns the chosen value. So nobody learns two values, and only
    # the votes show the bug.
    check="chosen-once",
    scenario_changes={
        **FAILOVER,
        "delay": "1ms",
        "requests": 8,
        "drop": 0.3,
        "retransmit_timeout": "20ms",
        "faults": [{"at": "3500us", "fail": "leader-1"}],
    },
)
class LongestLogWins(StableProposer):
    """A new leader uses only the longest reported log.

    The longest log has the most entries, so the new leader ignores the others. Messages to any
    acceptor can be lost, so a value can be chosen that the longest log lacks.
    """

    def _begin_phase2(self, phase1: Phase1) -> None:
        longest = max(phase1.promises, key=lambda name: len(phase1.promises[name]))
        votes = {**dict.fromkeys(phase1.promises, ()), longest: phase1.promises[longest]}
        super()._begin_phase2(Phase1(phase1.ballot, phase1.from_slot, votes))


@leader_bug(
    "mixed-ballot-promises",
    source="MyPaxos issue 18",
    check="agreement",
    scenario_changes=THREE_LEADERS,
)
class CountsOldPromises(BasicProposer):
    """A leader counts promises for its older ballots.

    Promises are counted by slot, so a late promise for an abandoned ballot counts for the new one.
    Its sender may have voted for another leader in the meantime.
    """

    def on_promise(self, sender: NodeId, promise: Promise) -> None:
        proposal = None if promise.slot is None else self.in_flight.get(promise.slot)
        if proposal is not None and isinstance(proposal.phase, SlotPhase1):
            promise = msgspec.structs.replace(promise, ballot=proposal.phase.ballot)
        super().on_promise(sender, promise)


@leader_bug(
    "nack-as-promise", source="common mistake", check="agreement", scenario_changes=THREE_LEADERS
)
class CountsNackAsPromise(Leader):
    """A leader counts a Nack as a promise without votes.

    Both answers to a Prepare have the same type, and the leader does not check the flag that tells
    them apart. An acceptor that refused because of a higher ballot then counts for the quorum.
    """

    def on_message(self, sender: NodeId, message: LeaderMessage) -> None:
        proposer = self.proposer
        if isinstance(proposer, BasicProposer) and isinstance(message, Nack):
            proposal = None if message.slot is None else proposer.in_flight.get(message.slot)
            if proposal is not None and isinstance(proposal.phase, SlotPhase1):
                message = Promise(message.ballot, (), slot=message.slot)
        super().on_message(sender, message)


@leader_bug(
    "noop-is-a-client-value",
    source="the 2009 program, which fills gaps with the value 0",
    check="validity",
    scenario_changes={
        **LOSSY_DUEL,
        "max_slots": "unbounded",
        "first_contact": "leader-1",
        "gap_timeout": "10ms",
    },
)
class FillsWithZero(BasicProposer):
    """A leader fills gaps with a value that a client could have sent.

    A gap needs some value, and 0 looks like an empty one. Replicas cannot tell it from a client's
    value, so they apply a command that no client has sent.
    """

    def fill(self, gaps: list[Slot]) -> None:
        for slot in gaps:
            self._begin(slot, Command(self.leader.name, slot, 0))


@leader_bug(
    "noop-without-phase-1",
    source="the 2009 program; log merges at election in several systems",
    check="agreement",
    scenario_changes={
        **LOSSY_DUEL,
        "max_slots": 2,
        "clients": 3,
        "requests": 3,
        "gap_timeout": "10ms",
    },
)
class FillsWithoutPhase1(BasicProposer):
    """A leader fills a gap with a no-op without phase 1.

    A slot of which the leader knows nothing looks empty, and a no-op looks harmless. A value may
    have been chosen there by votes that did not reach this leader.
    """

    def fill(self, gaps: list[Slot]) -> None:
        for slot in gaps:
            ballot = self.leader.ballots.new()
            self.in_flight[slot] = Proposal(slot, NOOP, SlotPhase2(ballot, NOOP))
            self._send_to_all(slot, Accept(slot, ballot, NOOP))


@leader_bug(
    "proposes-first-reported-vote",
    source="common mistake",
    check="agreement",
    scenario_changes=THREE_LEADERS,
)
class ProposesFirstReportedVote(BasicProposer):
    """A leader proposes the first reported vote, not the highest.

    The leader knows that it has to propose a reported value, and takes the first one. If votes of
    two ballots are reported, only the value of the higher ballot can have been chosen.

    Half of rule P2c of Paxos Made Simple, 2.2, is missing.
    """

    def _voted(self, promises: dict[NodeId, tuple[Vote, ...]]) -> Value | None:
        return next((vote.value for votes in promises.values() for vote in votes), None)


@leader_bug(
    "reads-last-promise-only",
    source="the 2009 program",
    check="agreement",
    scenario_changes=LOSSY_DUEL,
)
class ReadsLastPromiseOnly(BasicProposer):
    """A leader reads the votes in only the last promise of a quorum.

    The leader counts promises, and reads only the message that completes the quorum. If the
    acceptor that has voted answers earlier, its vote is ignored.
    """

    def _voted(self, promises: dict[NodeId, tuple[Vote, ...]]) -> Value | None:
        *_, last = promises.values()
        return safe_value(last)


@leader_bug(
    "recovered-value-not-proposed",
    source="the cluster of AOSA's 500 Lines or Less",
    check="liveness",
    scenario_changes={
        **FAILOVER,
        "state_machine": "kv",
        "faults": [{"at": "16ms", "fail": "leader-1"}],
        "liveness_deadline": "10s",
        "horizon": "12s",
    },
)
class DoesNotProposeRecovered(StableProposer):
    """A new leader does not propose the values that phase 1 reports.

    A new leader assumes that somebody else is still proposing the reported values. That was the
    leader that failed, so their slots stay open and block everything after them.

    This is safe: it proposes nothing in slots for which votes were reported.
    """

    def _begin_phase2(self, phase1: Phase1) -> None:
        self.recovered = {vote.slot for votes in phase1.promises.values() for vote in votes}
        super()._begin_phase2(phase1)

    def _send_accept(self, phase: Phase2, slot: Slot, value: Value) -> None:
        if slot not in self.recovered:
            super()._send_accept(phase, slot, value)


@leader_bug(
    "resends-own-value", source="common mistake", check="ballots", scenario_changes=LOSSY_DUEL
)
class ResendsOwnValue(BasicProposer):
    """A leader resends an Accept with its own value, not the adopted one.

    The first Accept and the repeated one are built in different places, from different variables.
    In one ballot, some acceptors vote for the adopted value and others for the leader's own.
    """

    def _resend(self, proposal: Proposal) -> None:
        phase = proposal.phase
        if isinstance(phase, SlotPhase2):
            phase = SlotPhase2(phase.ballot, proposal.command)
        super()._resend(msgspec.structs.replace(proposal, phase=phase))


@leader_bug(
    "retries-in-a-new-slot",
    source="the 2009 program",
    # The command may be chosen in both slots, but replicas with sessions apply it once. So the
    # check looks at the open slot, which the 2009 program fills after 15 s.
    check="liveness",
    scenario_changes={
        "state_machine": "kv",
        "max_slots": "unbounded",
        "requests": 6,
        "request_timeout": "500ms",
        "gap_timeout": "15s",
        "faults": [{"at": "8ms", "fail": "leader-1"}],
        "liveness_deadline": "5s",
        "horizon": "7s",
    },
)
class RetriesInANewSlot(BasicProposer):
    """A leader proposes a rejected command again in a new slot.

    A refused leader leaves the slot to the other leader, and uses the next one. If the other leader
    has failed, the slot stays open and blocks everything after it.
    """

    def back_off(self, slot: Slot | None, *, attempts: int) -> None:  # noqa: ARG002 - it does not
        assert slot is not None, "each slot has its own ballot"
        proposal = self.in_flight.pop(slot)
        if isinstance(proposal.command, Command):
            self.propose(proposal.command)


@leader_bug(
    "round-not-raised-after-nack",
    source="an implementation of CASPaxos in Go; the 2009 program",
    check="liveness",
    scenario_changes={
        **FAILOVER,
        "requests": 8,
        "max_in_flight": 1,
        "think_max": "40ms",
        "disks": "on",
        "faults": [
            {"at": "20ms", "crash": "leader-1", "duration": "1ms"},
            {"at": "100ms", "fail": "leader-1"},
        ],
        "liveness_deadline": "10s",
        "horizon": "12s",
    },
)
class IgnoresRoundInNack(BallotGenerator):
    """A leader ignores the round in a Nack, and tries the next one.

    A Nack contains the ballot that the leader has to exceed, but the leader does not read it. A new
    primary is then refused once for each round that the old one has used.

    This is safe: its ballots rise, and none is used twice.
    """

    def advance_past(self, ballot: Ballot) -> None:
        """Ignore the ballot in the Nack."""


@leader_bug(
    "votes-ordered-by-leader",
    source="the 2009 program",
    check="agreement",
    scenario_changes=THREE_LEADERS,
)
class OrdersVotesByLeader(BasicProposer):
    """A leader orders reported votes by their leader before their round.

    Ballots are compared as pairs that start with the leader. An old vote for a higher leader then
    beats the newer votes that chose a value.
    """

    def _voted(self, promises: dict[NodeId, tuple[Vote, ...]]) -> Value | None:
        reported = [vote for votes in promises.values() for vote in votes]
        reported.sort(key=lambda vote: (vote.ballot.leader, vote.ballot.round))
        return reported[-1].value if reported else None
