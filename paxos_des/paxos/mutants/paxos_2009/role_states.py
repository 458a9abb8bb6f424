"""What the roles of the 2009 program know, for run pages."""

from collections.abc import Iterator

from paxos_des.node.runtime.commands import Slot
from paxos_des.paxos.mutants.paxos_2009.acceptor import Acceptor2009
from paxos_des.paxos.mutants.paxos_2009.leader import Leader2009
from paxos_des.paxos.view.node_state import lines_of_role
from paxos_des.paxos.view.paxos_view import PAXOS_VIEW
from paxos_des.report.story.recorder import Line
from paxos_des.scenario.scenario import pluralize

VIEW_2009 = PAXOS_VIEW
"""The view of Paxos, which knows the two roles below once this module is imported."""


@lines_of_role.register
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


@lines_of_role.register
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
