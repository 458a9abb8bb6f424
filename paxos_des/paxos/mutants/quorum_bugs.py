"""Bugs of quorums."""

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from paxos_des.names import NodeId
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.mutants.mutant import register_mutant
from paxos_des.paxos.quorum import Flexible, Majority

quorum_bug = partial(register_mutant, group="quorums")


class UncheckedQuorums(Flexible):
    """Allows quorums of any two sizes."""

    def __post_init__(self) -> None:
        """Skip the check that quorums intersect."""


@quorum_bug(
    "flexible-sum-n",
    source="Flexible Paxos (Howard et al. 2016) misused: it needs q1 + q2 > n",
    check="agreement",
    scenario_changes={"acceptors": 5, "delay": "bimodal 1ms 20ms 0.3"},
)
def leader_with_sum_n(name: NodeId, settings: ClusterConfig, told: NodeId | None) -> Leader:
    """The sizes of flexible quorums add up to n, so quorums need not intersect.

    Smaller phase 2 quorums are faster, and q1 + q2 = n looks sufficient. The acceptors that promise
    can be exactly those that have not voted.
    """  # noqa: D401 - it describes the bug
    acceptors = len(settings.acceptors)
    phase1 = acceptors // 2 + 1
    quorums = UncheckedQuorums(acceptors=acceptors, phase1=phase1, phase2=acceptors - phase1)
    return Leader(name, replace(settings, quorums=quorums), told)


@quorum_bug(
    "float-majority",
    source="the 2009 program under Python 3",
    check="liveness",
    scenario_changes={
        "acceptors": 5,
        "failed_acceptors": 2,
        "max_slots": "unbounded",
        "liveness_deadline": "10s",
        "horizon": "11s",
    },
)
class FloatMajority(Majority):
    """The majority of five acceptors is 3.5, so it takes four.

    A program is ported to a language in which `/` no longer divides integers. Tests without
    failures still pass, because four of five acceptors are mostly up.

    Needs `5 / 2 + 1` acceptors: 3 in Python 2, and 3.5 in Python 3.
    """

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return len(voters) >= self.acceptors / 2 + 1

    is_phase2 = is_phase1


@quorum_bug(
    "majority-of-even-is-half",
    source="common mistake: off by one",
    check="agreement",
    scenario_changes={"acceptors": 4, "delay": "bimodal 1ms 20ms 0.3"},
)
class HalfIsEnough(Majority):
    """Half of an even number of acceptors counts as a majority.

    The code has `>=` in place of `>`, which makes no difference with three or five acceptors. With
    a fourth acceptor, two halves can choose two values.

    Half of the acceptors or more: of an even number, two halves can be disjoint.
    """

    def is_phase1(self, voters: Collection[NodeId]) -> bool:
        return 2 * len(voters) >= self.acceptors

    is_phase2 = is_phase1
