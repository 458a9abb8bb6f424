"""Finds a fault that begins too late for any measured request to meet it."""

from collections import defaultdict
from collections.abc import Callable
from typing import NamedTuple

from simpy.events import Condition, Event, Process

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.idle_settings.impossible_faults import REPAIRS
from paxos_des.cluster.run import Run
from paxos_des.names import is_of_package
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.environment import Call
from paxos_des.sim.events import STOPS, NemesisEvent, TraceEvent
from paxos_des.sim.fault_kinds import RULES

HARMFUL = RULES.keys() - REPAIRS - {"request"}
LOOKS = 64
"""How often a run looks at what `extend` is waiting for."""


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


class Extended(NamedTuple):
    """What a run shows of `extend`. Times count from the start of the load."""

    fault_us: int | None = None  # its first fault
    waits_until_us: int | None = None  # its first wait beyond the horizon, unless that recurs


class _Waits:
    """Notes until when the user's processes and callbacks wait, by their place in the code."""

    def __init__(self, cluster: Cluster) -> None:
        self._env, self._start_us = cluster.env, cluster.env.now
        self._horizon_us = cluster.scenario.horizon_us
        self._ends_us: defaultdict[object, set[int]] = defaultdict(set)
        self._env.call_at(self._start_us + 1, self._look, None)

    def _look(self, _: object) -> None:
        for call in self._env.calls():
            if (place := _place_of(call)) is not None:
                self._ends_us[place].add(call[0] - self._start_us)
        self._env.call_at(self._env.now + 1 + self._horizon_us // LOOKS, self._look, None)

    def first_beyond_horizon(self) -> int | None:
        """Return when the first such wait ends, unless it is in a loop, as for taking samples."""
        firsts_us = map(min, self._ends_us.values())
        return min((one for one in firsts_us if one >= self._horizon_us), default=None)


def _place_of(call: Call) -> object:
    """Return the code of the user that a scheduled call runs or resumes; None if there is none."""
    _, _, function, argument = call
    if not _is_ours(function):
        return getattr(function, "__code__", type(function))
    return _place_after(argument) if isinstance(argument, Event) else None


def _place_after(event: Event) -> object:
    for callback in event.callbacks or ():
        waiting = getattr(callback, "__self__", None)
        if isinstance(waiting, Process):
            frame = getattr(waiting._generator, "gi_frame", None)
            if frame and not is_of_package(frame.f_globals.get("__name__", "")):
                return frame.f_code, frame.f_lasti
        elif isinstance(waiting, Condition) and waiting is not event:  # as in `timeout | other`
            if place := _place_after(waiting):
                return place
        elif not _is_ours(callback):
            return getattr(callback, "__code__", type(callback))
    return None


def _is_ours(function: object) -> bool:
    module = getattr(getattr(function, "func", function), "__module__", None)  # see `partial`
    return module is None or is_of_package(module) or module.partition(".")[0] == "simpy"


def watch_extend(extend: Callable[[Cluster], object], scenario: Scenario, seed: int) -> Extended:
    """Make a run of the sweep, and return what `extend` does in it."""
    if scenario.nemesis or scenario.random_failures or scenario.has_script:
        return Extended()  # their faults cannot be told from it
    watched: list[tuple[int, FaultTimes, _Waits]] = []  # with the start of the load

    def watch(cluster: Cluster) -> None:
        watched.append((cluster.load_started_us, FaultTimes(cluster), _Waits(cluster)))

    def observe(cluster: Cluster, _: object) -> None:
        cluster.on_load(lambda: watch(cluster))

    with quiet_nodes():
        Run(scenario, seed, (), "nothing", (), extend, observe)
    if not watched:
        return Extended()
    load_us, faults, waits = watched[0]
    if (at_us := faults.first_unplanned()) is not None:
        return Extended(fault_us=at_us - load_us)
    return Extended(waits_until_us=waits.first_beyond_horizon())
