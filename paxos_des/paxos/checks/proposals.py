"""Checks what leaders propose: phase 2a, with the promises that it rests on."""

from typing import ClassVar

import msgspec

from paxos_des.checks.check import Check, Observers
from paxos_des.checks.values import describe_value
from paxos_des.names import NodeId
from paxos_des.node.values import same_value
from paxos_des.paxos.checks.votes import QuorumsBySlot
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.messages import Accept, Promise
from paxos_des.paxos.types import Ballot, Slot
from paxos_des.sim.events import SendEvent


class _Phase1(msgspec.Struct, gc=False):
    """The promises to a ballot, for one slot or for all."""

    promises: dict[NodeId, tuple[SendEvent, ...]]
    """By acceptor. If it was asked twice, its two reports may differ, and the leader may have used
    either.
    """
    quorum: tuple[NodeId, ...] | None = None
    """The acceptors whose promises the leader uses; None: it has not started phase 2."""
    has_votes: bool = False  # whether any of the promises reports one


class Proposals(Check):
    """A leader asks for votes only after a quorum has promised its ballot, and only for the value
    of the highest vote that these promises report.

    PMS 2.2, phase 2a: "If the proposer receives a response to its prepare requests (numbered n)
    from a majority of acceptors, then it sends an accept request […] with a value v, where v is the
    value of the highest-numbered proposal among the responses, or is any value if the responses
    reported no proposals."
    """

    name: ClassVar[str] = "proposals"

    def __init__(self, configurations: QuorumsBySlot) -> None:
        self._configurations = configurations
        # By ballot and slot (None: all slots); None after a proposal that rests on it.
        self._phases: dict[tuple[Ballot, Slot | None], _Phase1 | None] = {}

    def observers(self) -> Observers:
        return {
            Promise: self._on_promise,
            Phase1CompleteEvent: self._on_complete,
            Accept: self._on_accept,
        }

    def _on_promise(self, entry: SendEvent) -> None:
        promise = entry.message
        key = (promise.ballot, promise.slot)
        if key not in self._phases:
            self._phases[key] = _Phase1({})
        phase = self._phases[key]
        if phase is not None:
            if promise.votes:
                phase.has_votes = True
            phase.promises[entry.node] = (*phase.promises.get(entry.node, ()), entry)

    def _on_complete(self, entry: Phase1CompleteEvent) -> None:
        phase = self._phases.get((entry.ballot, entry.slot))
        if phase is not None:
            phase.quorum = entry.promises
        for name in entry.promises:
            if phase is None or name not in phase.promises:
                message = (
                    f"{entry.node} counts a promise of {name} to ballot {tuple(entry.ballot)}, "
                    "which it has not given"
                )
                self.violate(entry.time_us, message, entry.index)

    def _on_accept(self, entry: SendEvent) -> None:
        accept = entry.message
        ballot, slot = accept.ballot, accept.slot
        if (ballot, slot) in self._phases:
            phase = self._phases[ballot, slot]
            if phase is None:
                return  # it is sent again
            self._phases[ballot, slot] = None
        else:
            phase = self._phases.get((ballot, None))
        if phase is None or phase.quorum is None:
            message = (
                f"{entry.node} proposes in slot {slot} and ballot {tuple(ballot)} without phase 1"
            )
            self.violate(entry.time_us, message, entry.index)
            return
        self._check_quorum(entry, phase.quorum)
        self._check_value(entry, phase, phase.quorum)

    def _check_quorum(self, entry: SendEvent, quorum: tuple[NodeId, ...]) -> None:
        slot, ballot = entry.message.slot, entry.message.ballot
        acceptors, quorums = self._configurations.at(slot)
        voters = acceptors & set(quorum)
        if not quorums.is_phase1(voters):
            message = (
                f"{entry.node} proposes in slot {slot} and ballot {tuple(ballot)} after promises "
                f"of {', '.join(quorum) or 'nobody'}, which are no quorum"
            )
            self.violate(entry.time_us, message, entry.index)

    def _check_value(self, entry: SendEvent, phase: _Phase1, quorum: tuple[NodeId, ...]) -> None:
        if not phase.has_votes:
            return  # the usual case for a new slot
        slot, value = entry.message.slot, entry.message.value
        reported = [
            [(vote, promise.index) for promise in phase.promises.get(name, ())
             for vote in promise.message.votes if vote.slot == slot]
            for name in quorum
        ]  # fmt: skip
        if not any(reported):
            return
        # The first report of each acceptor has its lowest vote. One of the later ones may be used.
        least = max(votes[0][0].ballot for votes in reported if votes)
        allowed = [one for votes in reported for one in votes if one[0].ballot >= least]
        if not any(same_value(vote.value, value) for vote, _ in allowed):
            vote, number = allowed[0]
            message = (
                f"{entry.node} proposes {describe_value(value)} in slot {slot} and ballot "
                f"{tuple(entry.message.ballot)}, although a promise reports a vote for "
                f"{describe_value(vote.value)} in ballot {tuple(vote.ballot)}"
            )
            self.violate(entry.time_us, message, number, entry.index)
