"""Keeps some nodes down for up to an hour, to find a reaction that is too slow for the rehearsal.

A protocol that polls its clock, or counts missed heartbeats, may replace a node after many minutes
without any sign before. Only waiting shows that. Requests are sparse, which keeps the run cheap.
"""

from collections.abc import Container, Hashable, Sequence
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.scenario.failing_units import FailingUnit
from paxos_des.scenario.scenario import Scenario
from paxos_des.sweep.long_run.activities import Activities, Activity, Link
from paxos_des.sweep.long_run.chain import mean_of_delay
from paxos_des.sweep.long_run.stage import (
    CALM_REQUESTS,
    OutageStage,
    Steps,
    missed_share,
    run_lightly,
)

SHORTEST_US, LONGEST_US = 660_000_000, 3_720_000_000
"""The outage outlasts a delay of ten minutes, and one of an hour if `EVENTS_MAX` allows that."""
EVENTS_MAX = 50_000
GAP_US = 30_000_000
"""Between requests. So the log grows no more than during one failure of the rehearsal."""
REPAIRS = 10
"""No outage lasts for this many mean repair times."""
CONTROL_MARGIN = 1.25


class _Watched(NamedTuple):
    """What a run has shown, with times since its nodes failed."""

    length_us: int
    begun: dict[Hashable, int]
    ceased: dict[Hashable, int]


def slow_reaction_us(
    scenario: Scenario,
    deadline_us: int,
    down: Sequence[FailingUnit],
    watched_us: int,
    known: Container[Hashable],
) -> int | None:
    """Return the time of the last reaction to the failures, if that is after `watched_us`.

    The `known` activities have been seen in less time, so their return is no new reaction.
    """
    repair_us = max((mean_of_delay(unit.rule.time_to_repair) for unit in down), default=0)
    longest_us = min(LONGEST_US, round(REPAIRS * repair_us))
    if longest_us <= watched_us:
        return None
    outage = _watch(scenario, deadline_us, down, min(SHORTEST_US, longest_us), longest_us)
    begun = {name: at_us for name, at_us in outage.begun.items() if at_us > watched_us}
    ceased = {name: at_us for name, at_us in outage.ceased.items() if at_us > watched_us}
    if any(name in known and not isinstance(name, Link) for name in begun):
        # Probably an election by chance, after which other nodes talk to each other.
        begun = {name: at_us for name, at_us in begun.items() if not isinstance(name, Link)}
        ceased = {}
    begun = {name: at_us for name, at_us in begun.items() if name not in known}
    if not begun and not ceased:
        return None
    length_us = round(CONTROL_MARGIN * outage.length_us)
    healthy = _watch(scenario, deadline_us, (), length_us, length_us)
    times_us = [at_us for name, at_us in begun.items() if name not in healthy.begun]
    times_us += [at_us for name, at_us in ceased.items() if name not in healthy.ceased]
    return max(times_us, default=None)


def _watch(
    scenario: Scenario,
    deadline_us: int,
    down: Sequence[FailingUnit],
    shortest_us: int,
    longest_us: int,
) -> _Watched:
    seen: dict[Hashable, Activity] = {}
    began_us = now_us = 0

    def outage(stage: OutageStage, activities: Activities) -> Steps[None]:
        nonlocal seen, began_us, now_us
        env = stage.env
        yield env.timeout(GAP_US)
        activities.seen.clear()
        seen, began_us = activities.seen, env.now
        for unit in down:
            stage.fail(unit)
        while (now_us := env.now) < began_us + longest_us:
            is_costly = stage.cluster.trace.events > EVENTS_MAX
            if is_costly and now_us >= began_us + shortest_us:
                break
            latest = stage.deadlines[-CALM_REQUESTS:]
            if len(latest) == CALM_REQUESTS and missed_share(latest) == 1:
                break  # the staged runs report a stall
            yield env.timeout(GAP_US)
        env.stop()

    def direct(cluster: Cluster) -> None:
        cluster.env.process(outage(OutageStage(cluster, deadline_us), Activities(cluster)))

    run_lightly(scenario, GAP_US, direct)
    begun = {name: one.first_us - began_us for name, one in seen.items()}
    ceased = {
        name: one.last_us - began_us
        for name, one in seen.items()
        if one.has_ceased(began_us, now_us)
    }
    return _Watched(now_us - began_us, begun, ceased)
