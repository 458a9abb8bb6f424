"""The rate of answers that come in bursts.

A short run has few bursts, so their count depends on where its measured time begins and ends. The
rate from one burst to a later one does not. If they are too few or too unlike even for that,
the result can be off by the `largest_burst`.
"""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import pairwise

PAUSES_SHARE = 0.75
"""Answers come in bursts if pauses take this share of a run. A pause is a time without an answer
that is at least a quarter as long as the longest one."""
BURST_MIN = 3
"""So many answers has a burst at least, on average. Else, pauses come by chance."""
PERIODS_MIN, PERIOD_SPREAD = 3, 1.5
"""Answers also come in bursts if the times from one to the next are at least so many, and differ at
most by this factor. A failover or two do not look like that."""
FIRST_PAUSE_MAX, LAST_PAUSE_MAX = 2.25, 1.25
"""A pause at the start or the end is an outage if it is so many times as long as all others."""


def rate_between_bursts(
    times_us: Sequence[int], from_us: int, end_us: int, *, is_load_over: bool
) -> float | None:
    """Return the answers per second from the first burst after a time to the last whole one.

    If only one comes after that time, begin with the one before. Return None if the answers, whose
    times are in order, do not come in bursts.
    """
    bursts = _bursts(times_us, end_us)
    if not bursts:
        return None
    longest_us = max(burst[-1] - burst[0] for burst in bursts)
    if is_load_over or end_us - times_us[-1] <= longest_us:  # the last one may lack answers
        bursts.pop()
    measured = sum(burst[0] >= from_us for burst in bursts)
    if not measured or len(bursts) == 1:
        return None
    first, *later = bursts[-max(measured, 2) :]
    return sum(map(len, later)) * 1e6 / (later[-1][0] - first[0])


def _bursts(times_us: Sequence[int], end_us: int) -> list[list[int]]:
    """Return the times of the answers of each burst; none if there are no bursts."""
    gaps_us = [later - earlier for earlier, later in pairwise(times_us)]
    if not any(gaps_us) or end_us - times_us[-1] > LAST_PAUSE_MAX * max(gaps_us):
        return []
    if times_us[0] > FIRST_PAUSE_MAX * max(gaps_us):
        return []
    pause_min_us = max(gaps_us) / 4
    bursts, pauses_us = [[times_us[0]]], 0
    for time_us, gap_us in zip(times_us[1:], gaps_us, strict=True):
        if gap_us >= pause_min_us:
            bursts.append([])
            pauses_us += gap_us
        bursts[-1].append(time_us)
    has_pauses = pauses_us >= PAUSES_SHARE * (times_us[-1] - times_us[0])
    if has_pauses and len(times_us) >= BURST_MIN * len(bursts):
        return bursts
    after_pauses = bursts[1:]
    periods_us = [later[0] - earlier[0] for earlier, later in pairwise(after_pauses)]
    if len(periods_us) < PERIODS_MIN:
        return []
    # The first and the last burst may be short, but no long stretch may be left out.
    longest_us = max(*periods_us, bursts[0][-1] - bursts[0][0], bursts[-1][-1] - bursts[-1][0])
    return after_pauses if longest_us <= PERIOD_SPREAD * min(periods_us) else []


def largest_burst(arrivals_us: Sequence[int], answers_us: Sequence[int]) -> int:
    """Return by how much the number of open requests falls at most, while further ones arrive.

    It hardly falls in an overload, or in an outage that lasts. Both lists are in order.
    """
    most_open = largest = 0
    for arrived, at_us in enumerate(arrivals_us):
        still_open = arrived - bisect_right(answers_us, at_us)
        most_open = max(most_open, still_open)
        largest = max(largest, most_open - still_open)
    return largest
