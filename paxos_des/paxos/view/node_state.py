"""What a role of Paxos knows at a moment, in a few words: asked from the node itself.

A trace is not enough: it does not say, for example, how many promises a leader has counted.
"""

from collections.abc import Iterator, Mapping
from functools import singledispatch
from typing import Any

from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.basic_proposer import BasicProposer, SlotPhase1, SlotPhase2
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.proposer import Phase1, Preempted
from paxos_des.paxos.records import has_ballot
from paxos_des.paxos.stable_proposer import Phase2, StableProposer
from paxos_des.paxos.types import NULL_BALLOT, Ballot, Slot
from paxos_des.report.story.recorder import Line
from paxos_des.scenario.scenario import pluralize


@singledispatch
def lines_of_role(_: object, __: Slot | None) -> Iterator[Line]:
    """Yield what a role knows about a slot; with None, what does not belong to a slot."""
    yield from ()


@lines_of_role.register
def _acceptor(node: Acceptor, slot: Slot | None) -> Iterator[Line]:
    if slot is None:
        if isinstance(node.promised_ballot, tuple) and node.promised_ballot != NULL_BALLOT:
            yield f"promised {tuple(node.promised_ballot)} for all slots", None
        return
    found: list[Any] = [
        one.get(slot) if isinstance(one, Mapping) else None for one in (node.promises, node.votes)
    ]
    promise, vote = found
    if has_ballot(promise):
        yield f"promised {tuple(promise.ballot)}", None
    if has_ballot(vote) and hasattr(vote, "value"):
        yield f"voted {tuple(vote.ballot)}", vote.value


@lines_of_role.register
def _leader(node: Leader, slot: Slot | None) -> Iterator[Line]:
    proposer = node.proposer
    if slot is None:
        if node.primary is not None:
            yield "primary" if node.is_primary else f"follows {node.primary}", None
        if isinstance(proposer, StableProposer):
            yield from _phase(proposer.phase)
        if node.learner.has_gap:
            yield f"misses slot {node.learner.first_unlearned}", None
        below, history_hash = node.learner.forgotten
        if below:
            yield f"truncated below slot {below}: hash {history_hash[:8]}", None
        return
    if isinstance(proposer, BasicProposer) and slot in proposer.in_flight:
        yield from _phase(proposer.in_flight[slot].phase)
    if slot in node.learner.learned:
        yield "learned", node.learner.learned[slot]
        return
    votes = getattr(node.learner, "_voters", {}).get(slot, {})
    if votes and all(isinstance(ballot, Ballot) for ballot in votes):  # not so in some mutants
        counts = (f"{len(voters)} in {tuple(ballot)}" for ballot, voters in votes.items())
        yield f"votes heard: {', '.join(counts)}", None


def _phase(
    phase: Phase1 | Phase2 | SlotPhase1 | SlotPhase2 | Preempted | None,
) -> Iterator[Line]:
    match phase:
        case Phase1() | SlotPhase1():
            yield (
                f"prepares {tuple(phase.ballot)}: {pluralize(len(phase.promises), 'promise')}",
                None,
            )
        case SlotPhase2():
            yield f"proposes {tuple(phase.ballot)}", phase.value
        case Phase2():
            yield f"leads ballot {tuple(phase.ballot)}", None
        case Preempted():
            yield "was refused, and waits", None
