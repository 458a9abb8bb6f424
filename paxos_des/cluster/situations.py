"""Which situations a run has had, so that a search can say which ones it has not tried."""

from paxos_des.checks.liveness import WaitGraph
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.search_hooks import search_hooks_of
from paxos_des.names import NodeId
from paxos_des.sim.events import (
    CONTINUES,
    OUTSIDE_CORE,
    STOPS,
    NemesisEvent,
    PauseEvent,
    PrimaryEvent,
    RestartEvent,
    TraceEvent,
)

RESTARTS = "restarts"
PAUSES = "pauses"
PARTITIONS = "partitions"
"""Any link between two servers was cut or held."""
LASTING_FAULTS = "lasting faults under a deadline"
"""A server was still down or cut off at the end of a run whose progress was judged."""
LEADER = "a leader"
"""Some node has reported who leads. Without that, no change of leader can be seen."""
LEADER_CHANGES = "changes of leader"
"""After the start, a node became leader that had not been one."""


class Situations:
    """Observes a cluster that has not started."""

    def __init__(self, cluster: Cluster) -> None:
        self._seen: set[str] = set()
        self._servers = cluster.scenario.roles.servers
        self._leaders: set[NodeId] = set()
        self._faults = WaitGraph()
        trace = cluster.trace
        trace.observe(RestartEvent, self._on_restart_or_pause)
        trace.observe(PauseEvent, self._on_restart_or_pause)
        trace.observe(NemesisEvent, self._on_fault)
        trace.observe(PrimaryEvent, self._on_primary)
        if cluster.scenario.liveness_deadline_us is not None:
            for kind in (*STOPS, *CONTINUES):
                trace.observe(kind, self._on_change_of_state)
        search_hooks_of(cluster.scenario).observe_situations(cluster, self._seen.add)

    def at_end(self, *, is_progress_judged: bool) -> set[str]:
        """Return the situations of a run that has ended."""
        if is_progress_judged and self._faults.describe_missing():
            self._seen.add(LASTING_FAULTS)
        return self._seen

    def _on_restart_or_pause(self, entry: TraceEvent) -> None:
        if entry.node in self._servers:
            self._seen.add(RESTARTS if isinstance(entry, RestartEvent) else PAUSES)

    def _on_change_of_state(self, entry: TraceEvent) -> None:
        if entry.node in self._servers:
            self._faults.change_state(entry.node, entry.event)

    def _on_fault(self, entry: NemesisEvent) -> None:
        if entry.action == "healed":
            self._faults.outside.clear()
            self._faults.change_link(entry.action, entry.node, None)
        elif entry.action == OUTSIDE_CORE:
            self._faults.outside[entry.node] = entry.action
        elif entry.node in self._servers and entry.peer in self._servers:
            self._faults.change_link(entry.action, entry.node, entry.peer, entry.detail)
            if entry.action in ("cut", "hold"):
                self._seen.add(PARTITIONS)

    def _on_primary(self, entry: PrimaryEvent) -> None:
        if entry.primary is not None and entry.primary not in self._leaders:
            is_change = bool(self._leaders) and entry.time_us > 0
            self._seen.add(LEADER_CHANGES if is_change else LEADER)
            self._leaders.add(entry.primary)
