"""Raft that adds or removes one server at a time, after chapter 4 of Ongaro's dissertation.

It needs five nodes. ../raft-membership/README.md explains the bug, and lists what is left out.
"""

from random import Random
from typing import Any

from raft import Appended, Raft, Vote

from paxos_des import Request

SERVERS, FIRST_MEMBERS, FEWEST_MEMBERS = 5, 4, 3
SHARE_OF_CHANGES = 0.6


def changes_and_adds(random: Random, _client: str, _number: int) -> tuple[Any, ...]:
    """Return an operation. `toggle` removes a server that is a member, and adds one that is not."""
    if random.random() < SHARE_OF_CHANGES:
        return "toggle", f"node-{random.randrange(SERVERS)}"
    return "add", 1


class Membership(Raft):
    """Only members count for a majority. The other servers get the log, too."""

    model = staticmethod(lambda state, _operation, _any_result: iter([state]))  # type: ignore[assignment]
    operations = changes_and_adds  # type: ignore[assignment]
    nodes_needed = "all"  # the members may be any of the servers

    def on_start(self) -> None:
        assert len(self.nodes) == SERVERS, f"nodes: expected {SERVERS}, got {len(self.nodes)}"
        super().on_start()

    def configuration(self) -> tuple[set[str], int]:
        """Return the members, and the index of the last change. It counts before its commit."""
        members, changed_at = set(self.nodes[:FIRST_MEMBERS]), 0
        for index, entry in enumerate(self.log):
            if entry.request and entry.request.operation[0] == "toggle":
                members ^= {entry.request.operation[1]}
                changed_at = index
        return members, changed_at

    def is_majority(self, servers: set[str]) -> bool:
        members, _ = self.configuration()
        return len(members & servers) > len(members) // 2

    def on_vote(self, sender: str, message: Vote) -> None:
        if message.granted:
            self.votes.add(sender)
        if self.is_majority(self.votes):
            self.lead()

    def on_request(self, request: Request) -> None:
        is_change = self.role == "leader" and request.operation[0] == "toggle"
        if is_change and not self.may_change(request.operation[1]):
            self.reply(request, "refused")
        else:
            super().on_request(request)

    def may_change(self, server: str) -> bool:
        members, changed_at = self.configuration()
        return (
            changed_at <= self.commit_index
            and len(members ^ {server}) >= FEWEST_MEMBERS
            and self.has_committed_in_its_term()
        )

    def has_committed_in_its_term(self) -> bool:
        """After such a commit, a change of an earlier term that this log lacks can never win."""
        return bool(self.log[self.commit_index].term == self.current_term)

    def on_appended(self, sender: str, message: Appended) -> None:
        if not message.success:
            super().on_appended(sender, message)
            return
        index = self.match_index[sender] = max(self.match_index[sender], message.match_index)
        self.next_index[sender] = index + 1
        have_it = {peer for peer, matched in self.match_index.items() if matched >= index}
        if self.may_commit(index) and self.is_majority({self.name, *have_it}):
            self.commit(index)


class EarlyChange(Membership):
    """A new leader changes the members at once, as the dissertation allows (Ongaro 2015)."""

    def has_committed_in_its_term(self) -> bool:
        return True
