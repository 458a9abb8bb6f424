"""Makes a delay of measured times: of their counts, their percentiles or their buckets."""

import math
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import pairwise
from typing import NoReturn

from paxos_des.errors import ScenarioError, mismatch
from paxos_des.scenario import parse
from paxos_des.sim.delays import SAMPLES_MAX, Empirical, Quantiles, median_us
from paxos_des.support.text import warn_about_input

Counted = Sequence[tuple[Fraction, Fraction | int]]
"""Times in microseconds, each with a count or a share."""


def require_few_samples(count: int, where: str) -> None:
    if count > SAMPLES_MAX:
        message = f"{where}: expected up to {SAMPLES_MAX:,} samples, got more: use a subset"
        raise ScenarioError(message)


def report_lost_pings(share: float, ways: int, where: str) -> None:
    """Report the share of pings without a time. A round trip is lost if either message is."""
    if 0 < share < 1:
        drop = 1 - (1 - share) ** (1 / ways)
        warn_about_input(
            f"{where}: {100 * share:.3g}% of the pings were lost, but a delay never loses a "
            f"message; set `drop` to {drop:.2g} to simulate this loss"
        )


def delay_of_counts(times: Counted, where: str) -> Empirical | Quantiles:
    """Return the delay that is each of the times, in proportion to its count."""
    total = sum(count for _, count in times)
    rounded = [(round(time_us), count) for time_us, count in times]
    lost = (
        count for (us, count), (exact, _) in zip(rounded, times, strict=True) if exact and not us
    )
    if 2 * sum(lost) > total:
        _reject_nanoseconds(where)
    if total > SAMPLES_MAX or (times and not total) or any(count % 1 for _, count in times):
        return _of_ranges([(us, us, count) for us, count in sorted(rounded)], where)
    delays_us: list[int] = []
    for time_us, count in rounded:
        delays_us += [time_us] * int(count)
    return Empirical(tuple(delays_us))


def delay_of_buckets(buckets: Counted, where: str, lowers_us: Sequence[Fraction] = ()) -> Quantiles:
    """Return the delay that is uniform within each bucket, as Prometheus assumes it.

    The times are the upper bounds. Without `lowers_us`, which has the lower bounds in the same
    order, a bucket starts at the bound below it, and the first one at 0.
    """
    buckets = _in_order(buckets, where)
    ranges, below_us = [], Fraction(0)
    for at, (high_us, count) in enumerate(buckets):
        low_us = lowers_us[at] if lowers_us else below_us
        if not round(below_us) <= round(low_us) <= round(high_us):
            allowed = "buckets that do not overlap, each with its lower bound first"
            parse.reject(where, f"{time_text(low_us)} to {time_text(high_us)}", allowed)
        ranges.append((round(low_us), round(high_us), count))
        below_us = high_us
    delay = _of_ranges(ranges, where)
    if median_us(delay) == 0 < buckets[0][0]:
        _reject_nanoseconds(where)
    return delay


def warn_of_wide_first_bucket(buckets: Counted, where: str) -> None:
    """Warn if many times are spread from 0, although the bounds suggest a later start."""
    (first_us, count), total = buckets[0], sum(count for _, count in buckets)
    steps = list(pairwise(bound_us for bound_us, _ in buckets))
    widths = [high - low for low, high in steps]
    if not steps or first_us <= 4 * widths[0] or 20 * count < total:
        return
    factors = [high / low for low, high in steps]
    is_exponential = widths[-1] > widths[0] and max(factors) - min(factors) < 1 / 50
    if not is_exponential:
        warn_about_input(
            f"{where}: spread the first bucket, with {float(count / total):.0%} of the times, "
            f"from 0 to {time_text(first_us)}; if it starts later, add a row with its lower bound "
            "and the count 0"
        )


def counts_of_cumulative(totals: Counted, where: str) -> Counted:
    """Return the count of each time. `totals` has the count of all times up to it."""
    counts = []
    for (_, below), (time_us, total) in pairwise([(Fraction(0), 0), *_in_order(totals, where)]):
        if total < below:
            got = f"{float(total):.15g} at {time_text(time_us)} after {float(below):.15g}"
            allowed = "cumulative counts that never fall: save one whole histogram"
            raise ScenarioError(mismatch(where, allowed, got))
        counts.append((time_us, total - below))
    return counts


def delay_of_percentiles(times: Counted, where: str) -> Quantiles:
    """Return the delay that is linear between percentiles, whose shares are from 0 to 1."""
    points = sorted({(float(share), time_us) for time_us, share in times})
    shares = [share for share, _ in points]
    has_middle = any(abs(share - 1 / 2) <= 1 / 4 for share in shares)
    if not has_middle or shares[0] > 1 / 2 or not 9 / 10 <= shares[-1] <= 1:
        allowed = "percentiles up to 100, with the 50th and one from the 90th on: measure these too"
        parse.reject(where, ", ".join(f"{100 * share:g}" for share in shares), allowed)
    for (share, time_us), (next_share, next_us) in pairwise(points):
        if share == next_share or time_us > next_us:
            got = (
                f"{time_text(time_us)} at {100 * share:g} % and "
                f"{time_text(next_us)} at {100 * next_share:g} %"
            )
            allowed = "one time for each percentile, and times that never fall: keep one series"
            raise ScenarioError(mismatch(where, allowed, got))
    ends = {"shortest": (0.0, points[0][1]), "longest": (1.0, points[-1][1])}
    missing = {name: point for name, point in ends.items() if point not in points}
    points = sorted([*points, *missing.values()])
    delay = Quantiles(tuple((share, round(time_us)) for share, time_us in points))
    if median_us(delay) == 0 < points[0][1]:
        _reject_nanoseconds(where)
    if missing:
        taken = (f"{time_text(us)} as the {name} time" for name, (_, us) in missing.items())
        warn_about_input(
            f"{where}: took {' and '.join(taken)}, as its percentiles reach only from "
            f"{100 * shares[0]:g} to {100 * shares[-1]:g}"
        )
    return delay


def time_text(time_us: Fraction | float) -> str:
    return f"{float(time_us) / 1_000:g} ms"


def _in_order(buckets: Counted, where: str) -> Counted:
    buckets = sorted(buckets)
    for (bound_us, _), (next_us, _) in pairwise(buckets):
        if bound_us == next_us:
            allowed = "each bucket once: keep one series"
            raise ScenarioError(mismatch(where, allowed, f"{time_text(bound_us)} twice"))
    return buckets


def _of_ranges(ranges: Iterable[tuple[int, int, Fraction | int]], where: str) -> Quantiles:
    """Return the delay that is uniform in each range `(low_us, high_us, count)`. They rise."""
    used = [one for one in ranges if one[2]]
    if not used:
        raise ScenarioError(mismatch(where, "a count above 0: measure under load", "none"))
    total, below = sum(count for _, _, count in used), Fraction(0)
    points = [(0.0, used[0][0])]
    for low_us, high_us, count in used:
        if low_us > points[-1][1]:  # shares must rise, so a jump gets the smallest one there is
            points.append((math.nextafter(points[-1][0], 1), low_us))
        below += count
        points.append((float(below / total), high_us))
    return Quantiles(tuple(points))


def _reject_nanoseconds(where: str) -> NoReturn:
    allowed = "times of 1 us or more: check the unit, or write 0us instead of the file"
    raise ScenarioError(mismatch(where, allowed, "times that mostly round to 0"))
