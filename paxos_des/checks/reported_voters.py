"""The sets of `voters` that the votes of a run have named, and whether each still has a quorum.

Earlier sets count too, because a new leader may need their promises for the slots that it lacks.
"""

from collections.abc import Collection, Container, Iterable

from paxos_des.names import NodeId
from paxos_des.node.runtime.vote_reports import RecordedVote
from paxos_des.sim.events import EmitEvent, NemesisEvent, TraceEvent


class ReportedVoters:
    """Follows the votes and wipes of a run."""

    def __init__(self, groups: Iterable[Collection[NodeId]]) -> None:
        self.has_votes = False
        self.is_assumed = False  # the voters come from another run, as this one has no vote
        self._groups = {frozenset(group) for group in groups}
        self._needed: dict[tuple[NodeId, ...], int] = {}  # by set of voters
        # Until such a node votes again, it may be a new acceptor that no set includes.
        self._wiped: set[NodeId] = set()

    def on_vote(self, entry: EmitEvent) -> None:
        self.has_votes = True
        self._wiped.discard(entry.node)
        self._add(entry.what)

    def on_fault(self, entry: TraceEvent) -> None:
        if isinstance(entry, NemesisEvent) and entry.action == "wipe":
            self._wiped.add(entry.node)

    def assume(self, vote: RecordedVote) -> None:
        """Take the voters from a vote of another run."""
        self.is_assumed = vote.voters is not None
        self._add(vote)

    @property
    def may_need_more(self) -> bool:
        """Whether progress may need more than `nodes_needed` says."""
        return self.without_quorum(()) is not None

    def without_quorum(self, available: Container[NodeId]) -> tuple[NodeId, ...] | None:
        """Return a set of voters of which too few are available, or None."""
        for voters, needed in self._needed.items():
            if frozenset(voters) in self._groups and self._wiped.isdisjoint(voters):
                continue  # `nodes_needed` says how many of a whole group must survive
            left = [name for name in voters if name in available and name not in self._wiped]
            if len(left) < needed:
                return voters
        return None

    def _add(self, vote: RecordedVote) -> None:
        if vote.voters:
            size = len(vote.voters)
            phase_2 = vote.quorum or size // 2 + 1
            phase_1 = size - phase_2 + 1  # it must intersect every quorum of phase 2
            needed = max(phase_1, phase_2)
            self._needed[vote.voters] = min(needed, self._needed.get(vote.voters, needed))
