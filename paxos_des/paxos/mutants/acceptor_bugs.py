"""Bugs of acceptors."""

from collections.abc import Iterable
from functools import partial

import msgspec

from paxos_des.names import NodeId
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.messages import Accept, AcceptorMessage, Nack, Prepare
from paxos_des.paxos.mutants.mutant import LOSSY_DUEL, THREE_LEADERS, register_mutant
from paxos_des.paxos.records import Promised, Timer
from paxos_des.paxos.types import NULL_BALLOT, Ballot, Slot

acceptor_bug = partial(register_mutant, group="acceptor")


@acceptor_bug("accept-below-promise", source="the 2009 program", check="agreement")
class AcceptsBelowPromise(Acceptor):
    """An acceptor votes in any ballot, whatever it has promised.

    The acceptor stores its promise, but does not check it when an Accept arrives. An Accept that is
    delayed until after a promise to a higher ballot still gets a vote.

    Rule P1a of Paxos Made Simple, 2.2, is missing.

    It does not refuse any Prepare either. That does no more harm, because promises have no effect.
    """

    def _promised_ballot(self, slot: Slot) -> Ballot:  # noqa: ARG002 - nothing binds any slot
        return NULL_BALLOT


@acceptor_bug(
    "accept-compares-with-vote-only", source="a variant of accept-below-promise", check="agreement"
)
class ComparesWithVoteOnly(Acceptor):
    """An acceptor compares an Accept with its last vote, not with its promise.

    The acceptor stores two ballots, the promised one and that of its last vote, and the code
    compares with the wrong one. The bug shows only between a promise and the vote that follows it.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        promises, self.promises = self.promises, {}
        super()._on_accept(sender, accept)
        self.promises = promises


@acceptor_bug(
    "accept-does-not-raise-promise",
    source="the ambiguous sentence of Paxos Made Simple (Brooker 2021); PyPI's `paxos` 0.1",
    check="agreement",
    scenario_changes={**THREE_LEADERS, "drop": 0.4, "delay": "exponential 8ms"},
)
class DoesNotRaisePromise(Acceptor):
    """A vote does not raise the acceptor's promise.

    An acceptor that missed the Prepare of a high ballot votes in that ballot, and then in a lower
    one that it has promised. A third leader hears of the lower vote only, although the higher one
    helped to choose a value.
    """

    def _promised_ballot(self, slot: Slot) -> Ballot:
        own = self.promises[slot].ballot if slot in self.promises else NULL_BALLOT
        return max(own, self.promised_ballot)


EXPIRE = Timer("expire")
TIME_TO_LIVE_US = 20_000


@acceptor_bug(
    "acceptor-state-expires",
    source="Cassandra's Paxos state with a time to live (CEP-14)",
    check="agreement",
)
class StateExpires(Acceptor):
    """An acceptor's promises and votes expire.

    Paxos state takes space, so it gets a time to live, because old slots should be decided. A slow
    leader then runs phase 1 with acceptors that no longer know of the chosen value.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        super()._on_accept(sender, accept)
        self.set_timer_us(EXPIRE, TIME_TO_LIVE_US)

    def on_timer(self, timer: Timer) -> None:
        if timer == EXPIRE:
            self.storage.update(promises={}, votes={})
        else:
            super().on_timer(timer)


@acceptor_bug(
    "crashes-on-duplicate-accept",
    source="the 2009 program",
    check="liveness",
    scenario_changes={"max_slots": "unbounded", "liveness_deadline": "10s", "horizon": "11s"},
)
class CrashesOnDuplicateAccept(Acceptor):
    """An acceptor halts on a duplicate Accept.

    The acceptor keeps its promises in a dictionary, and removes the entry when it votes. A
    duplicate Accept finds no entry, raises an exception, and ends the acceptor's thread.

    So does an Accept in a ballot that is not its current promise.
    """

    has_crashed = False

    def on_message(self, sender: NodeId, message: AcceptorMessage) -> None:
        if isinstance(message, Accept):
            slot, ballot = message.slot, message.ballot
            is_promised = slot in self.promises and self.promises[slot].ballot == ballot
            has_voted = slot in self.votes and self.votes[slot].ballot >= ballot
            is_expected = (is_promised or self.promised_ballot == ballot) and not has_voted
            self.has_crashed = self.has_crashed or not is_expected
        if not self.has_crashed:
            super().on_message(sender, message)


@acceptor_bug(
    "promise-compares-leader-first",
    source="the 2009 program",
    check="agreement",
    scenario_changes={
        "delay": "bimodal 1ms 20ms 0.3",
        "drop": 0.2,
        "retransmit_timeout": "20ms",
        "backoff_min": "1ms",
        "backoff_max": "10ms",
    },
)
class ComparesLeaderFirst(Acceptor):
    """An acceptor compares the leaders of two ballots before their rounds.

    A ballot is stored as a pair in the wrong order, and pairs are compared from the left. A low
    ballot of a higher leader then beats the next ballot of a lower leader.
    """

    def _on_prepare(self, sender: NodeId, prepare: Prepare) -> None:
        assert prepare.slot is not None, prepare
        slot, ballot = prepare.slot, prepare.ballot
        promise = self.promises.get(slot, Promised(NULL_BALLOT, slot=slot))
        promised = promise.ballot
        if (ballot.leader, ballot.round) < (promised.leader, promised.round):
            self.send(sender, Nack(ballot, promised, slot=slot))
            return
        dict.pop(self.promises, slot, None)  # hide it from the correct comparison
        super()._on_prepare(sender, prepare)
        dict.setdefault(self.promises, slot, promise)


