"""The race's rates, ratios and tables.

A search ends after a few failures, which is too early for the intervals in `detection/rates.py`.
The intervals here resample the mistakes instead, so they also cover the choice of mistakes.
"""

from collections.abc import Iterator
from math import exp, log
from random import Random
from statistics import fmean
from typing import NamedTuple

from experiments.detection.rates import TAIL, Estimate
from experiments.detection.report import Row, table
from experiments.race.mistakes import MISTAKES, TWINS
from experiments.race.search import HARNESS, Result

RESAMPLES = 4000
TITLES = {
    "edits": "Edits, written without knowing the harnesses",
    "subclasses": "Subclasses, which the service's harness was written to find",
    "correct": "Correct protocols",
}


class Variant(NamedTuple):
    """One of the searches that are compared."""

    side: str
    version: str = ""  # a commit or a checkout's directory; empty for a harness or the working tree

    def __str__(self) -> str:
        if self.side == HARNESS:
            return self.side
        return f"{self.side}, {self.version or 'working tree'}"


Results = dict[str, dict[Variant, list[Result]]]
"""By mistake and by variant. Every mistake has the same variants."""


def failures_in(searches: list[Result]) -> int:
    return sum(len(search.failures) for search in searches)


def rate_of(searches: list[Result], *, with_start_up: bool = False) -> float:
    """Return the failures per CPU-second, corrected so that the logarithm is nearly unbiased.

    The correction adds half a failure, or subtracts half if every search ended with a failure.
    """
    correction = -0.5 if all(search.ending == "failures" for search in searches) else 0.5
    cpu_s = sum(search.search_s for search in searches)
    if with_start_up:
        cpu_s += sum(search.start_s for search in searches)
    return (failures_in(searches) + correction) / cpu_s


def ratios_of(
    results: Results, new: Variant, old: Variant, *, with_start_up: bool = False
) -> list[float]:
    """Return the ratio of two variants' rates for each mistake that either of them has found."""
    ratios = []
    for searches in results.values():
        if failures_in(searches[new]) or failures_in(searches[old]):
            new_rate = rate_of(searches[new], with_start_up=with_start_up)
            ratios.append(new_rate / rate_of(searches[old], with_start_up=with_start_up))
    return ratios


def geometric_mean(ratios: list[float]) -> Estimate:
    """Return the geometric mean with its percentile bootstrap interval."""
    logs = list(map(log, ratios))
    random = Random(0)  # noqa: S311 - seeded
    means = sorted(fmean(random.choices(logs, k=len(logs))) for _ in range(RESAMPLES))
    outside = round(TAIL * RESAMPLES)
    return Estimate(exp(fmean(logs)), exp(means[outside]), exp(means[-outside - 1]))


def _mean_cell(ratios: list[float]) -> str:
    if len(ratios) > 1:
        return str(geometric_mean(ratios))
    return f"{ratios[0]:.3g}" if ratios else "-"  # one mistake gives no interval


def _total_rows(results: Results, variants: list[Variant]) -> Iterator[Row]:
    for variant in variants:
        counts, searches = [], []
        for by_variant in results.values():
            counts.append(failures_in(by_variant[variant]))
            searches += by_variant[variant]
        yield {
            "search": variant,
            "found": f"{sum(count > 0 for count in counts)} of {len(counts)}",
            "failures": sum(counts),
            "CPU-s": f"{sum(search.search_s for search in searches):.1f}",
            "runs": sum(search.runs for search in searches),
            "answered requests": sum(search.answered for search in searches),
        }


def _comparisons(variants: list[Variant]) -> Iterator[tuple[Variant, Variant]]:
    """Pair each of our searches with the harness, and then each with its earlier version."""
    ours = [variant for variant in variants if variant.side != HARNESS]
    if Variant(HARNESS) in variants:
        for variant in ours:
            yield variant, Variant(HARNESS)
    baselines: dict[str, Variant] = {}
    for variant in ours:
        if (baseline := baselines.setdefault(variant.side, variant)) != variant:
            yield variant, baseline


def _ratio_rows(results: Results, variants: list[Variant]) -> Iterator[Row]:
    for new, old in _comparisons(variants):
        if ratios := ratios_of(results, new, old):
            yield {
                "search": new,
                "relative to": old,
                "found by either": len(ratios),
                "ratio": _mean_cell(ratios),
                "with start-up": _mean_cell(ratios_of(results, new, old, with_start_up=True)),
            }


def _mistake_rows(results: Results, variants: list[Variant]) -> Iterator[Row]:
    for name, searches in results.items():
        row: Row = {"failures of": name}
        for variant in variants:
            cpu_s = sum(search.search_s for search in searches[variant])
            row[str(variant)] = f"{failures_in(searches[variant])} in {cpu_s:.1f} s"
        yield row


def false_alarms(results: Results) -> Iterator[str]:
    """Yield a sentence for each failure of a correct protocol."""
    for name in TWINS:
        for variant, searches in results.get(name, {}).items():
            for search in searches:
                for seed, _, reason, _ in search.failures:
                    yield f"**The correct {name} fails with {variant}: seed {seed}, {reason}.**"


def _early_endings(results: Results) -> Iterator[str]:
    for name, by_variant in results.items():
        for variant, searches in by_variant.items():
            if any(search.ending == "early" for search in searches):
                yield f"**`fuzz` stopped before any limit: {name}, {variant}.**"


def report(results: Results, variants: list[Variant]) -> Iterator[str]:
    """Yield headings, tables and warnings. Of two versions of a side, the first is the baseline."""
    for group, title in TITLES.items():
        own: Results = {}
        for name, mistake in (MISTAKES | TWINS).items():
            if name in results and mistake.group == group:
                own[name] = results[name]
        if not own:
            continue
        yield f"## {title}"
        for rows_of in _total_rows, _ratio_rows, _mistake_rows:
            if rows := list(rows_of(own, variants)):
                yield table(rows)
    yield from _early_endings(results)
    yield from false_alarms(results)
