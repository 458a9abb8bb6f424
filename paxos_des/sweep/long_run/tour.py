"""Leads a cluster through one outage of each kind.

First come the failures of a single node or region that leave a quorum, among which the leader's are
a kind of their own. All other kinds follow, in the order of their shares of time.
After its peak, an outage takes its natural course.
"""

from collections import defaultdict

from paxos_des.sweep.long_run.chain import ALL_UP, Down, OutageChain, StateKind
from paxos_des.sweep.long_run.columns import YEAR_US
from paxos_des.sweep.long_run.draws import OutageDraws, choice_at
from paxos_des.sweep.long_run.estimate import Ledger
from paxos_des.sweep.long_run.stage import CALM_US, OutageStage, Steps
from paxos_des.sweep.long_run.stays import Stay, StayWatcher

ROUNDS = 2
"""Of single failures, which cause nearly all failovers."""
STEPS_MAX = 10
"""In a round. A leader on the least reliable machine fails in each step."""
HISTORY_FAILURES = 3
"""With unequal machines, each candidate may fail about this often before the measuring begins."""
ALWAYS_STAGED = 0.5
"""A kind is staged in every run if it could change the estimate by this share. Smaller ones are
staged in fewer runs, and weigh more there (Russian roulette)."""
UNNOTICED_SHARE = 10_000 / YEAR_US
"""A smaller estimate counts as this much: 10 ms a year."""


