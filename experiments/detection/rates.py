"""Failure rates and their ratios, with 95% confidence intervals.

A run builds on earlier ones, so failures come in clusters. The intervals are therefore
quasi-Poisson: they widen by as much as the counts vary between blocks of seeds.
"""

from math import exp, inf, log, sqrt
from statistics import mean
from typing import NamedTuple

from scipy.stats import betaprime, gamma, norm

TAIL = 0.025


class Estimate(NamedTuple):
    value: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.value:.3g} ({self.low:.3g} to {self.high:.3g})"


class Rate(NamedTuple):
    """Failures and CPU seconds, both divided by the overdispersion."""

    failures: float
    cpu_s: float

    @classmethod
    def of(cls, blocks: list[tuple[int, float]]) -> "Rate":
        """Combine the failures and CPU seconds of independent blocks."""
        failures, cpu_s = map(sum, zip(*blocks, strict=True))
        squares = sum((count - failures * block_s / cpu_s) ** 2 for count, block_s in blocks)
        variance = squares * len(blocks) / max(1, len(blocks) - 1)
        dispersion = max(1, variance / max(1, failures))
        return cls(failures / dispersion, cpu_s / dispersion)

    def estimate(self) -> Estimate:
        low = gamma.ppf(TAIL, self.failures) if self.failures else 0
        high = gamma.isf(TAIL, self.failures + 1)
        return Estimate(self.failures / self.cpu_s, low / self.cpu_s, high / self.cpu_s)


def ratio(new: Rate, old: Rate) -> Estimate | None:
    """Return the ratio of two rates with its Clopper-Pearson interval, unless both are zero."""
    if not (new.failures or old.failures):
        return None
    scale = old.cpu_s / new.cpu_s
    low = scale * betaprime.ppf(TAIL, new.failures, old.failures + 1) if new.failures else 0
    if not old.failures:
        return Estimate(inf, low, inf)
    high = scale * betaprime.isf(TAIL, new.failures + 1, old.failures)
    return Estimate(scale * new.failures / old.failures, low, high)


def mean_ratio(pairs: list[tuple[Rate, Rate]]) -> Estimate | None:
    """Return the geometric mean of the ratios, over the bugs that either side has found.

    To keep each ratio finite, the two sides share one extra failure in proportion to their time.
    This biases the mean towards 1 if the counts are small.
    """
    logs, variance = [], 0.0
    for new, old in pairs:
        if new.failures or old.failures:
            share = new.cpu_s / (new.cpu_s + old.cpu_s)
            new_count, old_count = new.failures + share, old.failures + 1 - share
            logs.append(log(new_count / new.cpu_s) - log(old_count / old.cpu_s))
            variance += 1 / new_count + 1 / old_count
    if not logs:
        return None
    middle, margin = mean(logs), norm.isf(TAIL) * sqrt(variance) / len(logs)
    return Estimate(exp(middle), exp(middle - margin), exp(middle + margin))
