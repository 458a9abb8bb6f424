"""Finds a fault that begins too late for any measured request to meet it."""

from collections.abc import Callable

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.idle_settings.impossible_faults import REPAIRS
from paxos_des.cluster.run import Run
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import STOPS, NemesisEvent, TraceEvent
from paxos_des.sim.fault_kinds import RULES

HARMFUL = RULES.keys() - REPAIRS - {"request"}
HORIZONS_MAX, EVENTS_MAX = 100, 100_000
"""How far to look for the first fault of `extend`: about a second of CPU time."""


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

    def first_unplanned(self) -> int | None:
        """Return when the first fault began for which the scenario has no time."""
        return next((one for one in self._times_us if one not in self._planned_us), None)

    def _on_fault(self, entry: NemesisEvent) -> None:
        if entry.action in HARMFUL and entry.detail not in (0, ()):  # with these, a fault ends
            self._note(entry)

    def _note(self, entry: TraceEvent) -> None:
        self._times_us.append(entry.time_us)


def first_fault_of_extend(
    extend: Callable[[Cluster], object], scenario: Scenario, seed: int
) -> int | None:
    """Return when `extend` injects its first fault, if necessary by simulating beyond the horizon.
    The real horizon comes first, because `extend` may time its faults by it.
    """
    if scenario.nemesis or scenario.random_failures or scenario.has_script:
        return None  # their faults cannot be told from it
    watched: list[tuple[int, FaultTimes]] = []  # of each run, with the start of its load

    def look(cluster: Cluster, faults: FaultTimes) -> None:
        env = cluster.env
        if faults.first_unplanned() is not None or cluster.trace.events > EVENTS_MAX:
            env.stop()
        env.call_at(env.now + scenario.horizon_us, lambda _: look(cluster, faults), None)

    def watch(cluster: Cluster) -> None:
        watched.append((cluster.load_started_us, faults := FaultTimes(cluster)))
        look(cluster, faults)

    def observe(cluster: Cluster, _: object) -> None:
        cluster.on_load(lambda: watch(cluster))

    for horizons in (1, HORIZONS_MAX):
        with quiet_nodes():
            longer = scenario.derive(horizon_us=horizons * scenario.horizon_us)
            Run(longer, seed, (), "nothing", (), extend, observe)
        for load_us, faults in watched:
            if (at_us := faults.first_unplanned()) is not None:
                return at_us - load_us
    return None