class Tour:
    """Create it before the cluster starts. It ends the run after the last outage.

    Attributes
    ----------
    late_in_failovers
        The number of late requests after each failure of a leader that has said so.
    fatal_peak
        The peak of an outage after which all nodes were up, but did not serve.
    """

    def __init__(
        self,
        stage: OutageStage,
        chain: OutageChain,
        watcher: StayWatcher,
        ledger: Ledger,
        draws: OutageDraws,
    ) -> None:
        self.stage, self._chain, self.watcher, self.ledger = stage, chain, watcher, ledger
        self._draws = draws
        self._singles = {
            down: chain.peak_rate(down)
            for kind, states in chain.states.items()
            if _is_minor(kind)
            for down in states
        }
        self.late_in_failovers: list[int] = []
        self.fatal_peak: Down | None = None
        self.is_finished = False
        stage.env.process(self._lead())

    def _lead(self) -> Steps[None]:
        yield from self.watcher.measure_background()
        self.ledger.background = self.watcher.background
        if self.ledger.background < 1:
            yield from self._minor_outages()
            yield from self._major_outages()
        self.is_finished = True
        self.stage.env.stop()

    def _minor_outages(self) -> Steps[None]:
        """Stage single failures. Each step stands for the same length of time, so a leader on a
        better machine survives more steps (uniformization).
        """
        groups = self.stage.cluster.scenario.groups.values()
        candidates = next((nodes for nodes in groups if self.stage.leader in nodes), ())
        rates = [rate for node in candidates if (rate := sum(self._singles_of(node).values()))]
        top = max(rates, default=0)
        terms = [round(top / rate) for rate in rates] or [1]  # in steps
        yield from self._make_history(terms, top)
        steps = min(round(sum(terms) / len(terms)), STEPS_MAX)
        for _ in range(ROUNDS):
            for _ in range(steps):
                yield from self._maybe_fail_leader(top, 1 / (ROUNDS * steps))
            of_leader = self._singles_of(self.stage.leader)
            for kind in filter(_is_minor, self._chain.states):
                states = [down for down in self._chain.states[kind] if down not in of_leader]
                if others := {down: self._singles[down] for down in states}:
                    yield from self._outage(
                        self._draws.weighted(others), sum(others.values()) / ROUNDS
                    )

    def _singles_of(self, node: str | None) -> dict[Down, float]:
        """Return the rates of the minor outages that hit a node."""
        chain = self._chain
        return {down: rate for down, rate in self._singles.items() if node in chain.nodes_of(down)}

    def _make_history(self, terms: list[int], top: float) -> Steps[None]:
        """Fail some leaders without measuring, so that any node may lead, as after years."""
        steps = self._draws.count(sum(terms))
        if max(terms) > 1:
            steps += sum(terms)
        stays_max = 2 * HISTORY_FAILURES * len(terms)
        for _ in range(steps):
            if len(self.ledger.stays) < stays_max:
                yield from self._maybe_fail_leader(top, 0)

    def _maybe_fail_leader(self, top: float, share: float) -> Steps[None]:
        """Take a step that stands for a share of all time."""
        peaks = self._singles_of(self.stage.leader)
        rate = share * max(top, sum(peaks.values()))  # the lead may have passed to another group
        if self._draws.fraction() * top < sum(peaks.values()):
            is_named = self.stage.has_named_leader
            stay = yield from self._outage(self._draws.weighted(peaks), rate)
            if stay is not None and rate and is_named and stay.skipped_late != 1:
                self.late_in_failovers.append(stay.late)

    def _major_outages(self) -> Steps[None]:
        chain = self._chain
        kinds = [kind for kind in chain.states if kind.size and not _is_minor(kind)]
        # The most that each kind can add: all its time, and a passing loss in each of its outages.
        # Kinds that differ only in their quiet nodes count together.
        stakes = defaultdict[StateKind, float](float)
        for kind in kinds:
            stake = chain.kind_shares[kind] + CALM_US * chain.kind_rates[kind]
            stakes[kind._replace(quiet=0)] += stake
        for kind in sorted(kinds, key=lambda kind: -stakes[kind._replace(quiet=0)]):
            estimate = max(sum(self.ledger.parts().values()), UNNOTICED_SHARE)
            chance = min(stakes[kind._replace(quiet=0)] / (ALWAYS_STAGED * estimate), 1)
            if (point := self._draws.even_fraction(kind.label)) < chance:
                yield from self._major_outage(kind, point / chance, chance)

    def _major_outage(self, kind: StateKind, point: float, chance: float) -> Steps[None]:
        """Choose the peak by its share of time, so that its lateness is a fair base for its kind.
        `point` is uniform from 0 to 1, and `chance` the probability that the kind is staged.
        """
        chain = self._chain
        shares = {down: chain.before_repair[down] for down in chain.states[kind]}
        peak = choice_at(point, shares)
        rate = chain.peak_rate(peak) * sum(shares.values()) / shares[peak] / chance
        sets_base = chance == 1 and self.watcher.is_long(peak)
        stay = yield from self._outage(peak, rate, may_be_cut=not sets_base)
        if sets_base and stay is not None and stay.skipped_late is not None:
            self.ledger.bases[kind] = stay.skipped_late

    def _outage(self, peak: Down, rate: float, *, may_be_cut: bool = True) -> Steps[Stay | None]:
        """Stage an outage that stands for this rate, and return the stay at its peak."""
        if self.fatal_peak is not None:
            return None
        chain, first = self._chain, len(self.ledger.stays)
        down = ALL_UP
        for name in self._failures_up_to(peak):
            down |= {name}
            at_peak = yield from self._change(
                name, down, rate, may_be_cut=may_be_cut or down < peak
            )
        name = self._draws.weighted({name: chain.repair_rates[name] for name in sorted(peak)})
        while True:
            down ^= {name}
            last = yield from self._change(name, down, rate)
            if not down:
                break
            name = self._draws.weighted(chain.next_changes(down))
        if last.skipped_late != self.watcher.background:
            self._note_lasting_harm(peak, self.ledger.stays[first:])
        return at_peak

    def _note_lasting_harm(self, peak: Down, stays: list[Stay]) -> None:
        """End the tour if the cluster has not recovered, unless chance can explain that."""
        last = stays[-1]
        assert last.skipped_late is not None, last
        if self.watcher.background_requests and last.skipped_late < 1:
            last.skipped_late = self.watcher.background
            return
        self.fatal_peak = peak
        for stay in stays:  # an outage of the history is all that this run will measure
            stay.rate = stay.rate or self._chain.peak_rate(peak)

    def _failures_up_to(self, peak: Down) -> list[str]:
        """Draw the order in which the units of a peak fail, from the last to the first."""
        order: list[str] = []
        while rest := peak.difference(order):
            order.insert(0, self._draws.weighted(self._chain.last_failures(rest)))
        return order

    def _change(
        self, name: str, down: Down, rate: float, *, may_be_cut: bool = True
    ) -> Steps[Stay]:
        """Fail or repair a unit, so that `down` is the new state, and watch that state."""
        if name in down:
            self.stage.fail(self._chain.units[name])
        else:
            self.stage.repair(self._chain.units[name])
        stay = Stay(down, rate, is_after_repair=name not in down)
        yield from self.watcher.watch(stay, may_be_cut=may_be_cut)
        self.ledger.stays.append(stay)
        return stay


def _is_minor(kind: StateKind) -> bool:
    return kind.size == 1 and kind.has_quorum
