"""Paxos uses the client of all protocols: see `runtime.client`."""

from paxos_des.runtime.client import (
    ARRIVAL_TIMER,
    COMPACT_AFTER,
    RETRY_TIMER,
    Client,
    ClientConfig,
    PendingRequest,
)

__all__ = [
    "ARRIVAL_TIMER",
    "COMPACT_AFTER",
    "RETRY_TIMER",
    "Client",
    "ClientConfig",
    "PendingRequest",
]