@acceptor_bug(
    "promises-lower-ballots",
    source="the 2009 program, which compares rounds with port numbers",
    check="agreement",
)
class PromisesLowerBallots(DoesNotRaisePromise):
    """An acceptor promises any ballot, even one below its promise.

    The check of a Prepare never fails, because it compares the wrong numbers. A late Prepare of a
    low ballot replaces the promise that a higher ballot relies on.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        is_accepted = accept.ballot >= self._promised_ballot(accept.slot)
        super()._on_accept(sender, accept)
        if is_accepted:
            promise = Promised(accept.ballot, slot=accept.slot)
            dict.__setitem__(self.promises, accept.slot, promise)  # in memory only

    def _on_prepare(self, sender: NodeId, prepare: Prepare) -> None:
        if prepare.slot in self.promises:
            dict.__delitem__(self.promises, prepare.slot)
        super()._on_prepare(sender, prepare)


@acceptor_bug(
    "refuses-higher-accept",
    source="MyPaxos issue 19",
    check="liveness",
    scenario_changes={
        "initial_primaries": "highest",
        "first_contact": "highest",
        "max_slots": "unbounded",
        "acceptors": 5,
        "requests": 8,
        "drop": 0.3,
        "retransmit_timeout": "20ms",
        "liveness_deadline": "500ms",
        "horizon": "3s",
    },
)
class RefusesHigherAccept(Acceptor):
    """An acceptor votes only in the ballot that it has promised.

    The acceptor expects an Accept in exactly the promised ballot, and refuses a higher one. An
    acceptor that missed a Prepare then makes the leader give up a ballot that a quorum has
    promised.

    This is safe: it votes less often than rule P1a of Paxos Made Simple, 2.2, allows.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        promised = self._promised_ballot(accept.slot)
        if accept.ballot > promised:
            self.send(sender, Nack(accept.ballot, promised, slot=accept.slot))
        else:
            super()._on_accept(sender, accept)


@acceptor_bug(
    "reports-promised-ballot",
    source="EPaxos's single ballot variable (Sutra 2019); the 2009 program",
    check="agreement",
    scenario_changes={**THREE_LEADERS, "backoff_min": "20ms", "backoff_max": "60ms"},
)
class ReportsPromisedBallot(Acceptor):
    """An acceptor reports its vote with the promised ballot.

    A promise overwrites the stored ballot of an older vote, which then seems to be from the
    promised ballot. It wins against the votes that were really cast in that ballot.
    """

    def _on_prepare(self, sender: NodeId, prepare: Prepare) -> None:
        assert prepare.slot is not None, prepare
        votes, vote = self.votes, self.votes.get(prepare.slot)
        if vote is not None:
            promised = self._promised_ballot(prepare.slot)
            self.votes = {prepare.slot: msgspec.structs.replace(vote, ballot=promised)}
        super()._on_prepare(sender, prepare)
        self.votes = votes


@acceptor_bug(
    "revote-keeps-old-ballot",
    source="a variant of reports-promised-ballot",
    # Agreement breaks only after four ballots, each of which reads a part of the one before. Two
    # leaders rarely get there, so the check looks at the reported votes.
    check="reported-votes",
    scenario_changes=LOSSY_DUEL,
)
class RevoteKeepsOldBallot(Acceptor):
    """A second vote for the same value keeps the ballot of the first.

    A vote for the value that is already stored looks redundant, so the acceptor does not store its
    ballot. A single vote for another value, in a ballot between the two, then looks newer.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        slot, before = accept.slot, self.votes.get(accept.slot)
        super()._on_accept(sender, accept)
        vote = self.votes.get(slot)
        if before is not None and vote is not before and before.value == accept.value:
            # In memory only.
            dict.__setitem__(self.votes, slot, before)
            dict.__setitem__(self.promises, slot, Promised(accept.ballot, slot=slot))


@acceptor_bug(
    "same-value-below-promise",
    source="a variant of accept-below-promise",
    check="promises",
    scenario_changes=THREE_LEADERS,
)
class SameValueBelowPromise(Acceptor):
    """An acceptor ignores its promise if it has already voted for the value.

    A second vote for the same value looks harmless, so the acceptor does not check its promise. The
    vote is in a lower ballot than the promise, and the leader that got the promise does not know of
    it.
    """

    def _on_accept(self, sender: NodeId, accept: Accept) -> None:
        vote = self.votes.get(accept.slot)
        if vote is None or vote.value != accept.value:
            super()._on_accept(sender, accept)
            return
        promises, self.promises = self.promises, {}
        super()._on_accept(sender, accept)
        self.promises = promises


@acceptor_bug(
    "sends-no-nack",
    source="the 2009 program",
    check="liveness",
    scenario_changes={
        "max_slots": "unbounded",
        "request_timeout": "100ms",
        "faults": [{"at": "12ms", "fail": "leader-1"}],
        "liveness_deadline": "10s",
        "horizon": "11s",
    },
)
class SendsNoNack(Acceptor):
    """An acceptor rejects a ballot without sending a Nack.

    Paxos lets an acceptor ignore a ballot that is too low, so the Nack is left out. A leader whose
    ballot is too low never learns the reason, and repeats the same ballot forever.

    This is safe: in Paxos Made Simple, 2.2, this answer is only an optimisation.
    """

    def send(self, to: NodeId | Iterable[NodeId], message: object, waits: bool = True) -> None:  # noqa: FBT001, FBT002 - as in `Node`
        if not isinstance(message, Nack):
            super().send(to, message, waits)
