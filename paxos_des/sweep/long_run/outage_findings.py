"""What the trials imply for all other states, and what the lasting outages cost.

Hardships are assumed not to help (the system is *coherent*). So a state is at least as late as any
milder one, and at most as late as any worse one.
"""

import sys
from functools import cache
from itertools import permutations
from math import sqrt
from typing import NamedTuple

import msgspec

from paxos_des.sim.link_words import join_names
from paxos_des.sweep.long_run.chain import Flow, OutageChain, Situation, State
from paxos_des.sweep.long_run.columns import NO_QUORUM, STALLED
from paxos_des.sweep.long_run.service_watch import Watched

STANDARD_ERRORS = 3
"""The margin of a partial stall. It is wide because late requests come in bursts."""


class Outage(msgspec.Struct):
    """All lasting losses that have the same cause."""

    cause: str
    source: str  # the column to which they belong
    late: float  # the share of the requests
    share: float = 0  # of all time
    sure_share: float = 0  # the part that trials have shown
    is_guess: bool = False  # whether it only lacks a declared quorum, and may still serve


class Lateness(NamedTuple):
    """The share of late requests in a state."""

    estimate: float
    most: float
    is_known: bool  # whether trials have shown if any request is served


class OutageFindings:
    """The results of the trials so far."""

    def __init__(self, chain: OutageChain) -> None:
        self._chain = chain
        self._tried: list[tuple[int, State, Lateness]] = []  # with their hardships
        self._implied: dict[State, tuple[int, Lateness]] = {}  # by this many of those
        self._tolerated: set[object] = set()  # the declared shortfalls that did not stop service

    def add(self, state: State, watched: Watched) -> None:
        late = watched.lasting
        most = late + STANDARD_ERRORS * sqrt(late * (1 - late) / (watched.requests / 2))
        self._tried.append((state.hardships, state, Lateness(late, min(most, 1), is_known=True)))
        if watched.serves and (shortfall := self._chain.shortfall(state.down)):
            self._tolerated |= {(shortfall, state.has_lost_leader), (shortfall, False)}

    def is_known(self, state: State) -> bool:
        return self.lateness(state).is_known

    def serves(self, state: State) -> bool:
        return self.lateness(state).estimate < 1

    def lacks_quorum(self, state: State) -> bool:
        """Guess from the declared quorums, unless the cluster has served with as few nodes."""
        shortfall = self._chain.shortfall(state.down)
        return bool(shortfall) and (shortfall, state.has_lost_leader) not in self._tolerated

    def lateness(self, state: State) -> Lateness:
        count, found = self._implied.get(state, (0, Lateness(0, 1, is_known=False)))
        hardships = state.hardships if count < len(self._tried) else 0
        for other, _, result in self._tried[count:]:
            if other == hardships:
                self._implied[state] = sys.maxsize, result  # no later trial overrules its own
                return result
            if not other & ~hardships and result.estimate > found.estimate:
                is_known = found.is_known or result.estimate == 1
                found = Lateness(result.estimate, max(result.estimate, found.most), is_known)
            elif not hardships & ~other and result.estimate < 1:
                most = max(min(found.most, result.most), found.estimate)
                found = Lateness(found.estimate, most, is_known=True)
        self._implied[state] = max(count, len(self._tried)), found
        is_guessed = not found.is_known and self.lacks_quorum(state)
        return Lateness(1, found.most, is_known=False) if is_guessed else found

    def outages(self, flow: Flow) -> tuple[list[Outage], float]:
        """Return the outages, and the share of all time that they could still be missing."""
        by_cause: dict[tuple[str, str, bool, bool], Outage] = {}
        missing, involved = flow.unsure_share, cache(self._involved)
        for situation, share in flow.shares.items():
            state, sure_share = situation.state, flow.sure_shares[situation]
            late, most, is_known = self.lateness(state)
            missing += sure_share * (most - late) - (share - sure_share) * late
            if late and share:
                source = NO_QUORUM if late == 1 and self._chain.shortfall(state.down) else STALLED
                cause = self._describe(situation, involved(state))
                is_guess = late == 1 and not is_known
                new = Outage(cause, source, late, is_guess=is_guess)
                outage = by_cause.setdefault((cause, source, late < 1, is_guess), new)
                outage.share += share
                outage.late += (late - outage.late) * share / outage.share  # a running mean
                outage.sure_share += sure_share
        return list(by_cause.values()), max(missing, 0)

    def margin(self, flow: Flow) -> float:
        """Return the part of the missing share that is the sampling error of partial stalls."""
        margins = {state: late.most - late.estimate for _, state, late in reversed(self._tried)}
        return sum(share * margins.get(one.state, 0) for one, share in flow.sure_shares.items())

    def _involved(self, state: State) -> int:
        """Return the faults of the mildest trial that was as late. Others are bystanders."""
        hardships, late, causes = state.hardships, self.lateness(state).estimate, [state.failed]
        has_quorum = not self._chain.shortfall(state.down)
        for other, tried, result in self._tried:
            is_milder = result.estimate >= late and not other & ~hardships
            if is_milder and has_quorum != bool(self._chain.shortfall(tried.down)):
                causes.append(tried.failed)
        return min(causes, key=int.bit_count)

    def _describe(self, situation: Situation, involved: int) -> str:
        chain, (units, *_, state) = self._chain, situation
        places = [place for place in chain.places_of(involved) if units >> place & 1]
        # A rack or node adds nothing to the outage of the zone around it.
        masks = {chain.unit_faults[place] for place in places}
        inner = {one for one, other in permutations(masks, 2) if not one & ~other}
        outer = (place for place in places if chain.unit_faults[place] not in inner)
        down = list(dict.fromkeys(chain.units[place].name for place in outer))
        text = f"{join_names(down) if down else 'no node'} down"
        if stale := chain.nodes_of(state.stale & involved):
            return f"{text}, after {join_names(stale)} missed requests"
        if returned := chain.nodes_of(involved & ~state.down):
            return f"{text}, after {join_names(returned)} returned"
        with_leader = self.lateness(state._replace(has_lost_leader=False))
        return text if with_leader.estimate else f"{text}, including the leader"
