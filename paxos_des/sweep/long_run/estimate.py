"""Weights the stays of one run, to estimate the downtime per year.

Each kind of state has a *base* share of late requests, which counts for the exact time that such
states take. Each stay adds by how much it differs from that base, times the rate that it stands
for. A wrong base would therefore only add variance (it is a control variate).
"""

from paxos_des.sweep.long_run.chain import OutageChain, StateKind
from paxos_des.sweep.long_run.columns import (
    BACKGROUND,
    FAILOVERS,
    NO_QUORUM,
    PARTS,
    RECOVERIES,
    STALLED,
)
from paxos_des.sweep.long_run.stays import Stay


class Ledger:
    """The stays of a run, and the bases that it has measured.

    `gap_us` is the mean time between two requests. With `is_lossy`, requests that are late here
    and there count as background, and not as a partial stall.
    """

    def __init__(self, chain: OutageChain, gap_us: float, *, is_lossy: bool) -> None:
        self._chain, self._gap_us, self._is_lossy = chain, gap_us, is_lossy
        self.stays: list[Stay] = []
        self.bases: dict[StateKind, float] = {}
        self.background = 0.0

    def parts(self) -> dict[str, float]:
        """Return the share of all time that each source of downtime takes."""
        chain, parts = self._chain, dict.fromkeys(PARTS, 0.0)
        for kind, share in chain.kind_shares.items():
            self._add_lasting(parts, kind, self._base(kind), share)
        for stay in self.stays:
            kind = chain.kind(stay.down)
            base = self._base(kind)
            source = RECOVERIES if stay.is_after_repair else FAILOVERS
            if not kind.has_quorum and base == 1:
                source = NO_QUORUM
            elif stay.skipped_late == 1:
                source = STALLED if kind.has_quorum else NO_QUORUM
            parts[source] += stay.rate * (stay.late - base * stay.requests) * self._gap_us
            if stay.skipped_late is not None:
                self._add_lasting(parts, kind, stay.skipped_late, stay.rate * stay.skipped_us)
                self._add_lasting(parts, kind, base, -stay.rate * stay.skipped_us)
        return parts

    def _base(self, kind: StateKind) -> float:
        """Return a kind's own base, or else a guess. A declared quorum may not really be needed."""
        if kind in self.bases or kind.has_quorum:
            return self.bases.get(kind, self.background)
        alike = (base for other, base in self.bases.items() if other.lacking == kind.lacking)
        return next(alike, 1.0)

    def _add_lasting(
        self, parts: dict[str, float], kind: StateKind, late: float, share: float
    ) -> None:
        if late < 1 and (self._is_lossy or late == self.background):
            parts[BACKGROUND] += late * share
        else:
            parts[STALLED if kind.has_quorum else NO_QUORUM] += late * share
