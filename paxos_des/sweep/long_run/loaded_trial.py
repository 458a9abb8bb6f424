"""Keeps one node down under the user's load, so that the buffers that wait for it can fill.

The other trials have a light load, which outlasts timers but not counters.
"""

from collections.abc import Sequence
from itertools import dropwhile, pairwise
from math import inf
from statistics import fmean
from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.sweep.long_run.chain import State
from paxos_des.sweep.long_run.service_watch import (
    STEP_US,
    STREAK,
    Watched,
    WatchPace,
    watch_service,
)
from paxos_des.sweep.long_run.stage import OutageStage, Steps
from paxos_des.sweep.long_run.state_trials import (
    LONG_EVENTS,
    LONG_US,
    REPAIRS,
    SURVEY_STREAK,
    try_state,
)

LOADED_EVENTS = 100_000  # the node stays down for this many
DRAIN_US = 10_000_000  # after a stall, its backlog may delay requests for this long


class LongOutage(NamedTuple):
    """What happened while the node was down."""

    length_us: int  # until a lasting loss began, or else until the trial ended
    requests: int  # in that time
    loss: Watched | None = None  # if it lasts
    passing_us: int = 0  # the end of a loss that came after the failover, and did not last
    has_recovered: bool = True  # after the repair


def hold_under_load(
    stage: OutageStage,
    fault: int,
    pace: WatchPace,
    may_lead: set[NodeId],
    *,
    chance: float,
    patience_us: float | None,
) -> Steps[LongOutage]:
    """Keep a node down, unless the load stalls the cluster even without that failure.

    Only late requests beyond the share `chance` count. A stall is watched for `patience_us`, and
    for as long as a slow reaction may take. Without that, it ends the trial early.
    """
    if not (yield from watch_service(stage, WatchPace(pace.patience_us, streak=1))).serves:
        return LongOutage(0, 0)
    _, first = (yield from try_state(stage, State.of(fault), pace, may_lead))[-1]
    began_us, deadlines = stage.changed_us, stage.deadlines
    failover = 0 if first.lasting else len(deadlines)
    yield from _wait(stage, fault, pace, patience_us)
    tolerated = LongOutage(stage.env.now - began_us, len(deadlines))
    if _onset([is_late for _, is_late in deadlines[failover:]], chance) is None:
        return tolerated

    stage.keep_down(fault)  # a new watch begins
    last = yield from watch_service(stage, pace._replace(streak=SURVEY_STREAK))
    deadlines = deadlines + stage.deadlines
    flags = [is_late for _, is_late in deadlines[failover:]]
    # Earlier, smaller losses are not the beginning of this one.
    onset = _onset(flags, max(chance, last.lasting / 2))
    if onset is None or (chance and last.lasting <= chance):
        return tolerated
    flags, onset = _after_first_burst(flags[onset:]), failover + onset
    if not (last.lasting or _recurs(flags)):
        last_late_us = max(at_us for at_us, is_late in deadlines if is_late)
        return tolerated._replace(passing_us=last_late_us - began_us)
    if last.serves:
        last = last._replace(requests=len(flags), late=sum(flags), lasting=fmean(flags))
    outage = LongOutage(deadlines[onset - 1][0] - began_us if onset else 0, onset, last)
    if patience_us is None:
        return outage
    stage.keep_down(0)  # the loss may not depend on the failure, or may outlast it
    back = yield from watch_service(stage, pace._replace(patience_us=patience_us))
    return outage._replace(has_recovered=back.serves)


def _wait(
    stage: OutageStage, fault: int, pace: WatchPace, patience_us: float | None
) -> Steps[None]:
    """Wait until the events are spent, a stall has lasted, or any repair would have come."""
    repair_rate = min(stage.chain.repair_rates[place] for place in stage.chain.places_of(fault))
    first_event, drained_us = stage.cluster.trace.events, inf
    while (elapsed_us := stage.env.now - stage.changed_us) < REPAIRS / repair_rate:
        events, stalled_us = stage.cluster.trace.events - first_event, _stalled_us(stage)
        # After the first long stall and its backlog, the count begins again: it may not recur.
        if stalled_us > pace.patience_us and (drained_us == inf or elapsed_us < drained_us):
            drained_us = elapsed_us + DRAIN_US
        if patience_us is None:
            is_over = events > LOADED_EVENTS or stalled_us > pace.patience_us
        elif stalled_us:
            events_max = LONG_EVENTS if elapsed_us < LONG_US else LOADED_EVENTS
            is_over = stalled_us >= patience_us and events > events_max
        elif elapsed_us < drained_us < inf:
            first_event, is_over = stage.cluster.trace.events, False
        else:
            is_over = events > LOADED_EVENTS
        if is_over:
            return
        yield stage.env.timeout(STEP_US)


def _stalled_us(stage: OutageStage) -> int:
    """Return for how long every request has been late."""
    since_us = stage.env.now
    for at_us, is_late in reversed(stage.deadlines):
        if not is_late:
            break
        since_us = at_us
    return stage.env.now - since_us


def _onset(flags: Sequence[bool], chance: float) -> int | None:
    """Return the place from which the late requests exceed the share `chance` by most, if any."""
    onset, most, excess = None, 0.0, 0.0
    for place in reversed(range(len(flags))):
        excess += flags[place] - chance
        if excess > most:
            onset, most = place, excess
    return onset


def _after_first_burst(flags: list[bool]) -> list[bool]:
    """Omit the first late requests, because a stall that has ended does not go on."""
    return list(dropwhile(bool, flags)) or flags


def _recurs(flags: Sequence[bool]) -> bool:
    """Return whether requests become late again in the later half, after a streak in time."""
    late = [place for place, is_late in enumerate(flags) if is_late]
    gaps = pairwise(late)
    return any(after - before > STREAK and 2 * after > len(flags) for before, after in gaps)
