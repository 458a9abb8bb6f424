"""Finds the requests that waited for the cluster to start, and the percentiles that they decide.

A client's start-up lasts until its first write is answered, and then for as long as a backlog keeps
its requests slow. If a fault begins or ends in that time, it may have caused the wait
instead, so none of its requests are attributed to the start-up.
"""

from collections import Counter
from collections.abc import Sequence
from math import inf
from operator import attrgetter

import numpy as np
from numpy.typing import NDArray

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.sim.events import CONTINUES, STOPS, CompleteEvent, NemesisEvent, TraceEvent
from paxos_des.sweep.service import MeasuredRequest, is_read

START_UP_LATENCY = "start_up_latency_us"
SLOWER = 1.2
"""A latency is clearly longer than another if it exceeds it by this factor."""


class StartUp:
    """Notes when each client is first served."""

    def __init__(self, cluster: Cluster) -> None:
        self._first_read_us: dict[NodeId, int] = {}
        self._first_write_us: dict[NodeId, int] = {}
        self._first_change_us = inf
        cluster.trace.observe(CompleteEvent, self._on_complete)
        for kind in (*STOPS, *CONTINUES, NemesisEvent):
            cluster.trace.observe(kind, self._on_change)

    def latencies_us(
        self, measured: Sequence[MeasuredRequest], answered: Sequence[MeasuredRequest]
    ) -> NDArray[np.int64]:
        """Return the latencies of the `measured` requests that the start-up has delayed. The
        `answered` requests are those of the whole run.
        """
        by_client: dict[NodeId, list[MeasuredRequest]] = {}
        for request in sorted(answered, key=attrgetter("arrived_us")):
            by_client.setdefault(request.client, []).append(request)
        until_us, slow_us = {}, {}
        for client, served_us in (self._first_read_us | self._first_write_us).items():
            later = [one for one in by_client[client] if one.arrived_us >= served_us]
            if later:
                second_half = later[len(later) // 2 :]
                slow_us[client] = SLOWER * np.median([one.latency_us for one in second_half])
                prompt = next(one for one in later if one.latency_us <= slow_us[client])
                if prompt.arrived_us + prompt.latency_us < self._first_change_us:
                    until_us[client] = prompt.arrived_us
        early = [one for one in measured if one.arrived_us < until_us.get(one.client, 0)]
        delayed_us = [one.latency_us for one in early if one.latency_us > slow_us[one.client]]
        return np.array(delayed_us, dtype=np.int64)

    def _on_complete(self, entry: CompleteEvent) -> None:
        if entry.outcome == "ok":
            first_us = self._first_read_us if is_read(entry.command) else self._first_write_us
            first_us.setdefault(entry.command.client, entry.time_us)

    def _on_change(self, entry: TraceEvent) -> None:
        if entry.time_us:
            self._first_change_us = min(self._first_change_us, entry.time_us)


def is_from_start_up(
    share: float, latencies_us: NDArray[np.float64], start_up_us: NDArray[np.float64]
) -> bool:
    """Return whether a quantile of the latencies is clearly lower without those of the start-up."""
    if not len(start_up_us):
        return False
    others_us = list((Counter(latencies_us.tolist()) - Counter(start_up_us.tolist())).elements())
    if not others_us:
        return True
    low_us = SLOWER * np.quantile(others_us, share, method="inverted_cdf")
    high_us = np.quantile(latencies_us, share, method="inverted_cdf")
    # Omitting any slow request can tip a quantile, so the start-up must explain most of the rise.
    of_start_up = np.count_nonzero((start_up_us > low_us) & (start_up_us <= high_us))
    of_all = np.count_nonzero((latencies_us > low_us) & (latencies_us <= high_us))
    return bool(2 * of_start_up > of_all)
