"""What `paxos_des.result` offers."""

from paxos_des.cluster.result import (
    ClientRecord,
    HistoryRecorder,
    NemesisRecord,
    RunTrace,
    Stats,
    StatsCollector,
    format_counts,
    header_of,
    message_counts,
    nearest_rank,
    nemesis_record,
    quantiles,
)
from paxos_des.scenario.protocol.history import FORGOTTEN, LeaderHistory

__all__ = [
    "FORGOTTEN",
    "ClientRecord",
    "HistoryRecorder",
    "LeaderHistory",
    "NemesisRecord",
    "RunTrace",
    "Stats",
    "StatsCollector",
    "format_counts",
    "header_of",
    "message_counts",
    "nearest_rank",
    "nemesis_record",
    "quantiles",
]
