"""The released import path of `simulation.result`."""

from paxos_des.protocol.history import FORGOTTEN, LeaderHistory
from paxos_des.simulation.result import (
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
