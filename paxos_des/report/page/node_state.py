"""What a node knows at a moment, in a few words: asked from the node itself.

A trace is not enough: it does not say, for example, how many promises a leader has counted.
"""

from collections.abc import Collection, Iterator
from functools import singledispatch
from typing import Any

from paxos_des.mutants.paxos_2009.acceptor import Acceptor2009
from paxos_des.mutants.paxos_2009.leader import Leader2009
from paxos_des.node import Node
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.basic_proposer import BasicProposer, SlotPhase1, SlotPhase2
from paxos_des.paxos.client import Client
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.proposer import Phase1, Preempted
from paxos_des.paxos.stable_proposer import Phase2, StableProposer
from paxos_des.paxos.types import NULL_BALLOT, Ballot, Slot
from paxos_des.report.timeline import describe_data
from paxos_des.scenario.scenario import pluralize

Line = tuple[str, Any]
"""Words, and the value that follows them; None if none does."""

REQUESTS_SHOWN = 2


def state_of(node: Node, slot: Slot | None) -> tuple[Line, ...]:
    """Return what a node knows about a slot; with None, what does not belong to a slot."""
    lines_of = _own if getattr(node.host, "is_strict", False) else _lines_of
    return tuple(lines_of(node, slot))


@singledispatch
def _lines_of(_: object, __: Slot | None) -> Iterator[Line]:
    yield from ()


@_lines_of.register
def _acceptor(node: Acceptor, slot: Slot | None) -> Iterator[Line]:
    if slot is None:
        if node.promised_ballot != NULL_BALLOT:
            yield f"promised {tuple(node.promised_ballot)} for all slots", None
        return
    if slot in node.promises:
        yield f"promised {tuple(node.promises[slot].ballot)}", None
    if slot in node.votes:
        vote = node.votes[slot]
        yield f"voted {tuple(vote.ballot)}", vote.value


@_lines_of.register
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


@_lines_of.register
def _client(node: Client, slot: Slot | None) -> Iterator[Line]:
    if slot is not None:
        return
    if len(node.asking) > REQUESTS_SHOWN:
        yield f"waits for {len(node.asking):,} answers", None
        return
    for one in node.asking.values():
        yield f"waits for {one.leader}:", one.command


@_lines_of.register
def _acceptor_2009(node: Acceptor2009, slot: Slot | None) -> Iterator[Line]:
    if slot is None:
        if node.has_crashed:
            yield "its thread has ended", None
        return
    if slot in node.seen:
        yield f"has seen {tuple(node.seen[slot])}", None
    if slot in node.votes:
        vote = node.votes[slot]
        yield f"voted {tuple(vote.ballot)}", vote.value


@_lines_of.register
def _leader_2009(node: Leader2009, slot: Slot | None) -> Iterator[Line]:
    if slot is None:
        yield "primary" if node.is_primary else "secondary", None
        if node.has_crashed:
            yield "its thread has ended", None
        return
    for ballot, proposal in node.proposals.get(slot, {}).items():
        if proposal.state == "proposed":
            yield f"prepares {tuple(ballot)}: {pluralize(len(proposal.agrees), 'promise')}", None
        elif proposal.state == "agreed":
            yield f"proposes {tuple(ballot)}", proposal.value
            yield f"heard of {pluralize(len(proposal.voters), 'vote')}", None
    if slot in node.decided:
        yield "learned", node.decided[slot]


def _own(node: Node, slot: Slot | None) -> Iterator[Line]:
    """Yield the attributes of a node of one's own, and what it has stored beside them, as far as
    they are not None or empty.
    """
    if slot is not None:
        return
    known = vars(node)
    stored = {f"stored {key}": one for key, one in node.storage.items() if key not in known}
    for name, value in (known | stored).items():
        if name.startswith("_") or name in _OF_ANY_NODE or value is None:
            continue
        if not (isinstance(value, Collection) and not value):
            yield f"{name} = {describe_data(value)}", None


_OF_ANY_NODE = frozenset(("name", "nodes", "peers", "host", "storage", "params"))
