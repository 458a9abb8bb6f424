"""What the runs of a sweep measure: the columns of its table."""

from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.run import Run
from paxos_des.scenario.protocols import protocol_named
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.paxos_metrics import PARTS, PAXOS_COLUMNS, PaxosMeter
from paxos_des.sweep.service import ServiceMeter, Window

__all__ = ["COLUMNS", "PARTS", "Meter", "Row", "Window"]

COLUMNS = {
    "measured_requests": "number of requests that count",
    "availability": "share of them that were answered before the deadline",
    "unanswered": "number of them without an answer; they are the last ones in each list",
    "deadline_us": "the deadline",
    "latency_us": "time from the arrival of each request to its answer; without one, a lower bound",
    "client_wait_us": "time from the arrival of each request until the client first sent it",
    "throughput": "answers per second, from the warm-up to the end or until all are answered",
    "leader_changes": "number of times that a node took the lead",
    "false_elections": "number of those while another leader was up",
    "leaderless_us": "length of each time in which no leader was up",
    **PAXOS_COLUMNS,
    "simulated_us": "simulated time of the whole run",
}
"""The measured columns of a sweep's table. What does not apply to a run is missing in its row.
Elections, leaders and quorums are measured from the warm-up to the end."""

Row = dict[str, Any]


class Meter:
    """Observes a run, without changing it: `simulate(observe=…)` gives the cluster."""

    def __init__(self, cluster: Cluster, window: Window) -> None:
        self._window = window
        self._nodes = Nodes(cluster)
        scenario = cluster.scenario
        hears_answers = (
            protocol_named(scenario.protocol).client_habits.gets_answers and scenario.total_requests
        )
        self._service = ServiceMeter(cluster, window) if hears_answers else None
        self._paxos = (
            None if scenario.is_own else PaxosMeter(cluster, self._nodes, window.warm_up_us)
        )

    def row(self, run: Run) -> Row:
        """Return what was measured, by column.

        Raises
        ------
        InputError
            If the run ended before there was anything to measure.
        """
        end_us = run.stats.simulated_us
        found = {"simulated_us": end_us, **self._nodes.row(self._window.warm_up_us, end_us)}
        requests = None
        if self._service is not None:
            requests = self._service.requests(run)
            found |= self._service.row(run, requests)
        if self._paxos is not None:
            found |= self._paxos.row(run, requests)
        return found
