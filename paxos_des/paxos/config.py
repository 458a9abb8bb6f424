"""The settings of the roles of a cluster."""

from dataclasses import dataclass
from typing import Literal

from paxos_des.names import NodeId
from paxos_des.node.runtime.client import Workload as Workload  # noqa: PLC0414
from paxos_des.paxos.quorum import Quorums
from paxos_des.sim.delays import Delay


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterConfig:
    """What all roles know of their cluster; times are in µs.

    Fields mean the same as the keys of a `Scenario` with their names. None stands for `unbounded`
    and `never`.
    """

    leaders: tuple[NodeId, ...]
    acceptors: tuple[NodeId, ...]
    quorums: Quorums
    phase1: Literal["per-slot", "stable"]
    window: int
    max_slots: int | None
    retransmit_timeout_us: int
    backoff_min_us: int
    backoff_max_us: int
    gap_timeout_us: int
    request_timeout_us: int
    heartbeat_interval_us: int
    heartbeat_timeout: Delay
    state_machine: Literal["none", "kv", "register", "list"] = "none"
    session_window: int | None = None  # see `Replica`
    reads: Literal["log", "lease"] = "log"
    lease_duration_us: int = 500_000
    max_clock_drift: float = 0.01
    snapshot_interval: int | None = None
    catch_up_interval_us: int = 500_000
    catch_up_batch: int = 500
    peer_timeout_us: int = 10_000_000
    reconfiguration_lag: int | None = None
    may_crash: bool = False
    heartbeats: Literal["on", "off"] = "on"
    elections: Literal["highest-index", "highest-ballot"] = "highest-index"
    standby_acceptors: tuple[NodeId, ...] = ()
    batch_size: int = 1
    batch_wait_us: int = 1_000
    check_quorum: Literal["on", "off"] = "off"
