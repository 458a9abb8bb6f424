"""Tells from the answers of a run whether requests arrive faster than the cluster answers them.

Then a queue grows, wherever it is, and each request takes longer than those before it. Loss and
outages delay only some requests, and a slower quorum raises the latency only once.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import pairwise
from operator import itemgetter

from paxos_des.sweep.client_downtime import Span

QUEUE_GROWS = "queue_grows"
PARTS = 3
"""The latency has to grow from each of so many parts of the time to the next."""
GROWTH_MIN = 0.01
"""It has to grow by this share of the time, as it does if the load is 1 % too high."""
ANSWERS_MIN = 6
"""The latencies of fewer answers often rise by chance."""


def does_queue_grow(answered: Sequence[Span], from_us: int, *, is_at_client: bool) -> bool:
    """Return whether the latency grows steadily after a time, or in the second half of the rest.
    `answered` has the arrival and the answer of each request, in the order of the answers.
    """
    if not answered:
        return False
    from_us = max(from_us, answered[0][1])
    # A busy cluster answers in each round trip to its quorum, which is half of a latency. A queue
    # at a client moves once in a whole latency. A longer pause is a stall.
    pause_max = 1 if is_at_client else 0.5
    middle_us = (from_us + answered[-1][1]) // 2
    return _grows(answered, from_us, pause_max) or _grows(answered, middle_us, pause_max)


def _grows(answered: Sequence[Span], from_us: int, pause_max: float) -> bool:
    part_us = (answered[-1][1] + 1 - from_us) / PARTS
    cuts = [bisect_left(answered, from_us + at * part_us, key=itemgetter(1)) for at in range(PARTS)]
    if len(answered) - cuts[0] < ANSWERS_MIN:
        return False
    parts = []  # the shortest, the median and the longest latency of each
    for first, last in pairwise([*cuts, len(answered)]):
        if latencies_us := sorted([end - start for start, end in answered[first:last]]):
            parts.append((latencies_us[0], latencies_us[(last - first) // 2], latencies_us[-1]))
    for earlier, later in pairwise(parts):
        if any(new - old <= GROWTH_MIN * part_us for old, new in zip(earlier, later, strict=True)):
            return False
    times_us = [from_us, *(at_us for _, at_us in answered[cuts[0] :])]
    pause_us = max(later - earlier for earlier, later in pairwise(times_us))
    return len(parts) > 1 and pause_us <= pause_max * parts[0][0]
