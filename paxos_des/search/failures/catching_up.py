"""Tells a protocol that catches up after a long pause from one that has a storm.

Code that works at a fixed rate handles every tick that it has missed as soon as it resumes. After a
pause of hours, that exceeds the simulator's limits, although the code is correct. So if a search
has added the pause, such a run proves nothing.

The evidence is a burst of actions that shrinks with the pause. A storm that a slow timer starts is
different: after a shorter pause, the timer has not fired, and there is no burst at all.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.fault_budget import EVERYONE
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.guard.storms import BURST_US, limiting_bursts
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.cluster.run import simulate
from paxos_des.node.runtime.runtime import TOO_MANY_AT_ONCE
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice

DIVISOR = 8
"""Each trial has a pause that is this many times shorter than the one before."""
GROWTH_MIN = 64
"""Two bursts may differ by this many actions just because other timeouts have expired."""


class MissedTicks(NamedTuple):
    """A pause after which the nodes make up for the ticks that they have missed."""

    pause: Fault
    bearable_us: int  # a length after which they do little enough
    actions: int  # an estimate of what they do after the whole pause
    events: int  # of the runs that have shown this


class _Burst(NamedTuple):
    actions: int
    is_flood: bool
    events: int  # of its run


def is_flood(violation: Violation | None) -> bool:
    """Return whether a run was stopped because its nodes did too much."""
    if violation is None or violation.runaway == "handler_cpu_limit":
        return False  # each further run would take that whole limit
    return violation.runaway is not None or TOO_MANY_AT_ONCE in violation.message


def pauses_of_all(faults: Iterable[Fault]) -> list[Fault]:
    """Return the faults that pause the whole cluster for some time."""
    pauses = (one for one in faults if one.kind == "pause" and one.length_us)
    return [one for one in pauses if one.nodes == (EVERYONE,)]


def catch_up_behind(
    violation: Violation | None,
    pauses: Iterable[Fault],
    scenario: Scenario,
    *,
    seed: int | None = None,
    schedule: tuple[Choice, ...] | None = None,
) -> MissedTicks | None:
    """Return which of these pauses has caused the violation of a run, if one has."""
    if violation is None or not is_flood(violation):
        return None
    begun = [one for one in pauses if one.at_us < violation.time_us]
    if not begun:
        return None
    pause = min(begun, key=lambda one: abs(one.at_us + one.length_us - violation.time_us))

    def burst_after(length_us: int) -> _Burst:
        return _burst(scenario, pause, length_us, seed, schedule)

    return _measure(pause, burst_after)


def _measure(pause: Fault, burst_after: Callable[[int], _Burst]) -> MissedTicks | None:
    """Shorten a pause until the nodes bear it, and then once more, to see the burst shrink."""
    longer = burst_after(pause.length_us)
    events, length_us = longer.events, pause.length_us // DIVISOR
    while length_us >= DIVISOR and (burst := burst_after(length_us)).is_flood:
        longer, events, length_us = burst, events + burst.events, length_us // DIVISOR
    if length_us < DIVISOR:
        return None
    shorter = burst_after(length_us // DIVISOR)
    growth = burst.actions - shorter.actions
    if growth < max(GROWTH_MIN, longer.actions // (2 * DIVISOR)):
        return None
    actions = burst.actions * pause.length_us // length_us
    return MissedTicks(pause, length_us, actions, events + burst.events + shorter.events)


def _burst(
    scenario: Scenario,
    pause: Fault,
    length_us: int,
    seed: int | None,
    schedule: tuple[Choice, ...] | None,
) -> _Burst:
    """Repeat a run until just after a pause, which gets another length."""
    shortened = replace(pause, duration_us=length_us)
    faults = tuple(shortened if one == pause else one for one in scenario.faults)
    scenario, jitter_us = scenario.derive(faults=faults), scenario.fault_jitter_us

    def extend(cluster: Cluster) -> None:
        env = cluster.env
        paused_us = env.now + pause.at_us + jitter_us
        bursts.from_us = paused_us + length_us - 2 * jitter_us
        env.call_at(paused_us + length_us + BURST_US, lambda _: env.stop(), None)

    with SettingsWatch(scenario).watching(), quiet_nodes(), limiting_bursts() as bursts:
        run = simulate(
            scenario, seed=seed, schedule=schedule, record="nothing", checks=("no-exceptions",),
            extend=extend,
        )  # fmt: skip
    return _Burst(bursts.largest, is_flood(run.first_violation), run.stats.events)
