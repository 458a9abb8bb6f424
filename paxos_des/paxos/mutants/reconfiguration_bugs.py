"""Bugs of reconfiguration: changes of the set of acceptors."""

from collections.abc import Collection
from functools import partial

from paxos_des.names import NodeId
from paxos_des.paxos.mutants.mutant import LOSSY_DUEL, register_mutant
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.reconfiguration import Configuration, Configurations, change_in
from paxos_des.paxos.stable_proposer import Phase2, StableProposer
from paxos_des.paxos.types import Slot, Value

reconfiguration_bug = partial(register_mutant, group="reconfiguration")

RECONFIGURING: dict[str, object] = {
    **LOSSY_DUEL,
    "max_slots": "unbounded",
    "standby_acceptors": 3,
    "reconfiguration_lag": 10,
    "reconfigurations": [
        {"at": f"{old}us", "replace": [f"acceptor-{old}", f"acceptor-{old + 3}"]}
        for old in range(3)
    ],
    "requests": 8,
    "max_in_flight": 1,
}
"""All three acceptors are replaced, one after the other."""


@reconfiguration_bug(
    "old-quorum-dropped-early",
    source="DPaxos (Whittaker 2021); CRAQ (Whittaker 2020)",
    check="agreement",
    scenario_changes={**RECONFIGURING, "phase1": "stable"},
)
class AsksNewAcceptorsOnly(Configurations):
    """Phase 1 asks only the new acceptors while the old ones still decide slots.

    Once a change is chosen, a leader asks only the new acceptors for their votes. The old acceptors
    decide the slots before the change takes effect, and may have chosen values there.
    """

    def acceptors_from(self, slot: Slot) -> tuple[NodeId, ...]:  # noqa: ARG002 - that is the bug
        return self.now.acceptors

    def is_phase1_from(self, slot: Slot, promises: Collection[NodeId]) -> bool:  # noqa: ARG002
        return self.now.quorums.is_phase1(self.now.acceptors_among(promises))


@reconfiguration_bug(
    "reconfiguration-applied-on-receipt",
    source="etcd #5004 and #7625",
    check="agreement",
    scenario_changes=RECONFIGURING,
)
class AppliesOnReceipt(Configurations):
    """A reconfiguration takes effect on each node when it arrives there.

    A change arrives at different times on different nodes, while slots are in progress. For the
    same slot, one node counts the votes of the old acceptors, and another asks the new ones.
    """

    def at(self, slot: Slot) -> Configuration:
        assert slot < self.end
        return self.now

    def is_phase1(self, slot: Slot, promises: Collection[NodeId]) -> bool:
        return super().is_phase1(slot, self.now.acceptors_among(promises))


@reconfiguration_bug(
    "uncommitted-reconfiguration",
    source="Raft (Ongaro 2015); copycat #23; braft #182",
    check="agreement",
    scenario_changes={
        **LOSSY_DUEL,
        "phase1": "stable",
        "max_slots": "unbounded",
        # Ongaro's example has four servers. Two are the smallest even number.
        "acceptors": 2,
        "standby_acceptors": 1,
        "reconfiguration_lag": 10,
        "reconfigurations": [
            {"at": "0us", "add": "acceptor-2"},
            {"at": "0us", "remove": "acceptor-0"},
        ],
        "clients": 0,
        "requests": 0,
        "max_in_flight": 1,
    },
)
class UsesUncommittedChange(StableProposer):
    """A leader uses its own reconfiguration before it is chosen.

    One leader adds an acceptor and another one removes one, and each uses its new majority at once.
    These two majorities need not intersect.
    """

    def _send_accept(self, phase: Phase2, slot: Slot, value: Value) -> None:
        names, configurations = change_in(value), self.leader.configurations
        if names and isinstance(configurations, Configurations):
            before = [one for one in configurations.in_order if one.start < slot]
            configurations.in_order = [*before, Configuration(slot, names, Majority(len(names)))]
        super()._send_accept(phase, slot, value)
