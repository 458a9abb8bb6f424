"""The learner, which finds out what is chosen: by counting votes (PMS 2.3), or told by others.

It runs in its leader's main SimPy process: see `leader.py`.
"""

from collections import defaultdict
from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import commands_in
from paxos_des.paxos.quorum import Quorums
from paxos_des.paxos.types import Ballot, Command, Slot, Value
from paxos_des.scenario.protocol.history import EMPTY_HISTORY_HASH, extend_history_hash


class Learned(NamedTuple):
    """A chosen value, and the votes that were counted for it."""

    slot: Slot
    value: Value
    ballot: Ballot
    votes: tuple[NodeId, ...]


class Learner:
    """Counts the distinct acceptors that have voted in one slot and ballot."""

    def __init__(self, quorums: Quorums) -> None:
        self.quorums = quorums
        self.learned: dict[Slot, Value] = {}  # and not truncated
        # The first slot in which each command, by client and sequence number, was learned.
        self.slots_of: dict[tuple[NodeId, int], Slot] = {}
        self.first_unlearned: Slot = 0
        # How many slots are truncated, and the hash of their history.
        self.forgotten: tuple[int, str] = (0, EMPTY_HISTORY_HASH)
        self._voters: defaultdict[Slot, dict[Ballot, dict[NodeId, None]]] = defaultdict(dict)
        self._chains: dict[Slot, str] = {}

    @property
    def has_gap(self) -> bool:
        """Whether a slot is learned above one that is not."""
        return self.forgotten[0] + len(self.learned) > self.first_unlearned

    def on_vote(self, source: NodeId, slot: Slot, ballot: Ballot, value: Value) -> Learned | None:
        """Count a vote; return what it lets this leader learn, if anything."""
        if slot < self.first_unlearned or slot in self.learned:
            return None

        voters = self._voters[slot].setdefault(ballot, {})
        voters[source] = None
        if not self.quorums.is_phase2(voters):
            return None
        del self._voters[slot]
        self._learn(slot, value)
        return Learned(slot, value, ballot, tuple(voters))

    def on_told(self, slot: Slot, value: Value) -> bool:
        """Learn what another leader says is chosen; return whether it is news."""
        if slot < self.first_unlearned or slot in self.learned:
            return False
        self._voters.pop(slot, None)
        self._learn(slot, value)
        return True

    def voters(self, slot: Slot, ballot: Ballot) -> dict[NodeId, None]:
        """Return who is known to have voted there; empty once the slot is learned."""
        return self._voters.get(slot, {}).get(ballot, {})

    def chain_at(self, slot: Slot) -> str:
        """Return the hash of the history below `slot`, starting from the longest known one."""
        known = [self.forgotten, *(one for one in self._chains.items() if one[0] <= slot)]
        length, chain = max(known)
        assert length <= slot <= self.first_unlearned, f"{slot} of {self.first_unlearned}"
        for place in range(length, slot):
            chain = extend_history_hash(chain, self.learned[place])
        self._chains[slot] = chain
        return chain

    def forget(self, below: Slot) -> None:
        """Replace all slots below one by the hash of their history."""
        self._put_in_place(below, self.chain_at(below))

    def install(self, slot: Slot, chain: str) -> None:
        """Replace all slots below that of a snapshot by the hash of their history."""
        assert slot > self.first_unlearned, f"{self.first_unlearned}, then {slot}"
        self.first_unlearned = slot
        for old in [one for one in self._voters if one < slot]:
            del self._voters[old]
        self._put_in_place(slot, chain)
        while self.first_unlearned in self.learned:
            self.first_unlearned += 1

    def _put_in_place(self, below: Slot, chain: str) -> None:
        for slot in range(self.forgotten[0], below):
            for command in commands_in(self.learned.pop(slot, None)):
                name = (command.client, command.sequence)
                if self.slots_of.get(name) == slot:
                    del self.slots_of[name]
        self.forgotten = (below, chain)
        self._chains = {slot: one for slot, one in self._chains.items() if slot > below}

    def _learn(self, slot: Slot, value: Value) -> None:
        self.learned[slot] = value
        if isinstance(value, Command):
            self.slots_of.setdefault((value.client, value.sequence), slot)
        else:
            for command in commands_in(value):
                self.slots_of.setdefault((command.client, command.sequence), slot)
        while self.first_unlearned in self.learned:
            self.first_unlearned += 1
