"""Finds a fault that begins too late for any measured request to meet it."""

from paxos_des.cluster.cluster import Cluster
from paxos_des.sim.events import STOPS, NemesisEvent, TraceEvent
from paxos_des.sim.fault_kinds import RULES

HARMFUL = {kind for kind, rule in RULES.items() if not rule.ends} - {"heal-all", "request"}


class FaultTimes:
    """Notes when the faults of a run begin, whatever causes them."""

    def __init__(self, cluster: Cluster) -> None:
        scenario = cluster.scenario
        self._times_us: list[int] = []
        timed = (one for one in scenario.faults if one.kind in HARMFUL and not one.trigger)
        self._planned_us = {one.at_us for one in timed}  # the run may end before
        self._planned_us |= {scenario.failed_at_us} if scenario.may_fail_nodes else set()
        repeats = any(one.rule.repeats for one in scenario.faults)
        self._go_on = bool(scenario.nemesis or scenario.random_failures or repeats)
        for kind in STOPS:
            cluster.trace.observe(kind, self._note)
        cluster.trace.observe(NemesisEvent, self._on_fault)

    def first_after(self, time_us: int) -> int | None:
        """Return when the first later fault begins, unless it only continues earlier ones."""
        is_continued = self._go_on and any(one <= time_us for one in self._times_us)
        times_us = self._planned_us.union(() if is_continued else self._times_us)
        return min((one for one in times_us if one > time_us), default=None)

    def _on_fault(self, entry: NemesisEvent) -> None:
        if entry.action in HARMFUL and entry.detail not in (0, ()):  # with these, a fault ends
            self._note(entry)

    def _note(self, entry: TraceEvent) -> None:
        self._times_us.append(entry.time_us)
