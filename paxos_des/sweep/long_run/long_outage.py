"""Keeps a node down for up to an hour, to find a reaction that is too slow for the rehearsal.

A protocol that polls its clock, or counts missed heartbeats, may replace a node after many minutes
without any sign before. Only waiting shows that. Requests are sparse, which keeps the run cheap.
"""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.scenario.failing_units import FailingUnit
from paxos_des.scenario.scenario import Scenario
from paxos_des.sweep.long_run.activities import Activities, ActivityTimes, NodePair
from paxos_des.sweep.long_run.chain import mean_of_delay
from paxos_des.sweep.long_run.stage import (
    CALM_REQUESTS,
    Deadline,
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


class KnownActivities(NamedTuple):
    """What the rehearsal has seen in less time. Its return is no new reaction."""

    usual: set[Hashable]
    after_failure: set[Hashable]


class SlowReaction(NamedTuple):
    """The time from a failure to the last reaction, and the error if that has ended the run."""

    after_us: int
    error: str | None = None


class _Watched(NamedTuple):
    """What a run has shown, with times since its nodes failed."""

    length_us: int
    begun: dict[Hashable, int]
    ceased: dict[Hashable, int]
    stalled_us: int  # when a service that had worked stopped, or 0
    error: str | None


def slow_reaction(
    scenario: Scenario,
    deadline_us: int,
    unit: FailingUnit,
    watched_us: int,
    known: KnownActivities,
) -> SlowReaction | None:
    """Return an error, or the last reaction to a failure if that is after `watched_us`."""
    longest_us = min(LONGEST_US, round(REPAIRS * mean_of_delay(unit.rule.time_to_repair)))
    if longest_us <= watched_us:
        return None
    outage = _watch(scenario, deadline_us, [unit], min(SHORTEST_US, longest_us), longest_us)
    if outage.error is not None:
        return SlowReaction(outage.length_us, outage.error)
    if outage.stalled_us > watched_us:
        return SlowReaction(outage.stalled_us)
    begun = {name: at_us for name, at_us in outage.begun.items() if at_us > watched_us}
    ceased = {name: at_us for name, at_us in outage.ceased.items() if at_us > watched_us}
    returned = (known.after_failure - known.usual).intersection(begun)
    if any(not isinstance(name, NodePair) for name in returned):
        # Probably an election by chance, after which other nodes talk to each other.
        begun = {name: at_us for name, at_us in begun.items() if not isinstance(name, NodePair)}
        ceased = {}
    new = begun.keys() - known.usual - known.after_failure
    if not new and not ceased:
        return None
    length_us = round(CONTROL_MARGIN * outage.length_us)
    healthy = _watch(scenario, deadline_us, (), length_us, length_us)
    times_us = [begun[name] for name in new - healthy.begun.keys()]
    times_us += [ceased[name] for name in ceased.keys() - healthy.ceased.keys()]
    return SlowReaction(max(times_us)) if times_us else None


def _watch(
    scenario: Scenario,
    deadline_us: int,
    down: Sequence[FailingUnit],
    shortest_us: int,
    longest_us: int,
) -> _Watched:
    seen: dict[Hashable, ActivityTimes] = {}
    deadlines: list[Deadline] = []
    began_us = now_us = 0

    def outage(stage: OutageStage, activities: Activities) -> Steps[None]:
        nonlocal seen, deadlines, began_us, now_us
        env = stage.env
        yield env.timeout(GAP_US)
        activities.seen.clear()
        seen, deadlines, began_us = activities.seen, stage.deadlines, env.now
        for unit in down:
            stage.fail(unit)
        while (now_us := env.now) < began_us + longest_us:
            is_costly = stage.cluster.trace.events > EVENTS_MAX
            is_late = bool(deadlines) and deadlines[-1].is_missed  # a stall may have begun
            if is_costly and now_us >= began_us + shortest_us and not is_late:
                break
            if _has_stalled(deadlines):
                break  # waiting requests are expensive
            yield env.timeout(GAP_US)
        env.stop()

    def direct(cluster: Cluster) -> None:
        cluster.env.process(outage(OutageStage(cluster, deadline_us), Activities(cluster)))

    violation = run_lightly(scenario, GAP_US, direct).first_violation
    begun = {name: one.first_us - began_us for name, one in seen.items()}
    ceased = {
        name: one.last_us - began_us
        for name, one in seen.items()
        if one.has_ceased(began_us, now_us)
    }
    stalled_us = 0
    served_us = max((one.at_us for one in deadlines if not one.is_missed), default=0)
    if served_us > began_us + deadline_us and _has_stalled(deadlines):
        stalled_us = min(one.at_us for one in deadlines if one.at_us > served_us) - began_us
    error = None if violation is None else violation.message
    return _Watched(now_us - began_us, begun, ceased, stalled_us, error)


def _has_stalled(deadlines: list[Deadline]) -> bool:
    return len(deadlines) >= CALM_REQUESTS and missed_share(deadlines[-CALM_REQUESTS:]) == 1
