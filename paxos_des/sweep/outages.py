"""Measures the longest time in which clients had no answer.

That is the longest time from one answer to the next, at any client. Only the part counts in which
some client runs and has a request without an answer: idle clients miss nothing. The first such time
begins at the end of the warm-up, and the last one ends with the run.

While a lost request awaits its retry, even one from the warm-up, the gaps between other requests
count as stalls. In a CSV summary, `no_answer_max_us` is the maximum over runs, and `no_answer_us`
the mean.
"""

from collections.abc import Sequence

import numpy as np

from paxos_des.sweep.client_downtime import Span

NO_ANSWER, NO_ANSWER_IS_OPEN = "no_answer_us", "no_answer_is_open"
ENDS_IN_OUTAGE = "ends_in_outage"
OUTAGE_MIN = 10
"""A wait of so many usual ones is an outage. A few lost requests in a row explain a shorter one."""


def times_without_answer(
    waits: Sequence[Span], answers_us: Sequence[int], from_us: int, end_us: int
) -> list[int]:
    """Return for how long some client waited before each answer, and after the last one."""
    if not waits:
        return [0]
    starts_us, ends_us = np.maximum(sorted(waits), from_us).T
    # Cut off what earlier waits cover, so that no time counts twice.
    ends_us = np.maximum.accumulate(ends_us)
    starts_us[1:] = np.maximum(starts_us[1:], ends_us[:-1])
    totals_us = np.cumsum(ends_us - starts_us)
    times_us = np.maximum([*answers_us, end_us], starts_us[0])
    latest = np.searchsorted(starts_us, times_us, side="right") - 1
    waited_us = totals_us[latest] - np.maximum(ends_us[latest] - times_us, 0)
    found: list[int] = np.diff(waited_us, prepend=0).tolist()
    return found


def is_outage(wait_us: int, answered: Sequence[Span], deadline_us: int) -> bool:
    """Return whether a time without an answer is too long for the cluster that gave these answers.

    A healthy run may end during a wait, too. If answers come in batches, that wait can be twice the
    median latency. The usual latency is the lower quartile, which earlier outages hardly change.
    """
    if not (wait_us and answered):
        return wait_us > 0
    latencies_us = sorted(end - start for start, end in answered)
    quartile_us, median_us = latencies_us[len(answered) // 4], latencies_us[len(answered) // 2]
    mean_gap_us = answered[-1][1] / len(answered)
    is_unusual = wait_us > OUTAGE_MIN * max(quartile_us, mean_gap_us)
    return is_unusual or wait_us >= max(deadline_us, 2 * median_us)
