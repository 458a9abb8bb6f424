"""Says why correct Paxos stalls or is slow in a run, although enough acceptors seem to be up."""

from collections.abc import Iterable, Iterator
from weakref import proxy

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.lease import RENEWALS_PER_LEASE
from paxos_des.paxos.messages import Prepare
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.reconfiguration import change_in
from paxos_des.paxos.settings import settings_of
from paxos_des.scenario.parse import unparse_duration
from paxos_des.sim.delays import median_us
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import CompleteEvent, SendEvent


class StallWatch:
    """Observes one run, and reads the state of its leaders."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster: Cluster = proxy(cluster)  # a cycle would keep the run in memory
        settings = self._settings = settings_of(cluster.scenario)
        self._highest_answered = -1  # of all slots
        self._last_change: tuple[int, tuple[NodeId, ...]] = (-1, ())  # its slot and acceptors
        self._reads = self._leased_reads = 0
        self._challenged: Leader | None = None  # by a leader that cannot complete phase 1
        self._was_deposed = False
        cluster.trace.observe(CompleteEvent, self._on_complete)
        if settings.quorums.kind != "majority" and settings.heartbeats == "on":
            cluster.trace.observe(Prepare, self._on_prepare)

    def reasons(self, unanswered: int) -> dict[str, str]:
        """Return a sentence for each key that was in the way, when the run is over."""
        found = dict(self._of_replaced_acceptors()) if unanswered else {}
        if 2 * self._leased_reads < self._reads:
            found.update(self._of_short_lease())
        if self._was_deposed and self._settings.check_quorum == "off":
            found["check_quorum"] = (
                "a leader heard no heartbeat for heartbeat_timeout, and preempted a working "
                "primary; then too few acceptors were up for phase 1 (set check_quorum=on)"
            )
        return found

    def _on_complete(self, entry: CompleteEvent) -> None:
        if entry.outcome != "ok":
            return
        operation = entry.command.operation
        self._reads += isinstance(operation, tuple) and operation[:1] in (("get",), ("read",))
        if not isinstance(entry.slot, int):
            self._leased_reads += 1
            return
        self._highest_answered = max(self._highest_answered, entry.slot)
        if acceptors := change_in(entry.command):
            self._last_change = max(self._last_change, (entry.slot, acceptors))

    def _on_prepare(self, entry: SendEvent) -> None:
        """Note if a primary that needs only phase 2 loses its ballot, and nobody can get one."""
        quorums, up = self._settings.quorum_system, self._up(self._settings.member_names)
        if quorums.is_phase1(up) or not quorums.is_phase2(up):
            self._challenged = None
            return
        leaders = self._running_leaders()
        working = [leader for leader in leaders if leader.proposer.current_ballot()]
        if not working:
            self._was_deposed |= self._challenged in leaders
        elif working[0].name != entry.node:
            self._challenged = working[0]

    def _of_replaced_acceptors(self) -> Iterator[tuple[str, str]]:
        _, current = self._last_change
        leaders = self._running_leaders()
        if not (current and leaders and Majority(len(current)).is_phase2(self._up(current))):
            return
        leader = max(leaders, key=lambda leader: leader.learner.first_unlearned)
        first = leader.learner.first_unlearned
        for needed in leader.configurations.from_slot(first):
            up = self._up(needed.acceptors)
            replaced = " and ".join(one for one in needed.acceptors if one not in (*up, *current))
            if needed.quorums.is_phase2(up) or not replaced:
                continue
            if first <= self._highest_answered and not leader.is_first_life:
                yield "snapshot_interval", (
                    f"{leader.name} has restarted, and cannot learn old slots without {replaced}: "
                    "leaders store no log, so replaced acceptors have to stay up until there is a "
                    "snapshot of their slots (see snapshot_interval)"
                )  # fmt: skip
            else:
                yield "reconfiguration_lag", (
                    "a reconfiguration was chosen, but never took effect: leaders need the old "
                    f"acceptors until they have learned {self._settings.reconfiguration_lag} "
                    f"more slots (reconfiguration_lag), and {replaced} went down before that"
                )  # fmt: skip
            return

    def _of_short_lease(self) -> Iterator[tuple[str, str]]:
        for leader in self._running_leaders():
            if leader.lease is None or not leader.is_primary:
                continue
            trip_us, held_us = self._round_trip_us(leader), leader.lease.held_us
            # A lease has to last until the next one is granted.
            if trip_us > held_us - held_us // RENEWALS_PER_LEASE:
                duration_us = self._settings.lease_duration_us
                enough_us = int(float(f"{2 * trip_us * duration_us / held_us:.2g}"))
                yield "lease_duration", (
                    f'reads = "lease" has no effect{" on most reads" * bool(self._leased_reads)}: '
                    f"a lease_duration of {format_duration(duration_us)} is too short for a round "
                    f"trip of {format_duration(trip_us)} to a quorum "
                    f"(set lease_duration={unparse_duration(enough_us)})"
                )  # fmt: skip

    def _round_trip_us(self, leader: Leader) -> int:
        """Return the time to the nearest quorum that is up, by median delays; 0 without one."""
        configuration, link = leader.configurations.now, self._cluster.scenario.link_model
        trips_us = {}
        for name in self._up(configuration.acceptors):
            there, back = link(leader.name, name), link(name, leader.name)
            trips_us[name] = median_us(there.delay) + median_us(back.delay)
        nearest: list[NodeId] = []
        for name in sorted(trips_us, key=trips_us.__getitem__):
            nearest.append(name)
            if configuration.quorums.is_phase2(nearest):
                return trips_us[name]
        return 0

    def _up(self, names: Iterable[NodeId]) -> list[NodeId]:
        machines = self._cluster.machines
        return [name for name in names if name in machines and machines[name].state == "up"]

    def _running_leaders(self) -> list[Leader]:
        machines = self._cluster.machines
        nodes = (machines[name].node for name in self._up(self._settings.leader_names))
        return [node for node in nodes if isinstance(node, Leader)]
